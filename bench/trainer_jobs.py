"""What a run adds to a trainer's own time, and the peak memory of its job, for `repository` and `script`.

    python -m bench.trainer_jobs CLONE [--work FOLDER]

CLONE is a clone of RTFM. The datasets have 20 and 2,000 videos, with UCF-Crime's mean length and one crop of 1,024
random channels. Once their features are stored, `features run` makes each model's table under Snakemake. A mock trainer
writes scores at once, so all of that time is ours. Exits with status 1 if it exceeds a tenth of a ten-minute training,
or if the job's memory follows the size of the features. Needs Linux and 12 GB of disk space. Writes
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
from pathlib import Path
from typing import Any

import numpy as np

from bench.commands import COMMAND, PROJECT, UNDER_SNAKEMAKE
from bench.support.machine import save

SIZES = (20, 2000)
CHANNELS, CLIP_FRAMES = 1024, 16
# Both datasets repeat these numbers of clips, so that their longest videos are equal.
LENGTHS = (60, 90, 120, 150, 200, 250, 330, 450, 850, 2000)
MAX_SECONDS = 60
# Of the features' size. The job holds the scores of all test frames, and a capped cache of timestamps.
MAX_MEMORY_GROWTH = 0.05
SETTINGS = {"dataset": "ucf_crime", "root": "data", "features": {"clips": "import"}, "report": "table"}
# Each Python process logs its own CPU seconds and peak memory. `getrusage` would count the parent's memory too.
USAGE_LOG = """
import atexit, json, os, re, sys, time
@atexit.register
def log_usage():
    kibibytes = int(re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1])
    with open(os.environ["USAGE_LOG"], "a") as log:
        print(json.dumps([sys.argv[0], time.process_time(), kibibytes * 1024 / 1e6]), file=log)
"""
MOCK_RTFM = """
import csv, numpy as np
frames = sum(int(row[1]) for row in list(csv.reader(open("order.csv")))[1:])
np.save("scores.npy", np.random.default_rng(0).random(frames // 16, np.float32).repeat(16))
"""
MOCK_SCRIPT = """
import csv, sys, numpy as np
videos, random = csv.DictReader(open(sys.argv[1] + "/test.csv")), np.random.default_rng(0)
np.savez(sys.argv[2] + "/scores.npz", **{row["video"]: random.random(int(row["frames"]) // 16) for row in videos})
"""


def write_dataset(folder: Path, videos: int) -> None:
    """Write features and lists under UCF-Crime's names. A fifth are test videos."""
    (folder / "clips").mkdir(parents=True)
    random = np.random.default_rng(0)
    training, test = [], []
    for number in range(videos):
        is_abnormal = number % 2 == 1
        name = f"{'Abuse' if is_abnormal else 'Normal_Videos'}{number:04}_x264"
        clips = LENGTHS[number % len(LENGTHS)]
        np.save(folder / "clips" / f"{name}.npy", random.random((clips, CHANNELS), np.float32))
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
    return {
        "repository": {"trainer": "RTFM", "python": str(python)},
        "script": {"code": str(work / "code"), "command": "python train.py {data} {out}"},
    }


def measure_run(project: Path, models: list[dict[str, Any]]) -> dict[str, Any]:
    """Run these models in a new store, and return the seconds in all, and each job's CPU seconds and peak memory."""
    config = SETTINGS | {"models": models, "weights": str(project.parent / "weights")}
    if models:
        shutil.rmtree(project / "new", ignore_errors=True)
        config |= {"store": ["new/store", "store"], "work": "new/work"}
    (project / "config.yaml").write_text(json.dumps(config))
    (project / "site").mkdir(exist_ok=True)
    (project / "site/sitecustomize.py").write_text(USAGE_LOG)
    (log := project / "usage.log").write_text("")
    variables = {"PYTHONPATH": f"{PROJECT}:{project / 'site'}", "USAGE_LOG": str(log), **UNDER_SNAKEMAKE}
    variables["PYTHONDONTWRITEBYTECODE"] = ""  # an installed package does not compile itself in every job

    command = [sys.executable, "-c", COMMAND, "run", "--cores", "1"]
    start, before = time.perf_counter(), _children_seconds()
    done = subprocess.run(command, cwd=project, env=os.environ | variables, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SystemExit(f"features run failed:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return {
        "cpu_seconds": round(_children_seconds() - before, 1),
        "wall_seconds": round(time.perf_counter() - start, 1),
        "jobs": _read_jobs(log),
    }


def _children_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def _read_jobs(log: Path) -> dict[str, dict[str, float]]:
    jobs = {}
    for program, seconds, megabytes in map(json.loads, log.read_text().splitlines()):
        parts = Path(program).name.split(".")  # Snakemake runs `tmpa1b2c3.train.py`
        if len(parts) == 3:
            jobs[parts[1]] = {"cpu_seconds": round(seconds, 1), "peak_mb": round(megabytes)}
    return jobs


def measure_dataset(project: Path, videos: int, entries: dict[str, dict[str, Any]]) -> dict[str, Any]:
    """Store a dataset's features, and then measure a run of each entry."""
    if not (project / "store").exists():
        write_dataset(project / "data", videos)
        measure_run(project, [])

    size = sum(path.stat().st_size for path in (project / "data/clips").iterdir())
    result: dict[str, Any] = {"features_gb": round(size / 1e9, 2)}
    for name, options in entries.items():
        result[name] = measure_run(project, [{"name": name, **options}])
        print(f"{videos} videos, {name}: {result[name]}", flush=True)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("clone", type=Path, help="a clone of RTFM")
    parser.add_argument("--work", type=Path, help="keep the datasets and their features in this folder")
    args = parser.parse_args()

    with tempfile.TemporaryDirectory() as temporary:
        work = (args.work or Path(temporary)).resolve()
        work.mkdir(exist_ok=True)
        entries = write_mock_trainers(work, args.clone.resolve())
        results = {str(videos): measure_dataset(work / str(videos), videos, entries) for videos in SIZES}
    save("trainer_jobs", {"videos": results})

    small, large = results.values()
    for name in entries:
        if large[name]["cpu_seconds"] > MAX_SECONDS:
            raise SystemExit(f"`{name}` adds more than {MAX_SECONDS} CPU seconds")
        small_mb, large_mb = (each[name]["jobs"]["train"]["peak_mb"] for each in (small, large))
        if large_mb - small_mb > MAX_MEMORY_GROWTH * 1000 * large["features_gb"]:
            raise SystemExit(f"the memory of `{name}` grows from {small_mb} to {large_mb} MB")


if __name__ == "__main__":
    main()
