"""The CPU time from an edit of a model to its results, against a plain script in the same run.

    python -m bench.edit_loop
    python -m bench.edit_loop --rounds 1 --folder /tmp/kept

Times `features run` on one core, with all its processes. The features are stored beforehand. The plain script loads
them from `.npy` files, runs the same class and calls scikit-learn's `roc_auc_score`; its AUCs must equal the table's.
Each ratio is the median over the rounds, and each round has new models. Writes bench/results/edit_loop.json.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any

import numpy as np
import yaml

import features
from bench.support.bags import measure_bags
from bench.support.machine import ped2_folder, save, shared
from bench.support.scale_runs import run_command
from features.extract.clips.table import read_clips

LIMITS = {"edit, page": 8.5, "edit, table": 2.0, "sweep of eight": 6.0, "a ninth": 3.5, "bags": 0.3}
CLIP_FRAMES, CHANNELS = 16, 8
IDEA = """
import numpy as np


def embed(clips):
    change = np.abs(np.diff(clips.mean(4), axis=1))
    return np.stack([(change > level).mean((1, 2, 3)) for level in range(8, 72, 8)], axis=1)


class Distance:
    reads = ("clips",)

    def __init__(self, power):
        self.power = power

    def fit(self, videos):
        return {"mean": np.concatenate([video.open("clips")["features"][:] for video in videos]).mean((0, 1))}

    def score(self, state, video):
        return 1.0 * (np.abs(video.open("clips")["features"][:] - state["mean"]) ** self.power).sum((1, 2))
"""
PLAIN = """
import sys
from pathlib import Path

import numpy as np
from sklearn.metrics import roc_auc_score

from idea import Distance


class Video:
    def __init__(self, path):
        self.arrays = {"features": np.load(path)}

    def open(self, kind):
        return self.arrays


train, test = ([Video(path) for path in sorted(Path("plain", split).iterdir())] for split in ("train", "test"))
labels, clips = np.load("plain/labels.npy"), np.load("plain/clip_of_frame.npy")
for power in sys.argv[1:]:
    model = Distance(float(power))
    state = model.fit(train)
    print(roc_auc_score(labels, np.concatenate([model.score(state, video) for video in test])[clips]))
"""

Timing = dict[str, Any]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="number of times that each case is measured")
    parser.add_argument("--folder", type=Path, help="keep the projects in this empty folder")
    args = parser.parse_args()
    os.environ["OMP_NUM_THREADS"] = "1"  # for the script too: idle threads of BLAS count as CPU time
    timings: dict[str, list[Timing]] = {}
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        for case, timing in (*edits(folder / "edit", args.rounds), *sweeps(folder / "sweep", args.rounds)):
            timings.setdefault(case, []).append(timing)
        cases = {case: summarise(rounds) for case, rounds in timings.items()}
        cases["bags"] = {name: round(value, 3) for name, value in measure_bags(folder / "bags").items()}
    for case, result in cases.items():
        result["limit"] = LIMITS[case]
        print(f"{case}: {result['ratio']} times the plain script (limit {result['limit']})")
    save("edit_loop", {"rounds": args.rounds, "cases": cases})


def summarise(rounds: Sequence[Timing]) -> Timing:
    """Return the medians of a case, and all its rounds."""
    medians = {name: round(median(each[name] for each in rounds), 2) for name in ("seconds", "plain_seconds", "ratio")}
    return {**medians, "each": rounds}


def edits(folder: Path, rounds: int) -> Iterator[tuple[str, Timing]]:
    """Negate the score of a class with two models, on seven real test clips. The labels are made up."""
    project = Project(folder, "videos", write_clips(folder))
    project.run([1.0, 2.0], "page")
    project.export_features()
    previews = set((folder / "work" / "films").iterdir())
    for number, report in enumerate(["page", "table"] * rounds):
        for path in set((folder / "work" / "films").iterdir()) - previews:  # or only the first round has new events
            path.unlink()
        # The scale keeps the code and the scores new.
        (folder / "idea.py").write_text(IDEA.replace("return 1.0 *", f"return {-(2.0**number)} *"))
        yield f"edit, {report}", project.compare([1.0, 2.0], report)


def sweeps(folder: Path, rounds: int) -> Iterator[tuple[str, Timing]]:
    """Run eight new models, with their baselines, and then add a ninth."""
    project = Project(folder, "ucf_crime", write_ucf_crime(folder))
    project.run([0.5], "table")
    project.export_features()
    for number in range(rounds):
        powers = [1 + (9 * number + model) / 32 for model in range(9)]
        shutil.rmtree(folder / "work" / "metrics", ignore_errors=True)
        yield "sweep of eight", project.compare(powers[:8], "table")
        yield "a ninth", project.compare(powers, "table", new=1)


def write_clips(folder: Path) -> dict[str, Any]:
    """Copy three ShanghaiTech and four UCSD Ped2 test clips, and a training video. Returns their config."""
    import av

    tests = [shared("data", "shanghaitech_clip", f"01_00{number}.mp4") for number in (14, 15, 16)]
    tests += [ped2_folder() / "clips" / f"Test00{number}.mkv" for number in range(1, 5)]
    for name in ("train", "test", "labels/test"):
        (folder / "videos" / name).mkdir(parents=True)
    shutil.copyfile(shared("data", "shanghaitech_video_01_002", "01_002.avi"), folder / "videos/train/01_002.avi")
    for path in tests:
        shutil.copyfile(path, folder / "videos" / "test" / path.name)
        with av.open(str(path)) as file:
            frames = sum(packet.size > 0 for packet in file.demux(video=0))
        np.save(folder / f"videos/labels/test/{path.stem}.npy", (np.arange(frames) >= frames // 2).astype(np.int8))
    clips = {"backend": "idea.py:embed", "length": 8, "resize": [32, 48]}
    return {"dataset": "folder", "root": "videos", "features": {"clips": clips}}


def write_ucf_crime(folder: Path) -> dict[str, Any]:
    """Write random features for every second test video of UCF-Crime, with its length. Returns their config."""
    lists, random = shared("data", "ucf_crime"), np.random.default_rng(0)
    test = json.loads((lists / "test_annotation.json").read_text())[::2]
    train = [Path(line).stem for line in (lists / "Anomaly_Train.txt").read_text().split() if "Normal" in line][::40]
    (folder / "data" / "clips").mkdir(parents=True)
    (folder / "data" / "Anomaly_Train.txt").write_text("".join(f"{name}.mp4\n" for name in train))
    (folder / "data" / "test_annotation.json").write_text(json.dumps(test))
    clips = dict.fromkeys(train, 50) | {video["name"]: video["frames"] // CLIP_FRAMES for video in test}
    for name, count in clips.items():
        np.save(folder / "data" / "clips" / f"{name}.npy", random.random((count, CHANNELS), np.float32))
    return {"dataset": "ucf_crime", "root": "data", "features": {"clips": "import"}}


class Project:
    """A folder with `idea.py`, and with the plain script that does the same."""

    def __init__(self, folder: Path, dataset: str, config: dict[str, Any]) -> None:
        self._folder, self._dataset, self._config = folder, dataset, config
        (folder / "idea.py").write_text(IDEA)
        (folder / "plain.py").write_text(PLAIN)

    def run(self, powers: Sequence[float], report: str) -> Any:
        """Run one model per power, and return the command's `Usage`."""
        models = [{"name": "idea.py:Distance", "label": f"m{row}", "power": power} for row, power in enumerate(powers)]
        (self._folder / "config.yaml").write_text(yaml.safe_dump({**self._config, "models": models, "report": report}))
        return run_command(self._folder, "run", "--cores", "1")

    def export_features(self) -> None:
        """Write the stored features and labels as the script's `.npy` files."""
        library, labels, clip_of_frame, offset = features.open(self._folder / "store"), [], [], 0
        for number, video in enumerate(library.dataset(self._dataset).videos):
            clips, split = read_clips(library.read(self._dataset, video.id, "clips")), video.split
            (self._folder / "plain" / split).mkdir(parents=True, exist_ok=True)
            np.save(self._folder / "plain" / split / f"{number:05}.npy", clips.features[:])
            if split == "test":
                labels.append(video.labels)
                clip_of_frame.append(offset + np.searchsorted(clips.start, np.arange(len(labels[-1])), "right") - 1)
                offset += len(clips)
        np.save(self._folder / "plain" / "labels.npy", np.concatenate(labels))
        np.save(self._folder / "plain" / "clip_of_frame.npy", np.concatenate(clip_of_frame))

    def compare(self, powers: Sequence[float], report: str, new: int = 0) -> Timing:
        """Time a run, between two of the script. With `new`, the script gets only that many of the last models."""
        before, _ = self._run_script(powers[-new:])
        usage = self.run(powers, report)
        after, aucs = self._run_script(powers[-new:])
        for row, auc in enumerate(aucs, len(powers) - len(aucs)):
            printed = re.search(rf"^m{row} +([\d.]+)", usage.output, re.MULTILINE)
            assert printed and abs(float(printed[1]) - 100 * auc) < 0.051, (row, auc, usage.output)
        plain = (before + after) / 2
        timing = {"seconds": usage.seconds, "plain_seconds": plain, "ratio": usage.seconds / plain}
        return {name: round(value, 2) for name, value in timing.items()}

    def _run_script(self, powers: Sequence[float]) -> tuple[float, list[float]]:
        """Return the script's CPU seconds and AUCs."""
        before = os.times()
        command = [sys.executable, "-B", "plain.py", *map(str, powers)]
        printed = subprocess.run(command, cwd=self._folder, check=True, stdout=subprocess.PIPE, text=True).stdout
        after = os.times()
        seconds = after.children_user + after.children_system - before.children_user - before.children_system
        return seconds, [float(line) for line in printed.split()]


if __name__ == "__main__":
    main()
