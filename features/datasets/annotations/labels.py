"""The published labels of one video, in the forms that several data sets use."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.datasets.files import remembered
from features.errors import DatasetError
from features.utils.safe_read import reading

SHAPES = {1: "(frames,)", 3: "(frames, height, width)"}


class FrameLabels(ABC):
    """The published labels of one video."""

    @abstractmethod
    def read(self) -> np.ndarray:
        """int8 (frames,): 1 abnormal, 0 normal, -1 unknown. Raises DatasetError naming a file that is wrong."""

    def frames(self) -> int:
        """The number of labels."""
        return len(self.read())

    def masks(self) -> Iterator[np.ndarray] | None:
        """For each frame bool (height, width), read one by one; None for labels without pixels."""
        return None

    def mask_files(self) -> Sequence[Path]:
        """The files that the masks are read from."""
        return ()


@dataclass(frozen=True)
class IntervalLabels(FrameLabels):
    """A number of frames and the abnormal stretches in them, (first, one after the last); none: a normal video."""

    length: int
    runs: Iterable[tuple[int, int]] = ()

    def read(self) -> np.ndarray:
        """int8 (frames,)."""
        found = np.zeros(self.length, np.int8)
        for first, after in self.runs:
            found[first:after] = 1
        return found

    def frames(self) -> int:
        """The number of frames."""
        return self.length


@dataclass(frozen=True)
class WithMasks(FrameLabels):
    """Labels of frames from one source, and masks from another."""

    labels: FrameLabels
    pixels: FrameLabels

    def read(self) -> np.ndarray:
        """int8 (frames,): the labels of the first."""
        return self.labels.read()

    def frames(self) -> int:
        """The number of labels."""
        return self.labels.frames()

    def masks(self) -> Iterator[np.ndarray] | None:
        """For each frame bool (height, width): the masks of the second."""
        return self.pixels.masks()

    def mask_files(self) -> Sequence[Path]:
        """The files of the second."""
        return self.pixels.mask_files()


@dataclass(frozen=True)
class MaskFile(FrameLabels):
    """An npy file (frames,) of zeros and ones, whatever its suffix; `abnormal` is the value of abnormal frames.

    `pixels` is a file (frames, height, width) of the same video, where there is one.
    """

    path: Path
    abnormal: int = 1
    pixels: Path | None = None

    def read(self) -> np.ndarray:
        """int8 (frames,)."""
        found = open_mask(self.path, 1)
        strange = found[~np.isin(found, (0, 1))]
        if strange.size:
            raise DatasetError(f"{self.path} holds {strange[0]}; expected 0 and 1, one for each frame")
        labels: np.ndarray = (found == self.abnormal).astype(np.int8)
        return labels

    def masks(self) -> Iterator[np.ndarray] | None:
        """For each frame bool (height, width). Raises DatasetError where there are not as many as labels."""
        if self.pixels is None:
            return None
        found = open_mask(self.pixels, 3)
        if len(found) != self.frames():
            raise DatasetError(f"{self.pixels} has {len(found)} masks but {self.path} has {self.frames()} labels")
        return (np.asarray(mask) != 0 for mask in found)

    def mask_files(self) -> Sequence[Path]:
        """The file of pixels, where there is one."""
        return () if self.pixels is None else (self.pixels,)


@dataclass(frozen=True)
class PixelLabels(FrameLabels):
    """Masks alone, in the file `path`: a frame is abnormal if any of its pixels is.

    Reading all masks takes long, so the labels are remembered in the folder `memory`.
    """

    memory: Path
    path: Path

    @abstractmethod
    def masks(self) -> Iterator[np.ndarray]:
        """For each frame bool (height, width), read one by one."""

    def mask_files(self) -> Sequence[Path]:
        """The file, unless each mask has its own."""
        return (self.path,)

    def read(self) -> np.ndarray:
        """int8 (frames,): 1 where any pixel is abnormal."""
        return remembered(
            self.memory, self.mask_files(), lambda: np.array([mask.any() for mask in self.masks()], np.int8)
        )


@dataclass(frozen=True)
class PixelMaskFile(PixelLabels):
    """An npy file (frames, height, width), not 0 where a pixel is abnormal."""

    def frames(self) -> int:
        """Length of the array, from the file's header."""
        return len(open_mask(self.path, 3))

    def masks(self) -> Iterator[np.ndarray]:
        """For each frame bool (height, width)."""
        return (np.asarray(mask) != 0 for mask in open_mask(self.path, 3))


def open_mask(path: Path, *dimensions: int) -> np.ndarray:
    """The array of an npy file; numbers are read when they are looked at.

    Raises DatasetError where it is no such file, or has other dimensions: 1 for labels, 3 for masks.
    """
    with reading(path, "NumPy file of labels", DatasetError):
        found: np.ndarray = np.lib.format.open_memmap(path, mode="r")
    if found.ndim not in dimensions or found.dtype.kind not in "biuf":
        expected = " or ".join(SHAPES[number] for number in dimensions)
        raise DatasetError(f"{path} is an array {found.shape} of {found.dtype}; expected {expected} of numbers")
    return found


def frame_images(folder: Path, images: Iterable[tuple[int, Path]]) -> list[Path]:
    """The mask images of a folder, given with the numbers of their frames, in order; [] where there are none.

    Raises DatasetError for a gap in the numbers, or two images of one frame.
    """
    numbered: dict[int, Path] = {}
    for number, path in images:
        if numbered.setdefault(number, path) != path:
            raise DatasetError(f"{folder}: {numbered[number].name} and {path.name} are the same frame; remove one")
    order = sorted(numbered)
    if order and order[-1] - order[0] + 1 != len(order):
        missing = next(number for number in range(order[0], order[-1]) if number not in numbered)
        raise DatasetError(f"{folder}: masks {order[0]} to {order[-1]}, but {missing} is missing; unpack it again")
    return [numbered[number] for number in order]
