"""What every format of clip files shares: features are read block by block, and checked."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar, Literal

import numpy as np

from features.datasets.annotations.video_lists import MOST_FRAMES
from features.errors import ConfigError, SourceError
from features.store.lazy import LazyArray
from features.utils.safe_read import reading

CropAxis = Literal["auto", "first", "second"]
# Ending of a video's name in file names where a network with random weights made the features.
UNTRAINED = "_untrained"
# How many numbers are in memory at a time: 16 MiB of float32.
BLOCK = 4_194_304


@dataclass(frozen=True)
class ClipFile:
    """The features of one video, as its files hold them.

    name      of the file, for messages
    rows, crops, channels   how many there are
    block     rows `first` to `after` (excluded), floats (after - first, crops, channels)
    segments  whether the format says that rows are segments, each a mean over neighbouring clips
    """

    name: str
    rows: int
    crops: int
    channels: int
    block: Callable[[int, int], np.ndarray]
    segments: bool = False

    @property
    def shape(self) -> tuple[int, int, int]:
        """(rows, crops, channels)."""
        return self.rows, self.crops, self.channels

    def __getitem__(self, index: slice) -> np.ndarray:
        first, after, _ = index.indices(self.rows)
        return self.read(first, after)

    def read(self, first: int, after: int) -> np.ndarray:
        """float32 (after - first, crops, channels). Raises SourceError where a number is not finite."""
        with np.errstate(over="ignore"):
            found = np.asarray(self.block(first, after), np.float32)
        if not np.isfinite(found).all():
            row, crop, channel = np.argwhere(~np.isfinite(found))[0].tolist()
            raise SourceError(
                f"{self.name}: row {first + row}, crop {crop}, channel {channel} is not a finite number; get the file "
                "again"
            )
        return found

    def blocks(self) -> Iterator[tuple[int, np.ndarray]]:
        """(first row, float32 (k, crops, channels)), in order, a few megabytes at a time."""
        step = max(1, BLOCK // (self.crops * self.channels))
        for first in range(0, self.rows, step):
            yield first, self.read(first, min(first + step, self.rows))

    def crop(self, number: int) -> "ClipFile":
        """One of the crops alone."""

        def block(first: int, after: int) -> np.ndarray:
            return self.block(first, after)[:, number : number + 1]

        return replace(self, crops=1, block=block)

    def one_view(self, video: str, reader: str) -> "ClipFile":
        """The features themselves. Raises ConfigError where they have several crops, and the reader needs one."""
        if self.crops > 1:
            raise ConfigError(f"{video} has {self.crops} crops, and {reader} holds one view; say which, e.g. --crop 0")
        return self


def of_array(name: str, features: np.ndarray | LazyArray, segments: bool = False) -> ClipFile:
    """A table of rows (rows, crops, channels) that is in memory, mapped into it, or in the store.

    Raises SourceError where it has no row, or no channel.
    """
    rows, crops, channels = features.shape
    if not features.size:
        raise SourceError(f"{name} holds no features (shape {features.shape}); get the file again")
    return ClipFile(name, rows, crops, channels, lambda first, after: features[first:after], segments)


class ClipFormat(ABC):
    """One format of clip files. It stands in the registry's group `clip-format`.

    name        as in the registry
    suffixes    endings of file names after the video's name, the usual one first. If a file's whole name is an ending
                without its `_`, its folder has the video's name
    holds_many  whether one file holds many videos; `videos(path)` then lists them
    by_video    whether files are named like their videos; otherwise they have fixed names
    """

    name: ClassVar[str]
    suffixes: ClassVar[tuple[str, ...]]
    holds_many: ClassVar[bool] = False
    by_video: ClassVar[bool] = True

    @abstractmethod
    def fits(self, paths: Sequence[Path]) -> bool:
        """Whether a video's files are named like those of this format."""

    def load(self, paths: Sequence[Path], video: str, crop_axis: CropAxis = "auto") -> ClipFile:
        """The features of a video from its files, in the order of the crops; numbers are read when they are asked for.

        `video` is the last part of its id, `crop_axis` says which axis of an array of three is that of the crops.

        Raises SourceError saying what is wrong.
        """
        with reading(paths[0], f"file of clips in the format {self.name}"):
            found = self.parse(paths, video, crop_axis)
        if found.rows > MOST_FRAMES:
            raise SourceError(f"{found.name} says it has {found.rows:,} rows, which no video has; get the file again")
        return found

    @abstractmethod
    def parse(self, paths: Sequence[Path], video: str, crop_axis: CropAxis) -> ClipFile:
        """What `load` returns. Any error says that the file is damaged; a SourceError is shown as it is."""

    @abstractmethod
    def write(self, folder: Path, videos: Iterable[tuple[str, ClipFile]]) -> dict[str, list[Path]]:
        """Write the features of videos below a folder; the files of each, in the order of the crops.

        Raises ConfigError where a video has crops, and the format holds one view.
        """


class FilesPerVideo(ClipFormat):
    """A format in which each video has files of its own."""

    def write(self, folder: Path, videos: Iterable[tuple[str, ClipFile]]) -> dict[str, list[Path]]:
        """Write the files of each video."""
        return {video: self.write_video(folder, video, found) for video, found in videos}

    @abstractmethod
    def write_video(self, folder: Path, video: str, found: ClipFile) -> list[Path]:
        """Write the files of one video, in the order of the crops. Raises ConfigError as `write` does."""
