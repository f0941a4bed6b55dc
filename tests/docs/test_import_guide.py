"""The config of `docs/guides/import-export.md` that scores a new video from its precomputed features."""

from pathlib import Path

import numpy as np
import pytest

from features.cli import main
from features.pipeline.commands import launcher
from tests.docs.documented import fenced
from tests.support.in_process import in_this_process
from tests.video.numbered import write_video

MODEL = """
class Largest:
    reads = ("clips",)

    def fit(self, videos):
        return {}

    def score(self, state, video):
        return video.open("clips")["features"][:].max((1, 2))
"""
TRAINING = """
root: videos
published: {clips: files}
features: {clips: {backend: import, provenance: mine}}
models: idea.py:Largest
report: table
"""


@pytest.mark.integration
def test_a_new_video_is_scored_from_its_own_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for folder in ("videos/train", "videos/test", "files"):
        Path(folder).mkdir(parents=True)
    for seed, video in enumerate(map(Path, ("videos/train/a.avi", "videos/test/b.avi", "new.avi"))):
        write_video(video, 46 + seed, "mjpeg", pixels="yuvj420p")
        np.save(f"files/{video.stem}.npy", np.random.default_rng(seed).random((3, 16), np.float32))
    (example,) = (each for each in fenced("yaml") if "learned: train.yaml" in each.text)
    for name, text in {"idea.py": MODEL, "train.yaml": TRAINING, "new.yaml": f"{example.text}\nreport: table"}.items():
        Path(name).write_text(text)

    for config in ("train.yaml", "new.yaml"):
        assert main(["run", "--config-file", config, "--cores", "1"]) == 0
    assert main(["export", "scores", "--format", "npy", "--out", "out"]) == 0
    expected = np.repeat(np.load("files/new.npy").max(axis=1), 16)
    np.testing.assert_array_equal(np.load("out/new_scores_table.npy")["largest"], expected)
