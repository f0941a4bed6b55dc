"""The report of a video with a recording gap, in which a frame's brightness is its number."""

from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest
import yaml

from features.cli import main
from features.pipeline.commands import launcher
from tests.support.in_process import in_this_process

FRAMES, FPS, LEVELS_PER_FRAME = 40, 10, 6
FRAMES_BEFORE_GAP, GAP_SECONDS = 10, 30
PEAKS = (23, 31)  # of the two models. The preview has only the even frames
MODEL = """
import numpy as np

class Step:
    reads = ("frames",)

    def __init__(self, at):
        self.at = at

    def fit(self, videos):
        return {}

    def score(self, state, video):  # three frames, which outlast the median filter; the first is the peak
        return np.isin(np.arange(video.frames) - self.at, (0, 1, 2)) * 1.0
"""


def number_of(level: int) -> int:
    return round(int(level) / LEVELS_PER_FRAME)


def write_video(path: Path, gap_seconds: int) -> None:
    path.parent.mkdir(parents=True)
    with av.open(str(path), "w") as file:
        stream = file.add_stream("libx264", rate=FPS, options={"bf": "0", "crf": "10"}, width=64, height=48)
        for number in range(FRAMES):
            image = np.full((48, 64, 3), LEVELS_PER_FRAME * number, np.uint8)
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts = number + gap_seconds * FPS * (number >= FRAMES_BEFORE_GAP)
            frame.time_base = Fraction(1, FPS)
            file.mux(stream.encode(frame))
        file.mux(stream.encode())


def run_report(folder: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Run two models that draw nothing, in this folder, and return the page."""
    root = folder / "numbered"
    write_video(root / "train/whole.mp4", 0)
    write_video(root / "test/gap.mp4", GAP_SECONDS)
    (root / "labels/test").mkdir(parents=True)
    np.save(root / "labels/test/gap.npy", np.isin(np.arange(FRAMES) - PEAKS[0], (0, 1, 2)))

    models = [{"name": "step.py:Step", "label": f"at{peak}", "at": peak} for peak in PEAKS]
    config = {"root": root.name, "features": {"frames": {"codec": "jpeg"}}, "models": models}
    (folder / "step.py").write_text(MODEL)
    (folder / "config.yaml").write_text(yaml.safe_dump(config))
    monkeypatch.chdir(folder)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    assert main(["run", "--cores", "1"]) == 0
    return folder / "work/report.html"
