"""Tables as people, spreadsheets and other programs save them, read by the names of their columns.

    sheet = read_sheet(path, VIDEO, SPLIT)
    if sheet.head:  # a line with names of columns, which has a column of each kind that was asked for
        names, splits = sheet.texts(sheet.column(VIDEO)), sheet.texts(sheet.column(SPLIT))
    else:  # a list without such a line
        for number, row in enumerate(sheet.rows):
            print(sheet.where(number), row)

The separator may be a comma, a semicolon, a tab or `|`, or white space if there is a head. Titles may stand above the
head. Letter case, spaces around cells, empty rows and the Unicode form do not matter.
"""

import csv
import io
import math
import re
import unicodedata
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.errors import DatasetError
from features.utils.quoting import unescape_name
from features.utils.safe_read import reading
from features.utils.text_files import read_text
from features.utils.workbooks import read_workbook

SEPARATORS = ",;\t| "  # in the order in which they are tried
LOOKED_AT = 100  # rows in which the head and the separator are looked for
LONGEST_HEAD = 80  # characters of the name of a column
# Limits of a table. A row for each frame of a day at 30 fps, in three columns, has 8 million cells.
MAX_BYTES, MAX_CELLS, MAX_COLUMNS = 500_000_000, 50_000_000, 10_000
TOO_LARGE = "delete stray cells and unused columns, or use a file for each video"
TABLES = (".csv", ".txt", ".tsv", ".tab")
# Spreadsheets that hold more than text.
WORKBOOKS = (".xlsx", ".xlsm", ".xlsb", ".xls", ".ods")
# Words for numbers: for one that is not there, in R, pandas, databases, Excel in English and in German; and for labels.
WORDS = {
    **dict.fromkeys(("", "-", "na", "n/a", "#n/a", "<na>", "#nv", "nan", "null", "none"), math.nan),
    **{"true": 1.0, "false": 0.0, "wahr": 1.0, "falsch": 0.0, "abnormal": 1.0, "normal": 0.0},
}
# What Markdown and databases draw below a head.
DRAWN = re.compile(r":?-{3}[-+:]*")
# Names that are numbers are cells of a table, not of its head.
FIGURE = re.compile(r"[-+\d.,]*\d[-+\d.,]*")
THOUSANDS = re.compile(r"-?[1-9]\d{0,2}([.,]\d{3})+")


@dataclass(frozen=True)
class Column:
    """A kind of column. `name` is what we call it; `others` matches its other usual names, in small letters and digits.

    `VIDEO | FRAME` is a column of either kind.
    """

    name: str
    others: str

    def __or__(self, other: "Column") -> "Column":
        return Column(f"{self.name} or {other.name}", "|".join([self.name, self.others, other.name, other.others]))

    def fits(self, name: str) -> bool:
        """Whether a column of this name is of this kind."""
        plain = _plain(name) if len(name) <= LONGEST_HEAD else ""
        return plain == self.name or bool(re.fullmatch(self.others, plain))


VIDEO = Column(
    "video",
    "(video|vid|clip|movie|scene|seq|sequence|file)s?(id|idx|index|key|name|file|filename|path|title)?"
    "|id|name|key|path|filepath",
)
FRAME = Column(
    "frame",
    "(video|clip)?(frame|frm|image|img|bild)s?(i|id|ids|idx|index|indices|n|no|nr|num|number|nummer|pos|position)?",
)
# How many frames a video has.
FRAMES = Column(
    "frames",
    "(n|no|nr|num|number|total|count)(of)?(frame|image)s?|(frame|image)s?(n|no|nr|num|number|count|total)|length|len",
)
SCORE = Column("score", r"\w*scores?|\w*prob(s|ability|abilities)?|pred(s|icted|ictions?)?|ypred|yhat|outputs?|values?")
LABEL = Column(
    "label",
    "(gt|(frame|video|true|truth|target|anomaly|abnormal|groundtruth))?labels?"
    "|gt|groundtruth|truth|targets?|y|ytrue|(is)?(abnormal|anomaly|anomalous)",
)
SPLIT = Column("split", "splits|(sub)?sets?|part|partition|fold|phase|use|usage|traintest|trainortest")
KINDS = (VIDEO, FRAME, FRAMES, SCORE, LABEL, SPLIT)


@dataclass(frozen=True)
class Sheet:
    """A table of texts.

    head       the names of the columns as they are written; empty if no row has the columns that were asked for
    rows       the cells of each row that is not empty, without spaces around them; as many as the head has
    lines      the line of the file in which each row ends
    separator  what stands between cells; "" in a workbook
    """

    path: Path
    head: Sequence[str]
    rows: Sequence[Sequence[str]]
    lines: Sequence[int]
    separator: str = ""

    def where(self, row: int) -> str:
        """The file and the line of a row, for messages."""
        return f"{self.path} line {self.lines[row]}"

    def columns(self, kind: Column) -> list[int]:
        """The columns of a kind: the one that has its very name, else all with another usual name.

        A mere `id` numbers the rows if there is another one.
        """
        plain = [*enumerate(map(_plain, self.head))]
        exact = [place for place, name in plain if name == kind.name]
        others = [(place, name) for place, name in plain if kind.fits(name)]
        return exact or [place for place, name in others if name != "id"] or [place for place, _ in others]

    def column(self, kind: Column) -> int | None:
        """The column of a kind; None if there is none. Raises DatasetError if it could be several."""
        found = self.columns(kind)
        if len(found) > 1:
            both = " and ".join(repr(self.head[place]) for place in found[:2])
            raise DatasetError(f"{self.path}: {both} may both be the column {kind.name!r}; call one of them so")
        return found[0] if found else None

    def texts(self, column: int) -> list[str]:
        """The cells of a column."""
        return [row[column] for row in self.rows]

    def numbers(self, column: int) -> np.ndarray:
        """float64 (rows,): the numbers of a column, also with a decimal comma; NaN for an empty cell or `NA`.

        Raises DatasetError naming the line that holds no number, or one whose comma may divide thousands.
        """
        cells, found = self.texts(column), list[float]()
        text = "".join(cells)
        if self.separator == ";" or "," in text:
            cells = self._with_points(cells)
        with suppress(ValueError):
            if "_" not in text:  # most columns, in half the time
                return np.array([*map(float, cells)])
        try:
            for cell in cells:
                found.append(_number(cell))
        except ValueError:
            advice = "; write a row for each" if self.rows[len(found)][column].startswith("[") else ""
            raise self._refusal(len(found), column, f"number{advice}") from None
        return np.array(found, np.float64)

    def whole(self, column: int) -> np.ndarray:
        """int64 (rows,): the whole numbers of a column. Raises DatasetError naming the line that holds no such one."""
        found = self.numbers(column)
        wrong = np.flatnonzero(~((found == np.floor(found)) & (np.abs(found) < 2**53)))
        if wrong.size:
            raise self._refusal(wrong[0], column, "whole number")
        return found.astype(np.int64)

    def _refusal(self, row: int, column: int, expected: str) -> DatasetError:
        name = repr(self.head[column]) if self.head else f"column {column + 1}"
        return DatasetError(f"{self.where(row)}: {name} is {self.rows[row][column][:80]!r}, no {expected}")

    def _with_points(self, cells: list[str]) -> list[str]:
        """Numbers with a decimal point in place of a comma, if neither is for thousands.

        Excel puts semicolons between cells only where the comma is decimal. There, `4,476` is open beside `901`.
        """
        marked = [cell for cell in cells if "," in cell or "." in cell]
        if not all(map(FIGURE.match, marked)):
            return cells
        both = "," in "".join(marked) and "." in "".join(marked)
        whole = any(cell.isdecimal() and cell != "0" for cell in cells)
        if both or (marked and (self.separator != ";" or whole) and all(map(THOUSANDS.fullmatch, marked))):
            wrong = next((cell for cell in marked if "," in cell), marked[0])
            mark = "comma" if "," in wrong else "point"
            raise DatasetError(
                f"{self.where(cells.index(wrong))}: the {mark} in {wrong!r} may be decimal, or for thousands; write "
                f"{wrong.replace(',', '').replace('.', '')}, or {wrong.replace(',', '.')}0"
            )
        return [cell.replace(",", ".") for cell in cells]


def read_sheet(path: Path, *needed: Column, expected: str = "table") -> Sheet:
    """The table in a text file or a workbook. Its head is the row that has a column of each of the kinds `needed`.

    Raises DatasetError if the file is neither (it is then called no `expected`), if a row has more cells than the head,
    if a workbook has several tables, or if the table exceeds the limits.
    """
    with reading(path, expected, DatasetError, "save it as CSV"):
        if path.suffix.lower() in WORKBOOKS:
            return _workbook(path, needed)
        text = _table_text(path)
        said = re.match(r'"?sep=(.)"?\n', text)  # Excel's own way to name the separator
        text = "\n" + text[said.end() :] if said else text
        separator = said[1] if said else _separator(text, needed)
        if separator == " " and len(text) > 2 * MAX_CELLS:  # runs of spaces are one separator
            check_cells(path, sum(1 for _ in re.finditer(r"\S+", text)))
        return as_sheet(path, *_split(text, separator), needed, separator)


def _table_text(path: Path) -> str:
    """The text of a table, checked against the limits before it is split: a cell takes far more memory than text."""
    if (size := path.stat().st_size) > MAX_BYTES:
        raise DatasetError(f"{path} has {size:,} bytes, the limit for a table is {MAX_BYTES:,}; {TOO_LARGE}")
    text = read_text(path)
    check_cells(path, text.count("\n") + max(map(text.count, SEPARATORS.strip(" "))))
    return unicodedata.normalize("NFC", text)


def check_cells(path: Path, cells: int) -> None:
    """Raise DatasetError if a table has more than `MAX_CELLS` cells, empty ones included."""
    if cells > MAX_CELLS:
        raise DatasetError(f"{path} has {cells:,} cells, the limit for a table is {MAX_CELLS:,}; {TOO_LARGE}")


def as_sheet(
    path: Path, rows: Sequence[Sequence[str]], lines: Sequence[int], needed: Sequence[Column], separator: str = ""
) -> Sheet:
    """A table from its rows, which may begin with titles. Raises DatasetError if a row has more cells than the head."""
    place = _head(rows, needed)
    if place is None:
        return Sheet(path, (), [_trimmed(row) for row in rows], lines, separator)
    head, named = list(rows[place]), rows[place]
    if any(map(DRAWN.fullmatch, rows[place + 1] if rows[place + 1 :] else ())):
        place += 1
    rest, numbers = rows[place + 1 :], lines[place + 1 :]
    # R gives no name to the column that numbers the rows. With commas, decimal ones would look like that.
    if separator != "," and rest and all(len(row) == len(head) + 1 and row[-1] for row in rest):
        head.insert(0, "")
    width = len(head)
    if width > MAX_COLUMNS:
        raise DatasetError(f"{path} has {width:,} columns, the limit for a table is {MAX_COLUMNS:,}; {TOO_LARGE}")
    check_cells(path, width * len(rest))  # short rows are padded
    long = next((at for at, row in enumerate(rest) if len(row) > width and any(row[width:])), None)
    if long is not None:
        raise DatasetError(
            f"{path} line {numbers[long]} has {len(rest[long])} cells, but {width} columns have a name; put a cell "
            f"that has {separator!r} in it into quotes"
        )
    if named in rest:  # joined files have the head several times
        kept = [at for at, row in enumerate(rest) if row != named]
        rest, numbers = [rest[at] for at in kept], [numbers[at] for at in kept]
    cells = [row if len(row) == width else [*row[:width], *[""] * (width - len(row))] for row in rest]
    return Sheet(path, head, _with_plain_names(head, cells), numbers, separator)


def _with_plain_names(head: Sequence[str], rows: list[Sequence[str]]) -> list[Sequence[str]]:
    """Rows in which video names have lost the apostrophe that keeps them text, see `quoting.escape_name`."""
    for column in (column for column, name in enumerate(head) if VIDEO.fits(name)):
        for number, row in enumerate(rows):
            if row[column].startswith("'"):
                rows[number] = [*row[:column], unescape_name(row[column]), *row[column + 1 :]]
    return rows


def _workbook(path: Path, needed: Sequence[Column]) -> Sheet:
    """The table of the only sheet that has the head, or else of the only one that is not empty."""
    found: dict[str, Sheet] = {}
    for name, rows in read_workbook(path).items():
        cells = {line: texts for line, row in rows.items() if any(texts := [*map(_text, row)])}
        if cells:
            found[name] = as_sheet(path, [*cells.values()], [*cells], needed)
    found = {name: sheet for name, sheet in found.items() if sheet.head} or found
    if len(found) != 1:
        listed = " and ".join(map(repr, [*found][:2])) or "none"
        raise DatasetError(f"{path}: one sheet with a table is expected, found {listed}; save the right one as CSV")
    return next(iter(found.values()))


def _text(cell: object) -> str:
    """A cell of a workbook as people see it: whole numbers have no point."""
    whole = isinstance(cell, float) and cell.is_integer()
    return unicodedata.normalize("NFC", str(int(cell) if whole else cell)).strip()  # type: ignore[call-overload]


def _split(text: str, separator: str) -> tuple[list[list[str]], list[int]]:
    """The cells of each row that is not empty, and the line in which it ends."""
    if separator == " ":
        text = text.replace("\t", " ")
    reader = csv.reader(io.StringIO(text, newline=""), delimiter=separator, skipinitialspace=True)
    rows, lines = list[list[str]](), list[int]()
    for row in reader:
        cells = [*map(str.strip, row)]
        cells = cells[cells[:1] == ["#"] :]  # NumPy marks the head with `# `
        if any(cells):
            rows.append(cells)
            lines.append(reader.line_num)
    return rows, lines


def _trimmed(row: Sequence[str]) -> Sequence[str]:
    """A row without empty cells at its end: spreadsheets fill up rows."""
    return row[: max(place + 1 for place, cell in enumerate(row) if cell)]


def _separator(text: str, needed: Sequence[Column]) -> str:
    """The separator that gives the head most cells; if there is no head, the one that divides most rows."""
    begin = "\n".join(text.split("\n", LOOKED_AT)[:LOOKED_AT])
    tried = {separator: _split(begin, separator)[0] for separator in SEPARATORS}
    heads = {each: rows[place] for each, rows in tried.items() if (place := _head(rows, needed)) is not None}
    # Names may have spaces in them. So these divide cells only if each is the name of a column, and no two of one kind.
    kinds = {next((kind for kind in KINDS if kind.fits(cell)), None) for cell in heads.get(" ", ())}
    if None in kinds or len(kinds) < len(heads.get(" ", ())):
        del heads[" "]
    if heads:
        return max(heads, key=lambda separator: len(heads[separator]))
    return max(";\t|,", key=lambda separator: sum(len(row) > 1 for row in tried[separator]))


def _head(rows: Sequence[Sequence[str]], needed: Sequence[Column]) -> int | None:
    """The row that names a column of each kind. Above it stand only titles: comments, or rows with fewer cells."""
    widest, found = 0, None
    for place, row in enumerate(rows[:LOOKED_AT]):
        cells = sum(map(bool, row))
        if cells <= widest:
            continue
        names = {*row}  # a very wide row is mostly empty cells, or numbers
        if needed and not any(map(FIGURE.fullmatch, names)) and all(any(map(kind.fits, names)) for kind in needed):
            found = place
        if not row[0].startswith("#"):
            widest = cells
    return found


def normalize_spaces(name: str) -> str:
    """A name for comparison: no-break and other Unicode spaces become plain ones, and invisible ones are removed."""
    return name if name.isascii() else re.sub(r"\s", " ", re.sub("[\u200b\u2060\ufeff]", "", name))


def _plain(name: str) -> str:
    """The name of a column in small letters without accents, and digits: `Vidéo Idx` and `video_idx` are one."""
    return "".join(filter(str.isalnum, unicodedata.normalize("NFKD", name).casefold()))


def _number(cell: str) -> float:
    """Raises ValueError if the cell is no number."""
    if (word := cell.lower()) in WORDS:
        return WORDS[word]
    if "_" in cell:  # Python takes 01_0014 for 10014
        raise ValueError(cell)
    return float(cell[:-1]) / 100 if cell[-1] == "%" else float(cell)
