"""The manual's training loop gives the same scores in a run and in a script. Its detector and object model work."""

import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import torch
import yaml

import features
from features.pipeline.commands import launcher
from tests.docs.documented import section_blocks
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

pytestmark = pytest.mark.integration
MODEL, NOTEBOOK = section_blocks("guides/own-code.md", "Write a training loop", "Debug")
BLOCKS = section_blocks("guides/own-code-recipes.md", "Your own detector or flow", "Score objects")
EMBED = "\n\ndef embed(clips):\n    return clips.std((1, 2, 3)) / 50\n"


def block(part):
    return next(text for text in BLOCKS if part in text)


def test_object_model_runs_on_a_video_without_objects():
    exec(block("class Fast"), scope := {})
    model = scope["Fast"]()
    two, none = (SimpleNamespace(open=lambda _, n=n: {"flow_cubes": np.ones((n, 5, 2, 4, 4))}) for n in (2, 0))
    state = model.fit([two, none])
    assert [model.score(state, video)["cubes"].tolist() for video in (two, none)] == [[0, 0], []]


NETWORK = """
import torch

class Detector(torch.nn.Linear):
    def __init__(self):
        super().__init__(1, 4)

    def forward(self, images):
        assert images.shape[1] == 3 and images.max() <= 1
        return [{"boxes": self.bias[None], "scores": torch.tensor([0.5]), "labels": torch.tensor([1])} for _ in images]
"""


def test_detector(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    torch.save({"weight": torch.zeros(4, 1), "bias": torch.tensor([1.0, 2, 30, 40])}, "people.pt")
    Path("network.py").write_text(NETWORK)
    Path("idea.py").write_text(block("def detect"))
    write_video(Path("clip.mp4"), frames=2)
    boxes = features.compute("clip.mp4", weights=".", **yaml.safe_load(block("people.pt"))["features"])["boxes"]
    assert boxes["boxes"][:].tolist() == [[1, 2, 30, 40, 0.5, 1, 0]] * 2


def test_guide(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.syspath_prepend(tmp_path)
    Path("idea.py").write_text(MODEL + EMBED)
    dataset = {"name": "plaza", "clips": 1, "frames": 32, "size": [96, 64], "abnormal": 1}
    clips = {"backend": "idea.py:embed", "length": 8}
    result = features.run(cores=1, dataset=dataset, features={"clips": clips}, models=["idea.py:Weak"])
    assert result.failed == {}
    torch.manual_seed(0)
    try:
        exec(NOTEBOOK, scope := {})
    finally:
        sys.modules.pop("idea", None)
    store = scope["store"]
    stored = features.Scores(store.read_named("plaza/weak", "scores"))
    for video, scores in zip(store.inputs("plaza", "test"), scope["scores"], strict=True):
        np.testing.assert_array_equal(stored.frames(video.source)[::8], scores.detach().ravel())
    history = store.read_named("plaza/weak", "model").meta["statistics"]["history"]
    assert [entry["epoch"] for entry in history] == [*range(50)] and history[-1]["loss"] < history[0]["loss"]


SUPERVISED = """
class Copy:
    reads = ("frames",)
    supervision = "frames"

    def fit(self, videos):
        return {"labels": sum(video.annotation.labels(video.frames) for video in videos)}

    def score(self, state, video):
        return state["labels"]
"""


def test_a_row_of_the_spreadsheet_reaches_fit_as_the_reference_says(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for seed, name in enumerate(("train/a", "train/b", "test/c")):
        write_video(Path(f"videos/{name}.mp4"), frames=6, seed=seed)
    Path("videos/labels").mkdir()
    Path("videos/labels/anomalies.csv").write_text("Video,Start frame,End frame\nb.mp4,1,3\n")
    Path("idea.py").write_text(SUPERVISED)

    assert features.run(cores=1, root="videos", models=["idea.py:Copy"], report="table").failed == {}
    with features.open("store").read_named("videos/copy", "scores") as artifact:
        assert artifact["scores"][:].tolist() == [0, 1, 1, 1, 0, 0]
