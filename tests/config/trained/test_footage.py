"""`learned`, `score` and `watch` name footage whose frame rate or size is unlike the training's."""

import json
from dataclasses import replace

import av
import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.trained import footage
from features.config.trained.footage import Footage, footage_caveats
from features.pipeline.commands import launcher
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import Lab

CODE = """
def embed(clips):
    return clips.mean((1, 2, 3))

class Mean:
    reads = ("clips",)

    def fit(self, videos):
        return {}

    def score(self, state, video):
        return video.open("clips")["features"][:].mean((1, 2))
"""
CLIPS = {"backend": "own.py:embed", "length": 4}


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "own.py").write_text(CODE)
    return Lab(tmp_path)


@pytest.mark.parametrize(
    ("features", "new", "expected"),
    [
        ({"clips": CLIPS}, (30, 72, 96), ""),
        ({"clips": CLIPS}, (60, 72, 96), "20 to 30 fps, but 1 video has 60 fps"),
        ({"clips": CLIPS}, (25, 144, 192), "96 x 72 pixels, but 1 video has 192 x 144 pixels"),
        ({"clips": CLIPS | {"resize": 32, "fps": 10}}, (60, 144, 256), ""),
        ({"clips": CLIPS, "frames": {"fps": 10}}, (12, 72, 96), ""),
        ({"clips": CLIPS, "frames": {"fps": 10}}, (5, 72, 96), "10 fps, but 1 video has 5 fps"),
        ({"motion": "dis"}, (60, 144, 192), ""),
        ({"motion": "dis"}, (5, 144, 192), "20 to 30 fps, but 1 video has 5 fps"),
    ],
)
def test_only_differences_that_reach_the_model_are_named(lab, monkeypatch, features, new, expected):
    trained = [Footage(20, 72, 96), Footage(29.97, 72, 96)]
    monkeypatch.setattr(footage, "training_footage", lambda *_: trained)
    stages = resolve(lab.config(features=features, models=["arnet" if "clips" in features else "unusual"]), "hall")
    caveats = footage_caveats(None, stages, replace(stages.models[0], learned="key"), [Footage(*new), *trained])
    assert caveats == ([f"trained at {expected}"] if expected else [])


def test_rate_and_size_are_counted_separately(lab, monkeypatch):
    monkeypatch.setattr(footage, "training_footage", lambda *_: [Footage(10, 48, 64)])
    stages = resolve(lab.config(features={"clips": CLIPS}, models=["arnet"]), "hall")
    videos = [Footage(25, 48, 64), Footage(30, 48, 64), Footage(10, 36, 48)]
    (caveat,) = footage_caveats(None, stages, replace(stages.models[0], learned="key"), videos)
    assert caveat.endswith("but 2 videos have 25 to 30 fps and 1 video has 48 x 36 pixels")


def test_copies_and_gaps_do_not_change_the_rate():
    assert Footage.of(np.repeat([0, 0.2, 0.4, 60, 60.2], 2), 8, 8).rate == pytest.approx(5)


def write_ramp(path, fps, side):
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        video = container.add_stream("libx264", fps, width=side, height=side)
        for level in range(24):
            container.mux(video.encode(av.VideoFrame.from_ndarray(np.full((side, side, 3), 9 * level, np.uint8))))
        container.mux(video.encode())


@pytest.mark.integration
def test_all_commands_share_the_caveat(lab, monkeypatch, capsys):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    features = commands(capsys)
    write_ramp(lab.videos / "train/a.mp4", 10, 32)
    write_ramp(lab.videos / "test/b.mp4", 4, 80)  # it does not widen the training range
    write_ramp(lab.folder / "new/c.mp4", 5, 64)
    config = {"dataset": "folder", "root": "videos", "features": {"clips": CLIPS}, "models": ["own.py:Mean"]}
    (lab.folder / "own.yaml").write_text(json.dumps(config | {"report": "table"}))
    assert features("run", "--config-file", "own.yaml", "--cores", 1)[0] == 0
    caveat = "trained at 10 fps and 32 x 32 pixels, but {} has 5 fps and 64 x 64 pixels"

    def shown(*words):
        return " ".join(" ".join(features(*words)[1:]).split())

    assert caveat.format("this source") in shown("watch", "new/c.mp4", "--model", "own.yaml", "--threshold", 999)
    assert caveat.format("1 video") in shown("score", "new", "--model", "own.yaml", "--cores", 1)
    (lab.folder / "new/labels").mkdir()
    np.save(lab.folder / "new/labels/c.npy", np.arange(24) > 12)
    (lab.folder / "cross.yaml").write_text("{dataset: folder, root: new, learned: own.yaml, report: table}")
    assert shown("run", "--config-file", "cross.yaml", "--cores", 1).count(caveat.format("1 video")) == 1
    assert caveat.format("1 video") in shown("runs")
