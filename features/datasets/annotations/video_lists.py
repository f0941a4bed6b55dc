"""Lists of videos as trainers publish them: a name, a path or a table row in a line; or JSON."""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import DatasetError
from features.utils import text_files as documents
from features.utils.safe_read import error_text, reading
from features.utils.tables import FRAMES, VIDEO, read_sheet

# A year at 3 frames a second. A larger number is a mistake, and its labels would fill the memory.
MOST_FRAMES = 100_000_000
# Characters of a file's name, on any system; looking for a name in a longer text may take for ever.
LONGEST_NAME = 255
# The first line of VadCLIP's lists (nwpu-zxr/VadCLIP @f643c91, list/*.csv).
HEAD = "path,label"
# A line of UCF-Crime's annotation: MIST has the number of frames at its end, UR-DMU before the class.
ANNOTATED = re.compile(r"(?P<name>.+?) (?:(?P<before>\d+) )?[A-Za-z]\w*(?: -?\d+){4}(?: (?P<after>\d+))?")
NUMBER = re.compile(r"-?\d+")
# A number before that of the frames is a class if it is below this.
CLASSES = 20
# Some lists have a line for each crop of a video: `<video>__0.npy`, `<video>__1.npy`, ...
CROP = re.compile(r"__\d(?=(\.\w+)?$)")


@dataclass(frozen=True)
class ListedVideo:
    """A line of a list: the name of a video, and its number of frames, if the list has it."""

    name: str
    frames: int | None = None


def first_file(folders: Iterable[Path], names: Sequence[str]) -> Path | None:
    """The first of some file names that lies in any of the folders."""
    places = list(folders)
    return next((folder / name for name in names for folder in places if (folder / name).is_file()), None)


def read_names(path: Path, name: str) -> list[str]:
    """The videos that a text file names, each once, in its order; lists with a line for each crop name a video often.

    `name` is a regular expression that is looked for in a line's last part of a path.

    Raises DatasetError naming a line without such a name.
    """
    return list(dict.fromkeys(video for video, _ in read_rows(path, name)))


def read_listed(path: Path, expected: str = "list of videos") -> list[ListedVideo]:
    """The videos of any list, in its order, with their numbers of frames where it has them.

    Crops of a video count once. The list is a table with the names of its columns; or its lines have a name or a path,
    perhaps a class, perhaps the number of frames; or it is the annotation of UCF-Crime or XD-Violence.
    """
    sheet = read_sheet(path, VIDEO, expected=expected)
    if sheet.head:
        column = sheet.column(FRAMES)
        counts = np.full(len(sheet.rows), np.nan) if column is None else sheet.numbers(column)
        pairs = list(zip(sheet.texts(sheet.column(VIDEO) or 0), counts.tolist(), strict=True))
    else:
        pairs = _without_head([row for row in sheet.rows if not row[0].startswith("# ")])
    found, crops = list[ListedVideo](), set[str]()
    for name, count in pairs:
        video = CROP.sub("", name)
        if video == name or video not in crops:
            known = None if math.isnan(count) or count < 1 else frame_count(int(count), f"{path}: {video}")
            found.append(ListedVideo(video, known))
        if video != name:
            crops.add(video)
    return found


def _without_head(rows: Sequence[Sequence[str]]) -> list[tuple[str, float]]:
    """(video, frames or NaN) of each line of a list."""
    lines = [" ".join(" ".join(row).split()) for row in rows]
    annotated = [match for line in lines if len(line) <= LONGEST_NAME and (match := ANNOTATED.fullmatch(line))]
    if len(annotated) == len(lines):
        return [(match["name"], float(match["before"] or match["after"] or "nan")) for match in annotated]
    cells = [row if len(row) > 1 else _numbered(row[0]) for row in rows]
    if len({name for name, *_ in cells}) < len(cells) == len(set(lines)) and all(len(row) == 1 for row in rows):
        return [(line, math.nan) for line in lines]  # names such as `clip 1`
    numbers = [[int(cell) for cell in rest if NUMBER.fullmatch(cell)] for _, *rest in cells]
    if all(len(each) == 2 and each[0] >= CLASSES and each[1] in (0, 1) for each in numbers):
        return [(name, float(each[0])) for (name, *_), each in zip(cells, numbers, strict=True)]  # frames, label
    # Several numbers are the borders of anomalies, or a class and the frames. A mere 0 or 1 is a label.
    borders = any(len(each) > 2 or (len(each) == 2 and each[0] >= CLASSES) for each in numbers)
    if borders or all(each in ([], [0], [1]) for each in numbers):
        return [(name, math.nan) for name, *_ in cells]
    return [(name, float(rest[-1]) if rest and NUMBER.fullmatch(rest[-1]) else math.nan) for name, *rest in cells]


def _numbered(line: str) -> list[str]:
    """The name in a line, which may have spaces, and the whole numbers after it."""
    words = line.split()
    after = next((at for at, word in enumerate(reversed(words[1:])) if not NUMBER.fullmatch(word)), len(words) - 1)
    return line.rsplit(None, after)


def read_lines(path: Path) -> list[str]:
    """The lines of a text file in any usual encoding. Raises DatasetError if it is no text."""
    with reading(path, "text", DatasetError):
        try:
            return documents.read_text(path).splitlines()
        except ValueError as error:
            raise DatasetError(f"{path} is no UTF-8 text ({error_text(error)}); save it as UTF-8") from None


def read_rows(path: Path, name: str) -> list[tuple[str, list[str]]]:
    """(video, its other cells) of each line of a text file; cells end at white space and the separators of tables.

    A first line with the names of columns is left out, such as that of VadCLIP's lists, `path,label`.

    Raises DatasetError naming a line without a video's name.
    """
    found = []
    for number, line in enumerate(read_lines(path), 1):
        first, *cells = re.split(r"\s*[,;|\s]\s*", line.replace('"', "").strip(" \t,;|"))
        last = re.split(r"[/\\]", first)[-1]
        match = re.search(name, last) if len(last) <= LONGEST_NAME else None
        if match:
            found.append((match[0], cells))
        elif first and (found or not VIDEO.fits(first)):
            raise DatasetError(f"{path} line {number}: expected the name of a video, found {first!r}")
    return found


def whole_numbers(cells: Sequence[str], where: str) -> list[int]:
    """The cells as whole numbers, of frames or smaller ones; `12.0` is 12. Raises DatasetError for anything else."""
    try:
        numbers = [float(cell) for cell in cells]
        if all(number.is_integer() and abs(number) <= MOST_FRAMES for number in numbers):
            return [int(number) for number in numbers]
    except ValueError:
        pass
    raise DatasetError(f"{where}: expected whole numbers, found {' '.join(cells)!r}")


def frame_count(said: Any, where: str) -> int:
    """The number of frames that a file gives for a video, checked before an array of so many labels is made.

    Raises DatasetError for anything but a whole number from 1 to `MOST_FRAMES`.
    """
    if type(said) in (int, float) and 1 <= said <= MOST_FRAMES and said == int(said):
        return int(said)
    raise DatasetError(f"{where} is said to have {said!r} frames; expected a whole number from 1 to {MOST_FRAMES:,}")


def read_json(path: Path) -> Any:
    """The content of a JSON file. Raises DatasetError where it is none."""
    with reading(path, "JSON", DatasetError):
        return documents.read_json(path)
