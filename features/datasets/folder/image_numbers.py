"""Frame numbers in labels are positions, but the only numbers that a user sees are those in the images' names."""

import re
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path

import numpy as np

from features.datasets.annotations.folder_labels import INTERVALS_FILE
from features.datasets.discovery.videos import LABELS_FOLDER
from features.errors import DatasetError
from features.video.image_folders.frame_names import NUMBER
from features.video.source import list_frames

# The digits of `08-53-10`, `12.04` or `400ms` count no frames.
_TIME = re.compile(r"(?<!\d)\d\d(?:[-_.:hm]\d\d){2,}(?!\d)|(?<![a-z\d])\d+\.\d+|\d+(?:ms|s)(?![a-z])", re.IGNORECASE)


def reject_ambiguous_ranges(video: Path, ranges: Sequence[tuple[str, int, int]]) -> None:
    """Raise DatasetError if a range of positions also fits the numbers in a folder's names, but means other images.

    Each range is (where, start, stop), half-open. Raises SourceError if the folder cannot be listed.
    """
    if not ranges or not video.is_dir():
        return
    images = list_frames(video).numbered()
    names = [*images.values()]
    counter = _read_counter(names)
    if len(counter) < 2 or counter[0] > max(stop for *_, stop in ranges) + counter[1] - counter[0]:
        return

    positions = np.array([*images])
    numbers = np.array(counter)
    step = np.diff(numbers).min()
    if numbers[0] == step == 1:  # as FFmpeg numbers them
        numbers -= 1

    for where, start, stop in ranges:
        by_name = _first_and_last(numbers, start, stop)
        by_position = _first_and_last(positions, start, stop)
        fits_names = numbers[0] - step < start and stop - 1 <= numbers[-1] + step
        if fits_names and by_name != by_position:
            named, counted = (" to ".join(names[image] for image in each) for each in (by_name, by_position))
            advice = _advice(numbers, positions, by_name)
            raise DatasetError(
                f"{where} may mean the images {named} by their names, or {counted} by their positions; list all "
                f"videos in {LABELS_FOLDER}/{INTERVALS_FILE} instead of a table, and {advice}"
            )


def _read_counter(names: Sequence[str]) -> list[int]:
    """Return the first number in the names that increases from each image to the next; empty if there is none."""
    numbers = (map(int, NUMBER.findall(_TIME.sub(" ", name.rpartition(".")[0]))) for name in names)
    columns = zip(*numbers, strict=False)
    return next(([*column] for column in columns if all(one < other for one, other in pairwise(column))), [])


def _first_and_last(numbers: np.ndarray, start: int, stop: int) -> list[int]:
    """Return the indices of the first and last of these increasing numbers in a range, or else of the next one."""
    first, after = np.searchsorted(numbers, [start, stop]).tolist()
    return [min(index, len(numbers) - 1) for index in (first, max(first, after - 1))]


def _advice(numbers: np.ndarray, positions: np.ndarray, by_name: Sequence[int]) -> str:
    """Return what states either reading in a file of intervals."""
    if (numbers - positions == numbers[0]).all():
        return f'give this video "first_frame": {numbers[0]} for the names, or 0 for the positions'
    return f'give positions there, with "first_frame": 0; those of the named images are {positions[by_name].tolist()}'
