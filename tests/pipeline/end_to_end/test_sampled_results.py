"""A run on every third frame: its caveat, its qualitative figure, and the PyTorch datasets of its model's videos."""

import base64
import json
import pickle
import re
from contextlib import chdir
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

import features
from features.cli import main
from features.errors import ConfigError
from features.torch import Bags, Windows
from tests.support.lab import Lab
from tests.support.runs_output import runs

pytestmark = pytest.mark.integration
IDEA = """
from features.torch import Bags, Windows

class Bright:
    reads = ("frames",)

    def fit(self, videos):
        return {"mean": Bags(videos, "frames", 1)[0]["features"].mean()}

    def score(self, state, video):
        return [window["frames"].float().mean().item() for window in Windows(video, ["frames"], length=1)]
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """Two videos of 15 frames, whose grey level is ten times their frame's number."""
    lab = Lab(tmp_path_factory.mktemp("sampled"))
    for offset, name in enumerate(("test/a", "train/b")):
        (lab.videos / name).mkdir(parents=True)
        for frame in range(15):
            cv2.imwrite(str(lab.videos / name / f"{frame:02}.png"), np.full((32, 48, 3), 10 * frame + offset, np.uint8))
    (lab.videos / "labels/test").mkdir(parents=True)
    np.save(lab.videos / "labels/test/a.npy", np.arange(15) >= 9)
    config = {"features": {"frames": {"every": 3, "codec": "lossless"}}, "models": ["idea.py:Bright"]}
    with chdir(lab.folder):
        Path("idea.py").write_text(IDEA)
        Path("config.yaml").write_text(json.dumps({"dataset": "folder", "root": "videos", **config}))
        lab.run(**config)
    return lab


@pytest.fixture(autouse=True)
def in_project(project, monkeypatch):
    monkeypatch.chdir(project.folder)
    monkeypatch.setattr("features.cli.shared.runs_export.FIGURE_FORMATS", ["svg"])


def test_every_output_says_that_frames_were_sampled(capsys):
    outputs = [runs(capsys, *words.split()) for words in ("", "--csv", "--json", "--latex", "--latex --wide")]
    outputs += [Path("work", name).read_text(encoding="utf-8") for name in ("summary.txt", "report.html")]
    assert all("5 of 15 frames" in output for output in outputs)


def test_the_qualitative_figure_shows_the_scored_frames(capsys, tmp_path):
    runs(capsys, "--figures", str(tmp_path), "--per-video")
    for name in ("qualitative.svg", "qualitative/test_a.svg"):
        figure = (tmp_path / name).read_text(encoding="utf-8")
        images = [np.frombuffer(base64.b64decode(data), np.uint8) for data in re.findall(r'base64,([^"]+)', figure)]
        assert [cv2.imdecode(image, cv2.IMREAD_COLOR).mean() for image in images] == [0, 30, 60, 90, 120]
        assert "5 of 15 frames" in figure and "ground truth: abnormal" in figure
    assert ">sampled frame<" in (tmp_path / "scores.svg").read_text(encoding="utf-8")


def test_a_model_that_reads_only_frames_can_be_viewed(tmp_path):
    assert main(["view", "videos/test/a", "--out", str(tmp_path / "a.gif")]) == 0
    with Image.open(tmp_path / "a.gif") as preview:
        assert preview.n_frames == 5


def test_without_the_videos_the_other_figures_are_written(capsys, tmp_path):
    assert main(["runs", "--figures", str(tmp_path), "--config", "root=nowhere"]) == 0
    assert "no qualitative figure for 1 video: cannot find the frames of test/a" in capsys.readouterr().err
    assert (tmp_path / "scores.svg").exists() and not list(tmp_path.glob("qualitative*"))


def test_a_models_videos_give_the_stores_items_without_hidden_labels():
    videos = features.open("store").inputs("videos", "test")
    windows = pickle.loads(pickle.dumps(Windows(videos, kinds=["frames"], length=2)))
    for ours, stored in zip(windows, Windows("store", "videos", ["frames"], length=2, split="test"), strict=True):
        assert torch.equal(ours["frames"], stored["frames"]) and torch.allclose(ours["seconds"], stored["seconds"])
        assert ours["labels"].tolist() == [-1, -1] != stored["labels"].tolist()
    stored = Bags("store", "videos", "frames", 2, split="test")[0]
    for bags in (
        Bags(videos, "frames", 2),
        Bags(videos, "frames", segments=2),
        Bags(videos, kind="frames", segments=2),
    ):
        assert torch.equal(bags[0]["features"], stored["features"]) and (bags[0]["label"], stored["label"]) == (-1, 1)
    assert len(Bags(videos, "frames", None)[0]["features"]) == 5
    with pytest.raises(ConfigError, match="'split' selects from a store"):
        Bags(videos, split="train")
