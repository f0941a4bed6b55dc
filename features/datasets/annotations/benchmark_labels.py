"""Labels of numbered test clips in the forms that both UCSD and Avenue have: masks in npz files, intervals."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar, TypeVar

import numpy as np

from features.datasets.annotations.labels import FrameLabels, IntervalLabels, PixelLabels
from features.errors import DatasetError
from features.utils.safe_read import reading
from features.utils.subprocess_reader import read_in_subprocess

ARCHIVE = "npz file of masks"
# First and last frame; frames count from 1.
Interval = tuple[int, int]
T = TypeVar("T")


@dataclass(frozen=True)
class LabelSet:
    """Labels of one kind, of some test clips.

    text   what they are and where they lie, in a few words
    clips  number of a clip -> its labels
    """

    text: str
    clips: Mapping[int, FrameLabels]


@dataclass(frozen=True)
class NpzMasks(PixelLabels):
    """Masks of a clip in an npz file of many clips, eight pixels of a row in a byte (`np.packbits`).

    pattern  matches the names of the arrays that hold masks; its first group is the clip's number
    name     of the clip's array
    size     height and width of a mask
    """

    pattern: ClassVar[str]
    name: str
    size: tuple[int, int]

    def array(self, name: str) -> np.ndarray:
        """An array of the file. Raises DatasetError where it is damaged."""
        with reading(self.path, ARCHIVE, DatasetError), np.load(self.path, allow_pickle=False) as archive:
            return np.asarray(archive[name])

    def packed(self) -> np.ndarray:
        """uint8 (masks, height, bytes of a row). Raises DatasetError for masks of another size."""
        found, size = self.array(self.name), (self.size[0], (self.size[1] + 7) // 8)
        if found.shape[1:] != size or found.dtype != np.uint8:
            raise DatasetError(
                f"{self.path}: masks {self.name} are packed as {found.dtype} {found.shape[1:]}, not uint8 {size}"
            )
        return found

    def unpacked(self, mask: np.ndarray) -> np.ndarray:
        """bool (height, width) of one packed mask."""
        return np.unpackbits(mask, axis=-1, count=self.size[1]).astype(bool)


def array_names(path: Path, pattern: str) -> dict[int, str]:
    """The arrays of an npz file whose names match: number (the pattern's first group) -> name.

    Raises DatasetError where it is no npz file.
    """
    with reading(path, ARCHIVE, DatasetError), np.load(path, allow_pickle=False) as archive:
        matches = [re.fullmatch(pattern, name) for name in archive.files]
    return {int(match[1]): match[0] for match in matches if match}


def check_size(path: Path, mask: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """The mask. Raises DatasetError where it is not (height, width)."""
    if mask.shape != size:
        found, expected = (" x ".join(map(str, reversed(shape))) for shape in (mask.shape, size))
        raise DatasetError(f"{path}: a mask of {found}, expected {expected}; is it another part?")
    return mask


def interval_labels(path: Path, intervals: Sequence[Sequence[Interval]], lengths: Sequence[int]) -> LabelSet:
    """The intervals of a file as labels of clips that have so many frames.

    Raises DatasetError for more clips, or frames, than there are.
    """
    if len(intervals) > len(lengths):
        raise DatasetError(
            f"{path} has intervals for {len(intervals)} clips, expected {len(lengths)}; is it another part?"
        )
    clips = {}
    for clip, (listed, length) in enumerate(zip(intervals, lengths, strict=False), 1):
        for first, last in listed:
            if not 1 <= first <= last <= length:
                raise DatasetError(
                    f"{path}: clip {clip} is abnormal from {first} to {last}, but has frames 1 to {length}"
                )
        clips[clip] = IntervalLabels(length, [(first - 1, last) for first, last in listed])
    return LabelSet(f"intervals of {path.name}", clips)


def read_matlab(path: Path, read: Callable[[Path], T]) -> T:
    """What `read` takes from a MATLAB file by SciPy, in a process of its own: damaged files crash SciPy.

    Raises DatasetError where it is no such file, or newer than v5.
    """
    with reading(path, "MATLAB v5 file", DatasetError):
        return read_in_subprocess(read, path)


def read_matlab_intervals(path: Path) -> list[list[Interval]]:
    """The intervals of `ped2.mat` and the like: `gt`, a cell for each clip, with a row of first and one of last frames.

    Raises DatasetError where the file has another form.
    """
    return read_matlab(path, _cells)


def _cells(path: Path) -> list[list[Interval]]:
    from scipy.io import loadmat

    cells = loadmat(str(path), variable_names=["gt"]).get("gt")
    if cells is None or cells.dtype != object:
        raise DatasetError(f"{path} has no cell array gt; expected one (2, n) array of first and last frames a clip")
    found = []
    for cell in cells.ravel():
        rows = np.asarray(cell).astype(np.int64)
        if rows.size and rows.shape[0] != 2:
            raise DatasetError(f"{path}: a clip has an array {rows.shape}, expected (2, n): first and last frames")
        found.append([(int(first), int(last)) for first, last in rows.reshape(2, -1).T])
    return found
