"""A number for each frame, a score or a label, from a table of one video or of many."""

import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.annotations.frame_columns import (
    frame_column,
    refuse_rest,
    value_column,
    video_column,
    with_frames,
)
from features.datasets.annotations.interval_tables import interval_values
from features.datasets.annotations.video_lists import MOST_FRAMES
from features.errors import DatasetError
from features.utils.tables import SCORE, Column, Sheet, normalize_spaces

ByVideo = dict[str, np.ndarray]

# In place of its number, the name of a frame's image.
IMAGE = re.compile(r"(?:.*[/\\])?[^-/\\\d]*(\d+)(?:\.[A-Za-z]+)?")
NUMBER = re.compile(r"[-+]?[\d.]+(e[-+]?\d+)?|nan", re.IGNORECASE)
WHOLE = re.compile(r"[-+]?\d+")


class Numbered(ByVideo):
    """Values of videos at the places that a table gives them by numbers of frames. These may count from 0 or from 1."""


def frame_values(sheet: Sheet, kind: Column, chosen: str = "", alone: bool = False) -> np.ndarray | ByVideo:
    """float64 (frames,) of each video; NaN for a frame without a row.

    If no column names videos, the name is "". Without frames, too, it is one row, maybe of several videos.

    kind    SCORE or LABEL: which column is read
    chosen  its name, if several could be meant
    alone   whether the table is of one video, whatever other columns say

    The column `frame` places the rows; it counts from 0. Or the columns `start` and `end` give each row an
    interval of frames. Without either, the rows are in order.

    Raises DatasetError for a table that can be read in two ways, and for a frame with two rows.
    """
    if not sheet.rows:
        raise DatasetError(f"{sheet.path} is empty; expected one {kind.name} for each frame")
    if not sheet.head:
        return _one_row(sheet, kind)
    sheet = with_frames(sheet)
    names = video_column(sheet)
    videos = _rows_of(sheet, names)
    if names is not None and "" in videos:
        raise DatasetError(f"{sheet.where(0)} names no video")
    if (expanded := interval_values(sheet, videos, kind, chosen)) is not None:
        return Numbered(expanded)
    column = value_column(sheet, kind, chosen)
    values, each = sheet.numbers(column), list(videos.values())
    frame = frame_column(sheet, each)
    refuse_rest(sheet, column, names, frame, each, alone)
    if frame is None:
        return values if names is None else {video: values[rows] for video, rows in videos.items()}
    numbers = _of_each(_frames(sheet, frame), each)
    if kind is SCORE:
        numbers = _of_clips(numbers, each)
    elif all(numbers[rows].min() == 1 for rows in each):
        numbers = numbers - 1  # every frame has a label, so they count from 1
    return Numbered((video, _placed(sheet.path, video, numbers[rows], values[rows])) for video, rows in videos.items())


def _rows_of(sheet: Sheet, names: int | None) -> dict[str, np.ndarray]:
    """The rows of each video, by its name. Spreadsheets leave a name out where it is that of the row above."""
    found, last = defaultdict[str, list[int]](list), ""
    for row, name in enumerate(sheet.texts(names) if names is not None else [""] * len(sheet.rows)):
        last = name or last
        found[last].append(row)
    spellings: dict[str, str] = {}
    for name in list(found):
        if (first := spellings.setdefault(normalize_spaces(name), name)) != name:
            found[first] += found.pop(name)
    return {name: np.sort(rows) for name, rows in found.items()}


def _frames(sheet: Sheet, column: int) -> np.ndarray:
    """The numbers of the frames, also from the names of their images."""
    try:
        return sheet.whole(column)
    except DatasetError:
        names = [IMAGE.fullmatch(cell) for cell in sheet.texts(column)]
        if not all(names):
            raise
        return np.array([int(name[1]) for name in names if name], np.int64)


def _of_each(numbers: np.ndarray, videos: Sequence[np.ndarray]) -> np.ndarray:
    """The numbers of frames in their own video, if a table counts them through all videos."""
    first = int(numbers.min(initial=1))
    if len(videos) < 2 or first < 0 or not np.array_equal(np.sort(numbers), np.arange(len(numbers)) + first):
        return numbers
    found = numbers.copy()
    for rows in videos:
        found[rows] -= numbers[rows].min()
    return found


def _of_clips(numbers: np.ndarray, videos: Sequence[np.ndarray]) -> np.ndarray:
    """The numbers of clips if that is what the rows are: then frames have steps of 16. Other numbers stay."""
    first = int(numbers.min())
    steps = np.concatenate([np.diff(np.sort(numbers[rows])) for rows in videos])
    whole = first <= CLIP_FRAMES and all(numbers[rows].min() == first for rows in videos)
    return (numbers - first) // CLIP_FRAMES if whole and len(steps) and (steps == CLIP_FRAMES).all() else numbers


def _placed(path: Path, video: str, numbers: np.ndarray, values: np.ndarray) -> np.ndarray:
    """The values at the places that their frames have."""
    where = f"{path}: frame {{}} of {video}" if video else f"{path}: frame {{}}"
    for wrong, why in (
        (numbers < 0, "is below 0; frames count from 0"),
        (numbers >= MOST_FRAMES, "is beyond any video; give the number of the frame, not its time"),
    ):
        if wrong.any():
            raise DatasetError(f"{where.format(numbers[wrong][0])} {why}")
    counts = np.bincount(numbers)
    if counts.max(initial=0) > 1:
        advice = "keep one" if video else "name the videos in a column 'video'"
        raise DatasetError(f"{where.format(int(counts.argmax()))} is there twice; {advice}")
    found = np.full(len(counts), np.nan)
    found[numbers] = values
    return found


def _one_row(sheet: Sheet, kind: Column) -> np.ndarray:
    """One row of numbers, from a text without names of columns: a number in a line, or all in one line.

    Beside them the lines may be numbered.
    """
    rows = [" ".join(row).split() for row in sheet.rows]
    written = [row[0] for row in rows if row]
    numbered = written[:1] == ["0"] and written[1:] and not any(map(WHOLE.fullmatch, written[1:]))
    if numbered or not sheet.rows[0][0]:
        rows = rows[1:]  # pandas: a head without names, or with the number of the column
    lines = sheet.lines[len(sheet.lines) - len(rows) :]
    widths = {len(row) for row in rows}
    spaced = all(len(row) == 1 for row in sheet.rows)
    if widths == {2} and _in_order([row[0] for row in rows]):
        rows = [row[1:] for row in rows]
    elif kind is SCORE and sheet.separator == "," and _are_decimal(rows):
        rows = [[".".join(row)] for row in rows]
    elif len(rows) > 1 and widths != {1} and not (spaced and widths != {2} and all(map(NUMBER.fullmatch, rows[0]))):
        said = (sheet.separator or " ").join(sheet.rows[0])[:80]
        raise DatasetError(
            f"{sheet.where(0)}: found {said!r}; expected the names of columns, such as video, frame, {kind.name}, or "
            "one number in each line, with a decimal point"
        )
    cells = [([cell], line) for row, line in zip(rows, lines, strict=True) for cell in row]
    return replace(sheet, rows=[cell for cell, _ in cells], lines=[line for _, line in cells]).numbers(0)


def _are_decimal(rows: Sequence[Sequence[str]]) -> bool:
    """Whether commas in lines are decimal: `0,05` or a line without a comma shows it. `0,1` may be two columns."""
    pairs = [row[1] for row in rows if len(row) == 2]
    return max(map(len, rows), default=0) == 2 and (
        len(pairs) < len(rows) or any(re.match(r"0\d", part) for part in pairs)
    )


def _in_order(cells: Sequence[str]) -> bool:
    """Whether the cells are the numbers of lines, from 0 or from 1."""
    try:
        return [float(cell) - float(cells[0]) for cell in cells] == [*range(len(cells))] and float(cells[0]) in (0, 1)
    except ValueError:
        return False
