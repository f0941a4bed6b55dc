"""Readers for the video lists of reference implementations: one name, path or table row per line, or JSON."""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import DatasetError
from features.utils.readers import text_files
from features.utils.readers.safe_read import reading
from features.utils.readers.tables import FRAMES, VIDEO, read_sheet

# A year at 3 frames per second. A larger count is a mistake, and its labels would exhaust memory.
MAX_FRAMES = 100_000_000
# The longest file name on any system. Searching longer text with a regex could be extremely slow.
MAX_NAME_LENGTH = 255
# The first line of VadCLIP's lists (nwpu-zxr/VadCLIP @f643c91, list/*.csv).
VADCLIP_HEADER = "path,label"
# A line of UCF-Crime's annotation. MIST appends the frame count; UR-DMU puts it before the class.
ANNOTATION_LINE = re.compile(r"(?P<name>.+?) (?:(?P<before>\d+) )?[A-Za-z]\w*(?: -?\d+){4}(?: (?P<after>\d+))?")
NUMBER = re.compile(r"-?\d+")
# A number that precedes the frame count is a class index if it is below this limit.
MAX_CLASSES = 20
# Some lists have a line for each crop of a video: `<video>__0.npy`, `<video>__1.npy`, ...
CROP_SUFFIX = re.compile(r"__\d(?=(\.\w+)?$)")


@dataclass(frozen=True)
class ListedVideo:
    """One entry of a video list: the video's name and, if listed, its frame count.

    `line` is its text in a list without a header. Only the videos' names can show that more of it is the name.
    """

    name: str
    frames: int | None = None
    line: str = field(default="", compare=False)


def first_file(folders: Iterable[Path], names: Sequence[str]) -> Path | None:
    """Return the first of `names` that exists in any of the folders, or None."""
    candidates = list(folders)
    return next((folder / name for name in names for folder in candidates if (folder / name).is_file()), None)


def read_names(path: Path, name: str) -> list[str]:
    """Read the unique video names of a text file, in order. Per-crop lists repeat each name.

    `name` is a regular expression that is searched for in the last path component of each line.

    Raises DatasetError for a line without a match.
    """
    return list(dict.fromkeys(video for video, _ in read_rows(path, name)))


def read_video_list(path: Path, expected: str = "list of videos") -> list[ListedVideo]:
    """Read a video list in any supported layout, in order, with frame counts where it has them.

    The crops of a video count once. The list may be a table with a header, lines with a name or path and an optional
    class and frame count, or the annotation file of UCF-Crime or XD-Violence.
    """
    sheet = read_sheet(path, VIDEO, expected=expected)
    names = sheet.column(VIDEO) or 0
    column = sheet.column(FRAMES)
    keys = [names] if column is None else [names, column]
    rows = sheet.filled_rows(keys) if sheet.head else range(len(sheet.rows))
    sheet.without_stray_errors(rows, keys).reject_errors(keys)
    if not sheet.head:
        entries = [row for row in sheet.rows if not row[0].startswith("# ")]
        return _listed_videos(path, _parse_headerless(entries), [" ".join(row) for row in entries])

    counts = np.full(len(sheet.rows), np.nan) if column is None else sheet.numbers(column)
    if unnamed := [row for row in rows if not sheet.rows[row][names]]:
        raise DatasetError(f"{path} line {sheet.lines[unnamed[0]]} names no video; add its name, or remove the line")
    pairs = [(sheet.rows[row][names], float(counts[row])) for row in rows]
    return _listed_videos(path, pairs, [""] * len(pairs))


def _listed_videos(path: Path, pairs: Sequence[tuple[str, float]], lines: Sequence[str]) -> list[ListedVideo]:
    """Convert each line's (name, frame count or NaN) to an entry. Of a video's crops, only the first is kept."""
    videos = list[ListedVideo]()
    crops = set[str]()
    for (name, count), line in zip(pairs, lines, strict=True):
        video = CROP_SUFFIX.sub("", name)
        if video == name or video not in crops:
            frames = None if math.isnan(count) or count < 1 else check_frame_count(count, f"{path}: {video}")
            videos.append(ListedVideo(video, frames, line))
        if video != name:
            crops.add(video)
    return videos


def _parse_headerless(rows: Sequence[Sequence[str]]) -> list[tuple[str, float]]:
    """Parse the lines of a list without a header into (video, frame count or NaN)."""
    lines = [" ".join(" ".join(row).split()) for row in rows]
    annotated = [match for line in lines if (match := _match_annotation(line))]
    if len(annotated) == len(lines):
        return [(match["name"], float(match["before"] or match["after"] or "nan")) for match in annotated]

    cells = [row if len(row) > 1 else _split_trailing_numbers(row[0]) for row in rows]
    names = [row[0] for row in cells]
    if _are_whole_names(lines, names):
        return [(line, math.nan) for line in lines]

    counts = _frame_counts([row[1:] for row in cells])
    return list(zip(names, counts, strict=True))


def _match_annotation(line: str) -> re.Match[str] | None:
    """Match a line such as `a.mp4 Abuse 100 250 -1 -1`."""
    return ANNOTATION_LINE.fullmatch(line) if len(line) <= MAX_NAME_LENGTH else None


def _are_whole_names(lines: Sequence[str], names: Sequence[str]) -> bool:
    """Return whether only what follows the `names` tells the lines apart, as in `clip 1` and `clip 2`."""
    names_repeat = len(set(names)) < len(names)
    lines_differ = len(set(lines)) == len(lines)
    return names_repeat and lines_differ


def _frame_counts(rows: Sequence[Sequence[str]]) -> list[float]:
    """Return the frame count of each line, or NaN, given the cells after its name."""
    numbers = [[int(cell) for cell in cells if NUMBER.fullmatch(cell)] for cells in rows]
    if all(map(_is_count_and_label, numbers)):
        return [float(count) for count, _ in numbers]
    if any(map(_are_anomaly_bounds, numbers)) or all(map(_is_at_most_a_label, numbers)):
        return [math.nan] * len(rows)
    return [_final_count(cells) for cells in rows]


def _is_count_and_label(numbers: list[int]) -> bool:
    """Return whether these are the numbers of a line such as `a.mp4 1500 1`."""
    return len(numbers) == 2 and numbers[0] >= MAX_CLASSES and numbers[1] in (0, 1)


def _are_anomaly_bounds(numbers: list[int]) -> bool:
    """Return whether these are the numbers of a line such as `a.mp4 100 250` or `a.mp4 5 90 100 250`."""
    return len(numbers) > 2 or (len(numbers) == 2 and numbers[0] >= MAX_CLASSES)


def _is_at_most_a_label(numbers: list[int]) -> bool:
    """Return whether these are the numbers of a line such as `a.mp4` or `a.mp4 1`."""
    return numbers in ([], [0], [1])


def _final_count(cells: Sequence[str]) -> float:
    """Return the frame count of a line such as `a.mp4 1500` or, with a class, `a.mp4 3 1500`; NaN if it has none."""
    return float(cells[-1]) if cells and NUMBER.fullmatch(cells[-1]) else math.nan


def _split_trailing_numbers(line: str) -> list[str]:
    """Split a line into a name, which may contain spaces, and its trailing integers."""
    words = line.split()
    after = next((at for at, word in enumerate(reversed(words[1:])) if not NUMBER.fullmatch(word)), len(words) - 1)
    return line.rsplit(None, after)


def read_lines(path: Path) -> list[str]:
    """Read the lines of a text file. Raises DatasetError if it is not Unicode text."""
    with reading(path, "text file", DatasetError, "save it as UTF-8"):
        return text_files.read_text(path).splitlines()


def read_rows(path: Path, name: str) -> list[tuple[str, list[str]]]:
    """Read (video, remaining cells) from each line. Cells are separated by whitespace, `,`, `;` or `|`.

    A header line, such as VadCLIP's `path,label`, is skipped.

    Raises DatasetError for a line without a video name.
    """
    rows = []
    for number, line in enumerate(read_lines(path), 1):
        first, *cells = re.split(r"\s*[,;|\s]\s*", line.replace('"', "").strip(" \t,;|"))
        last = re.split(r"[/\\]", first)[-1]
        match = re.search(name, last) if len(last) <= MAX_NAME_LENGTH else None
        if match:
            rows.append((match[0], cells))
        elif first and (rows or not VIDEO.fits(first)):
            raise DatasetError(f"{path} line {number}: expected the name of a video, found {first!r}")
    return rows


def parse_integers(cells: Sequence[str], where: str) -> list[int]:
    """Parse integers up to `MAX_FRAMES`; `12.0` is accepted. Raises DatasetError for anything else."""
    try:
        numbers = [float(cell) for cell in cells]
        if all(number.is_integer() and abs(number) <= MAX_FRAMES for number in numbers):
            return [int(number) for number in numbers]
    except ValueError:
        pass
    raise DatasetError(f"{where}: expected whole numbers, found {' '.join(cells)!r}")


def check_frame_count(said: Any, where: str) -> int:
    """Validate a frame count from a file before a label array of that size is allocated.

    Raises DatasetError unless it is an integer from 1 to `MAX_FRAMES`.
    """
    if type(said) in (int, float) and 1 <= said <= MAX_FRAMES and said == int(said):
        return int(said)
    raise DatasetError(f"{where} is listed with {said!r} frames; expected a whole number from 1 to {MAX_FRAMES:,}")


def read_json(path: Path) -> Any:
    """Read a JSON file. Raises DatasetError if it is invalid."""
    with reading(path, "JSON", DatasetError):
        return text_files.read_json(path)
