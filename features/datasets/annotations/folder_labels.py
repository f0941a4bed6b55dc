"""The labels of people's own videos: a file for each, or the abnormal intervals of many."""

import math
import re
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.annotations.frame_tables import frame_values
from features.datasets.annotations.labels import FrameLabels, IntervalLabels, PixelMaskFile, open_mask
from features.datasets.annotations.video_lists import frame_count
from features.datasets.discovery.videos import composed
from features.errors import DatasetError
from features.utils.safe_read import reading
from features.utils.tables import FRAME, LABEL, SCORE, TABLES, WORKBOOKS, read_sheet
from features.utils.text_files import read_json

READABLE = (".npy", *TABLES, *WORKBOOKS)
# Any file of these types holds labels. One of another type may be the user's own list.
LABEL_SUFFIXES = (".npy", ".txt", ".csv")
INTERVALS = "intervals.json"
# Frames a second. Intervals with a decimal point that end so early may be in seconds.
SLOWEST = 5
IN_SECONDS = 'add "unit": "seconds" and "fps" to the file'
UNITS = {"frames": False, "frame": False, "seconds": True, "second": True, "sec": True, "s": True}
EXPECTED = (
    '{"first_frame": 0 or 1, "last_included": true or false, "videos": {ID: {"frames": N, "abnormal": [[A, B]]}}}'
)


@dataclass(frozen=True)
class LabelFile(FrameLabels):
    """A label for each frame, 1, 0 or -1: an npy array (frames,), or a table."""

    path: Path

    def read(self) -> np.ndarray:
        """int8 (frames,). Raises DatasetError for other values, and for a frame without a label."""
        return self._values

    @cached_property
    def _values(self) -> np.ndarray:
        values = without_white(_numbers_in(self.path))
        wrong = np.flatnonzero(~np.isin(values, (1, 0, -1)))
        if wrong.size:
            said = "missing" if np.isnan(values[wrong[0]]) else f"{values[wrong[0]]:g}"
            raise DatasetError(
                f"{self.path}: the label of frame {wrong[0]} is {said}; expected 1 abnormal, 0 normal, -1 unknown"
            )
        return values.astype(np.int8)


def _numbers_in(path: Path) -> np.ndarray:
    """(frames,) from an array, which may be a column, or from a table of one video."""
    if path.suffix.lower() == ".npy":
        found = open_mask(path, 1, 2)
        return np.asarray(found[:, 0] if found.shape[1:] == (1,) else open_mask(path, 1))
    table = frame_values(read_sheet(path, FRAME | LABEL | SCORE), LABEL, alone=True)
    if isinstance(table, dict) and len(table) != 1:
        raise DatasetError(f"{path} has labels of {len(table)} videos; write a file for each")
    return next(iter(table.values())) if isinstance(table, dict) else table


def without_white(values: np.ndarray) -> np.ndarray:
    """Labels in which 255 is abnormal, as white is in masks, with 1 in its place; others as they are."""
    return (values > 0).astype(values.dtype) if np.isin(values, (0, 255)).all() else values


def label_files(place: Path, videos: Container[str] = (), suffixes: Sequence[str] = LABEL_SUFFIXES) -> dict[str, Path]:
    """Video id -> file of its labels. Raises DatasetError where a video has two.

    Of `videos` without such a file, anything that has their name counts: it is not passed over in silence.
    """
    found, others = dict[str, Path](), dict[str, Path]()
    for path in sorted(place.rglob("*")):
        if path.name.startswith((".", "~$")):  # hidden, or Excel's lock
            continue
        name = composed(path.relative_to(place).with_suffix("").as_posix())
        suffix = path.suffix.lower()
        if suffix not in suffixes and not (suffix in READABLE and name in videos):
            others[name] = path
        elif found.setdefault(name, path) != path:
            raise DatasetError(f"{path} and {found[name].name} are labels of the same video; remove one")
    return {name: path for name, path in others.items() if name in videos} | found


def open_labels(path: Path, memory: Path) -> FrameLabels:
    """The labels in a file of one video; those of masks are remembered in the folder `memory`.

    Raises DatasetError if it cannot be read.
    """
    if path.suffix.lower() not in READABLE:
        raise DatasetError(f"{path}: labels are read from .npy, .csv and .txt; save them so")
    if path.suffix.lower() == ".npy" and open_mask(path, 1, 2, 3).ndim == 3:
        return PixelMaskFile(memory, path)
    found = LabelFile(path)
    found.read()
    return found


def read_intervals(path: Path) -> dict[str, IntervalLabels]:
    """Video id -> labels, from a JSON file of intervals, in any letter case; none where it is not there.

    Raises DatasetError for any number that is none of a frame, and for intervals beyond the video.
    """
    if not path.is_file():
        others = [other for other in path.parent.glob("*.*") if other.name.lower() == path.name and other.is_file()]
        return read_intervals(others[0]) if others else {}
    with reading(path, "JSON file of intervals", DatasetError, f"expected {EXPECTED}"):
        content = read_json(path)
        _whole_frame(content["first_frame"], f"{path}: first_frame")
        _truth(content["last_included"], f"{path}: last_included")
        found = {}
        for name, entry in content["videos"].items():
            where = f"{path}: {name}"
            frames, runs = frame_count(_as_number(entry["frames"]), where), []
            for first, last in entry["abnormal"]:
                runs.append(_run(first, last, {**content, **entry, "frames": frames}, where))
                if not 0 <= runs[-1][0] < runs[-1][1] <= frames:
                    raise DatasetError(
                        f"{where}: [{first}, {last}] lies outside its {frames} frames; check how it counts"
                    )
            found[composed(name)] = IntervalLabels(frames, runs)
        return found


def _as_number(value: Any) -> Any:
    """A number that was typed in quotes, as a number; any other value unchanged."""
    return float(value) if isinstance(value, str) and re.fullmatch(r"\s*[0-9]{1,18}(\.0*)?\s*", value) else value


def _run(first: Any, last: Any, said: Mapping[str, Any], where: str) -> tuple[int, int]:
    """An interval as (first, one after the last) frame, from 0; `said` is all that the file says of the video."""
    frames, included = said["frames"], _truth(said["last_included"], where)
    if rate := _frame_rate(said, where):
        # The frame that is shown at this time. An interval may end with the video, after its last frame.
        begin, end = (math.floor(float(time) * rate + 1e-6) for time in (first, last))
        return begin, frames if end == frames else end + included
    begin, end = (_whole_frame(frame, where) for frame in (first, last))
    if isinstance(last, float) and last * SLOWEST <= frames:
        raise DatasetError(f"{where}: [{first}, {last}] may be frames or seconds; write whole numbers, or {IN_SECONDS}")
    begin, end = begin - int(said["first_frame"]), end - int(said["first_frame"])
    return begin, end + included


def _whole_frame(said: Any, where: str) -> int:
    """The number of a frame. Raises DatasetError for a part of one: that is a time."""
    number = float(said)
    if not number.is_integer():
        raise DatasetError(f"{where}: {said} is no number of a frame; if it is a time, {IN_SECONDS}")
    return int(number)


def _frame_rate(said: Mapping[str, Any], where: str) -> float | None:
    """Frames per second if intervals are in seconds, else None. Raises DatasetError if it is needed and missing."""
    unit = next((str(value).lower() for key, value in said.items() if "unit" in key.lower()), "frames")
    if unit not in UNITS:
        raise DatasetError(f'{where}: "unit" is {unit!r}; expected "frames" or "seconds"')
    rate = float(said.get("fps") or 0)
    if UNITS[unit] and not 0 < rate < math.inf:
        raise DatasetError(f'{where}: intervals in seconds need the frames per second; add "fps": 25 to the file')
    return rate if UNITS[unit] else None


def _truth(said: Any, where: str) -> bool:
    """True or false, also as text or number. Raises DatasetError for anything else."""
    known = {"true": True, "1": True, "false": False, "0": False}
    if str(said).lower() not in known:
        raise DatasetError(f"{where} is {said!r}; expected true or false")
    return known[str(said).lower()]
