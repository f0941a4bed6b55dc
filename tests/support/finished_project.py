"""A tiny finished project in the current folder, with own code and labels, and the changes that users make to it."""

import shutil
from pathlib import Path

import yaml

from features.pipeline.state.plan import new_plan_folder
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

IDEA = """
import numpy as np

def embed(clips):
    return np.abs(np.diff(clips.mean(4), axis=1)).mean((1, 2, 3))[:, None] * 1

class Distance:
    reads = ("clips",)

    def __init__(self, sign=1):
        self.sign = sign

    def fit(self, videos):
        return {"n": np.ones(1)}

    def score(self, state, video):
        return self.sign * video.open("clips")["features"][:].sum((1, 2)) + 0
"""
CLIPS = {"clips": {"backend": "idea.py:embed", "length": 4}}
ABNORMAL = "0\n" * 4 + "1\n" * 4 + "0\n" * 4


def write_project(**keys):
    for number, name in enumerate(("train/a", "train/b", "test/slow", "test/fast")):
        write_video(Path(f"v/{name}.mp4"), frames=12, speed=6 if name == "test/fast" else 1, seed=number)
    write_labels("test/slow", "0\n" * 12)
    write_labels("test/fast", "1\n" * 12)
    Path("idea.py").write_text(IDEA)
    config = {"root": "v", "device": "cpu", "features": CLIPS, "models": ["idea.py:Distance"], **keys}
    Path("config.yaml").write_text(yaml.safe_dump(config))


def run_in_process():
    list(in_this_process(Path("config.yaml"), new_plan_folder(Path("work")), 1))


def write_labels(video, text):
    file = Path(f"v/labels/{video}.txt")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def set_keys(**keys):
    file = Path("config.yaml")
    file.write_text(yaml.safe_dump(yaml.safe_load(file.read_text()) | keys))


def edit_code(old, new):
    file = Path("idea.py")
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


CHANGES = {
    "feature": lambda: set_keys(features={**CLIPS, "boxes": "motion"}),
    "test video": lambda: write_video(Path("v/test/new.mp4"), frames=12, seed=11),
    "training video": lambda: write_video(Path("v/train/new.mp4"), frames=12, seed=12),
    "replaced video": lambda: write_video(Path("v/test/slow.mp4"), frames=12, seed=13),
    "renamed video": lambda: Path("v/train/b.mp4").rename("v/train/c.mp4"),
    "seeds": lambda: set_keys(models=[{"name": "idea.py:Distance", "seeds": [0, 1]}]),
    "protocol": lambda: set_keys(protocols="gaussian-per-video"),
    "feature code": lambda: edit_code("* 1", "* 2"),
    "model code": lambda: edit_code("+ 0", "+ 1"),
    "test labels": lambda: write_labels("test/fast", ABNORMAL),
    "training labels": lambda: write_labels("train/a", ABNORMAL),
    "deleted table": lambda: Path("work/events.csv").unlink(),
    "deleted figures": lambda: shutil.rmtree("work/figures"),
    "deleted artifacts": lambda: [path.unlink() for path in Path("store/objects").rglob("*.scores.*")],
    "deleted manifest": lambda: shutil.rmtree("store/roots"),
}
