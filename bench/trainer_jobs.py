"""What a run adds to a trainer's own time, disk space and memory, for `repository` and `script`.

    python -m bench.trainer_jobs CLONE [--work FOLDER]

CLONE is a clone of RTFM. Both datasets have UCF-Crime's mean length and ten crops of random features: one has its
number of videos, and the other its number of channels. Once the features are stored, `features run` makes each entry's
table under Snakemake, and then trains a second seed. A mock trainer writes scores at once, so all of that time is ours.
Exits with status 1 if a ratio exceeds its limit. Needs Linux, two idle cores and 10 GB of disk space. Writes
results/trainer_jobs.json.
"""

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from bench.commands import COMMAND, PROJECT, UNDER_SNAKEMAKE
from bench.support.machine import save
from features.pipeline.state.training.exports import obsolete_exports

Values = Sequence[float]

# Name -> videos, channels.
DATASETS = {"many videos": (2000, 32), "many channels": (80, 1024)}
CROPS, CLIP_FRAMES = 10, 16
# Both datasets repeat these numbers of clips, so that their longest videos are equal.
LENGTHS = (60, 90, 120, 150, 200, 250, 330, 450, 850, 2000)
TRAININGS = 30
LIMITS = {"wait_seconds": 2.0, "disk": 1.05, "file_per_crop": 1.2, "two_cores": 0.6}
SETTINGS = {"dataset": "ucf_crime", "root": "data", "features": {"clips": "import"}, "report": "table"}
# Each job logs its own CPU seconds, its peak memory, and when it ran. `getrusage` would count the parent's memory too.
USAGE_LOG = """
import atexit, json, os, re, sys, time
start = time.time()
@atexit.register
def log_usage():
    kibibytes = int(re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1])
    with open(os.environ["USAGE_LOG"], "a") as log:
        print(json.dumps([sys.argv[0], time.process_time(), kibibytes * 1024 / 1e6, start, time.time()]), file=log)
"""
# A mock trainer first logs the CPU seconds of its job so far, and the disk space that is this training's alone.
START_LOG = """
import json, os, pathlib, psutil
parents = psutil.Process().parents()
depth = next(number for number, each in enumerate(parents) if each.cmdline()[-1].endswith(".train.py"))
seconds = sum(sum(each.cpu_times()[:4]) for each in parents[: depth + 1])
root = next(folder for folder in pathlib.Path.cwd().parents if folder.name == "checkpoints")
own = [status for status in map(os.lstat, root.rglob("*")) if status.st_nlink == 1 or status.st_mode & 0o40000]
json.dump([seconds, sum(512 * status.st_blocks for status in own)], open(os.environ["START_LOG"], "w"))
"""
MOCK_RTFM = (
    START_LOG
    + """
import csv, numpy as np
frames = sum(int(row[1]) for row in list(csv.reader(open("order.csv")))[1:])
np.save("scores.npy", np.random.default_rng(0).random(frames // 16, np.float32).repeat(16))
"""
)
MOCK_SCRIPT = (
    START_LOG
    + """
import csv, sys, numpy as np
videos, random = csv.DictReader(open(sys.argv[1] + "/test.csv")), np.random.default_rng(0)
np.savez(sys.argv[2] + "/scores.npz", **{row["video"]: random.random(int(row["frames"]) // 16) for row in videos})
"""
)


def write_dataset(folder: Path, videos: int, channels: int) -> None:
    """Write features and lists under UCF-Crime's names. A fifth are test videos."""
    (folder / "clips").mkdir(parents=True)
    random = np.random.default_rng(0)
    training, test = [], []
    for number in range(videos):
        is_abnormal = number % 2 == 1
        name = f"{'Abuse' if is_abnormal else 'Normal_Videos'}{number:04}_x264"
        clips = LENGTHS[number % len(LENGTHS)]
        np.save(folder / "clips" / f"{name}.npy", random.random((clips, CROPS, channels), np.float32))
        if number < videos // 5:
            test.append({"name": name, "intervals": [[100, 400]] * is_abnormal, "frames": clips * CLIP_FRAMES})
        else:
            training.append(f"{name}.mp4\n")

    (folder / "Anomaly_Train.txt").write_text("".join(training))
    (folder / "test_annotation.json").write_text(json.dumps(test))


def write_mock_trainers(work: Path, clone: Path) -> dict[str, dict[str, Any]]:
    """Write an interpreter that replaces RTFM's program, and a script. Return their entries by name."""
    python = work / "python"
    real = shlex.quote(sys.executable)
    python.write_text(f'#!/bin/sh\n[ "$1" = main.py ] && exec {real} -c {shlex.quote(MOCK_RTFM)}\nexec {real} "$@"\n')
    python.chmod(0o755)
    (owner := work / "weights/github.com/tianyu0207").mkdir(parents=True, exist_ok=True)
    (owner / "RTFM").unlink(missing_ok=True)
    (owner / "RTFM").symlink_to(clone)

    subprocess.run(["git", "init", "--quiet", work / "code"], check=True)
    (work / "code/train.py").write_text(MOCK_SCRIPT)
    script = {"name": "script", "code": str(work / "code"), "command": "python train.py {data} {out} {seed}"}
    return {
        "repository": {"name": "repository", "trainer": "RTFM", "python": str(python)},
        "script": script,
        "script with a file per crop": script | {"layout": "deepmil", "test_labels": False},
    }


def run_features(project: Path, models: list[dict[str, Any]], cores: int = 1, work: str = "new/work") -> dict[str, Any]:
    """Run these models, with their results in `new`. Return the CPU seconds in all, and each rule's usage."""
    config = SETTINGS | {"models": models, "weights": str(project.parent / "weights")}
    if models:
        config |= {"store": ["new/store", "store"], "work": work}
    (project / "config.yaml").write_text(json.dumps(config))
    (project / "site").mkdir(exist_ok=True)
    (project / "site/sitecustomize.py").write_text(USAGE_LOG)
    (log := project / "usage.log").write_text("")
    variables = {"PYTHONPATH": f"{PROJECT}:{project / 'site'}", **UNDER_SNAKEMAKE}
    variables |= {"USAGE_LOG": str(log), "START_LOG": str(project / "start.log")}
    variables["PYTHONDONTWRITEBYTECODE"] = ""  # an installed package does not compile itself in every job

    command = [sys.executable, "-c", COMMAND, "run", "--cores", str(cores)]
    before = _children_seconds()
    done = subprocess.run(command, cwd=project, env=os.environ | variables, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(f"features run failed:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return {"cpu_seconds": round(_children_seconds() - before, 1), "jobs": _read_jobs(log)}


def _children_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def _read_jobs(log: Path) -> dict[str, dict[str, float]]:
    usages = defaultdict(list)
    for program, *usage in map(json.loads, log.read_text().splitlines()):
        parts = Path(program).name.split(".")  # Snakemake runs `tmpa1b2c3.train.py`
        if len(parts) == 3:
            usages[parts[1]].append(usage)
    return {rule: _sum_usage(*zip(*rows, strict=True)) for rule, rows in usages.items()}


def _sum_usage(seconds: Values, megabytes: Values, starts: Values, ends: Values) -> dict[str, float]:
    wall_seconds = max(ends) - min(starts)
    return {
        "cpu_seconds": round(sum(seconds), 2),
        "wall_seconds": round(wall_seconds, 2),
        "peak_mb": round(max(megabytes)),
    }


def measure_entry(project: Path, entry: dict[str, Any]) -> dict[str, Any]:
    """Train a first seed in a new work folder, and then a second."""
    shutil.rmtree(project / "new", ignore_errors=True)
    first = run_features(project, [entry])
    second = run_features(project, [entry | {"seed": 1}])
    wait_seconds, own_bytes = json.loads((project / "start.log").read_text())
    shared_bytes = sum(512 * path.stat().st_blocks for path in (project / "new/work/exports").rglob("*"))
    return {
        "export": first["jobs"]["export"],
        "second_seed": {"cpu_seconds": second["cpu_seconds"], "train": second["jobs"]["train"]},
        "wait_seconds": round(wait_seconds, 2),
        "own_mb": round(own_bytes / 1e6, 1),
        "shared_mb": round(shared_bytes / 1e6),
    }


def measure_dataset(project: Path, videos: int, channels: int, entries: dict[str, dict[str, Any]]) -> dict[str, Any]:
    """Store a dataset's features, and then measure each entry, and the search for obsolete exports."""
    if not (project / "store").exists():
        write_dataset(project / "data", videos, channels)
        run_features(project, [], cores=2)

    size = sum(path.stat().st_size for path in (project / "data/clips").iterdir())
    result: dict[str, Any] = {"videos": videos, "channels": channels, "features_gb": round(size / 1e9, 2)}
    for name, entry in entries.items():
        result[name] = measure_entry(project, entry)
        print(f"{videos} videos, {name}: {result[name]}", flush=True)

    start = time.process_time()
    assert not [*obsolete_exports(project / "new/work")]
    return result | {"search_seconds_per_folder": round((time.process_time() - start) / videos, 6)}


def measure_two_cores(project: Path, entry: dict[str, Any], place: Path) -> float:
    """Return the wall time of the export to a work folder in `place` on two cores, relative to one."""
    seconds = []
    for cores in (2, 1):
        shutil.rmtree(project / "new")
        with tempfile.TemporaryDirectory(dir=place) as work:
            seconds.append(run_features(project, [entry], cores, work)["jobs"]["export"]["wall_seconds"])
    return round(seconds[0] / seconds[1], 2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("clone", type=Path, help="a clone of RTFM")
    parser.add_argument("--work", type=Path, help="keep the datasets and their features in this folder")
    args = parser.parse_args()

    with tempfile.TemporaryDirectory() as temporary:
        work = (args.work or Path(temporary)).resolve()
        work.mkdir(exist_ok=True)
        entries = write_mock_trainers(work, args.clone.resolve())
        results = {name: measure_dataset(work / name, *shape, entries) for name, shape in DATASETS.items()}
        two_cores = measure_two_cores(work / "many videos", entries["repository"], work)
        # Both jobs wait for one disk. This shows how much of the ratio is the disk's.
        in_memory = measure_two_cores(work / "many videos", entries["repository"], Path("/dev/shm"))

    many_videos, many_channels = results.values()
    per_video, _, per_crop = (many_channels[name]["export"]["cpu_seconds"] for name in entries)
    # A training's own files grow with the videos alone, so this is for a dataset with many videos and many channels.
    own_mb = max(many_videos[name]["own_mb"] for name in entries)
    shared_mb = many_channels["repository"]["shared_mb"] * many_videos["videos"] / many_channels["videos"]
    targets = {
        "wait_seconds": max(many_videos[name]["wait_seconds"] for name in entries),
        "disk": round(1 + TRAININGS * own_mb / shared_mb, 3),
        "file_per_crop": round(per_crop / per_video, 2),
        "two_cores": two_cores,
        "two_cores_in_memory": in_memory,
    }
    save("trainer_jobs", {"datasets": results, "targets": targets})
    print(targets)
    if missed := [name for name, limit in LIMITS.items() if targets[name] > limit]:
        raise SystemExit(f"above its limit: {', '.join(missed)}")


if __name__ == "__main__":
    main()
