"""A mock video with precomputed pose files."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from features.datasets.base import Recording, Video
from features.store.artifact import Artifact
from features.video.index import VideoIndex


@dataclass
class PrecomputedVideo:
    """A mock video that provides only precomputed files."""

    files: Mapping[str, Path]
    numbers: np.ndarray = field(default_factory=lambda: np.arange(5))
    height: int = 480
    width: int = 856
    reader: str = "pyav"
    names: tuple[str, ...] = ("test/01_0014",)
    path: Path = Path("01_0014.avi")
    upstream: Mapping[str, Artifact] = field(default_factory=dict)
    recording: Recording | None = None

    def __post_init__(self) -> None:
        self.frames = len(self.numbers)
        self.digest = "0" * 64
        self.video = Video(self.names[0], self.path, "test", self.files, self.recording)
        seconds = tuple(np.arange(5) / 25)
        self.index = VideoIndex(self.digest, self.reader, 5, 480, 856, 0, seconds, (0,))

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        raise AssertionError("pictures were asked for")
