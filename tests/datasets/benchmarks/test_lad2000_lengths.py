"""LAD2000's labels count the images of its optical flow, which are one fewer than a video's frames."""

import json
from pathlib import Path

import numpy as np
import pytest

import features
from features.datasets.benchmarks.lad2000 import Lad2000
from features.datasets.formats.unpickle import read_plain_pickle
from features.errors import DatasetError
from tests.datasets.weak_layouts import lines, pickled
from tests.support.commands import commands
from tests.support.lab import Lab, write_video

FRAMES = 32
# Name -> split, labels, and the labels of all frames.
VIDEOS = {
    "v_Fire_a_s001_c001": ("train", [0] * 20 + [1] * 11, [0] * 20 + [1] * 12),
    "v_Fire_n_s001_c001": ("train", [0] * 31, [0] * 32),
    "v_Fire_a_s002_c001": ("test", [0] * 10 + [1] * 21, [0] * 10 + [1] * 22),
    "v_Fire_a_s003_c001": ("test", [1] * 30 + [0], [1] * 30 + [0] * 2),
    "v_Fire_a_s004_c001": ("test", [1] * 31 + [0], [1] * 31 + [0]),
    "v_Fire_n_s002_c001": ("test", [0] * 31, [0] * 32),
}
EXPECTED = {f"{split}/{name}": labels for name, (split, _, labels) in VIDEOS.items()}
MODEL = """
import numpy as np

class LastLabels:
    reads = ("clips",)
    supervision = "frames"

    def fit(self, videos):
        labels = sorted(video.annotation.labels(video.frames).tolist() for video in videos)
        assert labels == [[0] * 32, [0] * 20 + [1] * 12]
        return {"count": len(videos)}

    def score(self, state, video):
        return np.arange(32.0)
"""
CLIPS = "def mean(clips):\n    return clips.reshape(len(clips), -1).mean(1)[:, None]\n"


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    root = tmp_path / "videos"
    for seed, name in enumerate(VIDEOS):
        write_video(root / f"{name}.mp4", FRAMES, seed=seed)
    for split in ("train", "test"):
        lines(root / f"{split}_split.txt", *(name for name, video in VIDEOS.items() if video[0] == split))
    pickled(root / "GT/frame_label_IET.pickle", {name: np.array([video[1]]) for name, video in VIDEOS.items()})
    pickled(root / "GT/video_label_IET.pickle", dict.fromkeys(VIDEOS, 7))
    return root


def test_the_last_frame_repeats_the_last_label(root):
    dataset = Lad2000(root, root / "work")
    dataset.check_frames(dict.fromkeys(EXPECTED, FRAMES))
    assert {video: dataset.labels_for(video, FRAMES).tolist() for video in EXPECTED} == EXPECTED


@pytest.mark.parametrize(("part", "frames"), [("LAD2000", 33), ("LAD2000", 30), ("LV", 32)])
def test_other_differences_are_rejected(root, part, frames):
    with pytest.raises(DatasetError, match=f"has {frames} frames but its labels have 31"):
        Lad2000(root, root / "work", part=part).check_frames({"test/v_Fire_a_s002_c001": frames})


def test_the_audit_accepts_a_score_for_each_frame(root, capsys):
    scores = {video[5:]: np.array(labels) + 0.5 for video, labels in EXPECTED.items() if video.startswith("test")}
    np.savez("scores.npz", **scores)
    result = json.loads(commands(capsys)("audit", "scores.npz", "--dataset", "lad2000", "--root", root, "--json")[1])
    assert (result["frames"], result["abnormal_frames"]) == (4 * FRAMES, 22 + 30 + 31)


@pytest.mark.integration
def test_training_evaluation_and_export_label_every_frame(root, capsys):
    Path("idea.py").write_text(MODEL)
    Path("network.py").write_text(CLIPS)
    config = {"dataset": "lad2000", "features": {"clips": "network.py:mean"}, "models": ["idea.py:LastLabels"]}
    Path("config.yaml").write_text(json.dumps({**config, "root": "videos", "store": "store"}))
    Lab(root.parent).run(**config, report="table")
    stored = features.open("store").dataset("lad2000")
    assert {video: stored[video].labels.tolist() for video in EXPECTED} == EXPECTED
    for kind, layout in (("clips", "lad2000"), ("labels", "aihub")):
        status, _, errors = commands(capsys)(
            "export", kind, "--layout", layout, "--config-file", "config.yaml", "--out", kind
        )
        assert status == 0, errors
    assert sorted(np.load(file).tolist() for file in Path("labels").glob("*.npy")) == sorted(EXPECTED.values())
    exported = Lad2000(Path("clips"), Path("work"))
    assert {video: exported.labels(video).tolist() for video in EXPECTED} == EXPECTED


@pytest.mark.integration
def test_an_export_keeps_the_folder_class_of_normal_videos(root, capsys):
    Path("network.py").write_text(CLIPS)
    dataset = {"name": "lad2000", "normal_class": "folder"}
    config = {"dataset": dataset, "features": {"clips": "network.py:mean"}, "models": []}
    Path("config.yaml").write_text(json.dumps({**config, "root": "videos", "store": "store"}))
    Lab(root.parent).run(**config, report="table")
    status, _, errors = commands(capsys)("export", "clips", "--layout", "lad2000", "--out", "out")
    assert status == 0, errors
    assert read_plain_pickle(Path("out/GT/video_label_IET.pickle")) == dict.fromkeys(VIDEOS, 7)
    script = Path("out/run-anomaly_detection_LAD2000.sh").read_text()
    assert "python main.py" in script and "--ano_class" not in script, "its default is the published 14"
