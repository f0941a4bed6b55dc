"""A mock checkout of AlphaPose, and the videos that it reads."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from features.extract.poses.alphapose import CFG, CHECKPOINT, PROGRAM
from tests.extract.boxes.boxes_conformance import ArrayVideo


@pytest.fixture
def checkout(tmp_path) -> Path:
    """A mock AlphaPose checkout inside a weights folder, with spaces in its path."""
    folder = tmp_path / "the weights/Alpha Pose"
    for name, content in ((PROGRAM, ""), (CFG, "well\n"), (CHECKPOINT, "numbers"), ("detector/yolo_cfg.py", "0.1")):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)
    (folder / PROGRAM).write_text((Path(__file__).parent / "mock_alphapose.py").read_text())
    return folder


def folder_video(folder: Path, pixels: np.ndarray, first: int = 0) -> ArrayVideo:
    """Write a video as image files, numbered from `first` without leading zeros."""
    folder.mkdir(parents=True, exist_ok=True)
    for number, frame in enumerate(pixels, first):
        cv2.imwrite(str(folder / f"{number}.png"), frame[..., ::-1])
    return with_path(ArrayVideo(pixels), folder)


def with_path(video: ArrayVideo, path: Path) -> ArrayVideo:
    video.path, video.numbers = path, np.arange(video.frames)
    return video
