"""A small labelled project, a user's script, and a mock of RTFM's repository. Both programs log what they get."""

import json
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from features.exchange.trainers.clips.rtfm import LISTS
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.layouts import TRAINER_BY_NAME
from features.exchange.trainers.steps import SCORES_FILE, Copy, FixedSeed, Repository, Run, Scores
from tests.support.lab import Lab
from tests.support.mock_trainer import commit_all
from tests.video.numbered import write_video

EVENTS = {"train/calm": None, "train/slip": (16, 31), "test/corridor": None, "test/fall": (32, 47)}
EMBED = "def embed(clips):\n    return clips.mean(axis=(1, 2, 3))\n"
LOG = """
import json, os, sys
def log(**facts):
    with open({log!r}, "a") as file:
        print(json.dumps({{"gpus": os.environ.get("CUDA_VISIBLE_DEVICES"), "words": sys.argv[1:], **facts}}), file=file)
"""
# Its scores are the labels, so a wrong order or length lowers the AUC.
TRAINER = """
import numpy as np
SEED = 7
if __name__ == "__main__":
    log(seed=SEED)
    if "--crash" in sys.argv:
        sys.exit("out of memory")
    np.save("scores.npy", np.load("truth.npy"))
"""
SCRIPT = """
import csv, pathlib
import numpy as np
data, out = map(pathlib.Path, sys.argv[1:3])
log(files={str(path.relative_to(data)): path.read_text() for path in data.rglob("*.csv")}, left=os.listdir(out))
(out / "network.pt").write_text("weights")
exec(os.environ.get("DEED", ""))
if os.environ.get("FATE") == "crash":
    sys.exit("out of memory")
if os.environ.get("FATE") == "link":
    sys.exit((out / "scores.npz").symlink_to(sys.executable))
value = float(os.environ.get("FATE", 0))
rows = csv.DictReader((data / "test.csv").read_text().splitlines())
np.savez(out / "scores.npz", **{row["video"]: value + np.arange(int(row["frames"])) for row in rows})
"""
REPOSITORY = {"name": "repository", "trainer": "RTFM"}
OWN = {"name": "script", "code": "my method", "command": "python main.py {data} {out} {seed}"}


class Project(Lab):
    def config(self, **changes):
        usual = {"features": {"clips": "embed.py:embed"}, "weights": [self.folder / "weights"], "report": "table"}
        return super().config(**usual | changes)

    def label(self, events):
        rows = [f"{video},{event[0]},{event[1]}\n" for video, event in events.items() if event]
        (self.videos / "labels").mkdir(exist_ok=True)
        (self.videos / "labels/events.csv").write_text("".join(["Video,Start frame,End frame\n", *rows]))

    def starts(self):
        """Return what each program has logged since the last call."""
        log = self.folder / "starts.jsonl"
        lines = log.read_text().splitlines() if log.exists() else []
        log.unlink(missing_ok=True)
        return [*map(json.loads, lines)]


def _commit(folder, text):
    folder.mkdir(parents=True)
    (folder / "main.py").write_text(text)
    commit_all(folder)
    return subprocess.check_output(["git", "-C", folder, "rev-parse", "HEAD"], text=True).strip()


def _steps(export):
    yield from LISTS.obstacles(export)
    paths = LISTS.paths(export)
    yield Copy({paths.truth: "truth.npy"})
    yield FixedSeed("main.py", "SEED = ", 7)
    yield Run("Train and test", "python main.py")
    yield Scores(SCORES_FILE, paths.order)


@pytest.fixture
def project(tmp_path, monkeypatch):
    (folder := tmp_path / "my project").mkdir()
    monkeypatch.chdir(folder)
    project = Project(folder)
    for number, video in enumerate(EVENTS):
        (project.videos / video).parent.mkdir(parents=True, exist_ok=True)
        write_video(project.videos / f"{video}.mp4", range(number, number + 48), size=(64, 48), rate=30)
    project.label(EVENTS)
    Path("embed.py").write_text(EMBED)

    log = LOG.format(log=str(folder / "starts.jsonl"))
    _commit(folder / OWN["code"], log + SCRIPT)
    commit = _commit(folder / "weights/github.com/mock/RTFM", log + TRAINER)
    repository = Repository("RTFM", "mock/RTFM", commit, _steps, modules=("numpy",))
    monkeypatch.setitem(TRAINERS, "rtfm", replace(TRAINERS["rtfm"], repositories=[repository]))
    monkeypatch.setitem(TRAINER_BY_NAME, "RTFM", replace(TRAINER_BY_NAME["RTFM"], repository=repository))
    return project


@pytest.fixture
def with_poses(project):
    """The config's keys for one person per video."""
    for number, video in enumerate(EVENTS, 1):
        pose = {"keypoints": [value for joint in range(17) for value in (number + joint, 5 + joint, 1)], "scores": 1}
        (path := Path(f"poses/{video}.json")).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps({"1": {f"{frame:04d}": pose for frame in range(48)}}))
    poses = {"backend": "import", "provenance": "mine"}
    return {
        "features": {"clips": "embed.py:embed", "poses": poses, "tracks": "import"},
        "published": {"poses": "poses"},
    }
