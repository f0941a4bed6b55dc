"""A mock video for clip extractors."""

from pathlib import Path

import numpy as np

from features.video.index import VideoIndex
from tests.extract.conformance import ArrayVideo


class MockVideo(ArrayVideo):
    """An in-memory video with optional timestamps."""

    def __init__(self, pixels: np.ndarray, seconds: np.ndarray | None = None) -> None:
        super().__init__(pixels)
        self.path = Path("film.mp4")
        self.numbers = np.arange(self.frames)
        if seconds is not None:
            self.index = VideoIndex(**{**vars(self.index), "seconds": tuple(seconds.tolist())})
