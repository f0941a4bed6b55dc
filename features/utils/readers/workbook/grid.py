"""The cells of one sheet, and their displayed text."""

import re
import unicodedata
from bisect import bisect_left, bisect_right
from dataclasses import dataclass, field
from datetime import date, time, timedelta
from typing import Any, NamedTuple

from features.utils.readers.clock_times import TimeCell

# Stands for the text of an error where a formula was saved without its result.
NO_VALUE = "a formula without a value"
# The parser leaves an OpenDocument duration as text from 24 hours on.
_ISO_DURATION = re.compile(r"PT(\d{1,6})H(\d\d?)M(\d\d?(?:\.\d+)?)S")

# A row number, counted from 1, and a column index, counted from 0.
Cell = tuple[int, int]


class Merge(NamedTuple):
    """A rectangle of merged cells, with all four bounds included. It displays the value at its top left."""

    top: int
    left: int
    bottom: int
    right: int


@dataclass
class Grid:
    """One sheet.

    rows    row number -> values from column A, equally many in each row. Empty rows are left out
    errors  the text of each error, such as `#REF!`. Its value in `rows` is empty
    """

    rows: dict[int, list[Any]] = field(default_factory=dict)
    errors: dict[Cell, str] = field(default_factory=dict)
    merges: list[Merge] = field(default_factory=list)

    def texts(self) -> dict[int, list[str]]:
        """Return the text of the rows that display something of their own. Merged cells have it at their top left."""
        rows = {line: [*map(_cell_text, row)] for line, row in self.rows.items()}
        lines = [*rows]
        for merge in self.merges:  # LibreOffice can keep the values that a merge hides
            for line in lines[bisect_left(lines, merge.top) : bisect_right(lines, merge.bottom)]:
                hidden = slice(merge.left + (line == merge.top), merge.right + 1)
                rows[line][hidden] = [""] * len(rows[line][hidden])
        return {line: row for line, row in rows.items() if any(row)}

    def repeated(self, rows: dict[int, list[str]]) -> dict[Cell, int]:
        """Map each cell of `rows` that displays a merged value from further up to the row of that value.

        A value is not repeated sideways, where it is usually a title, and it makes no row of an empty one.
        """
        lines = [*rows]
        return {
            (line, merge.left): merge.top
            for merge in self.merges
            if any(rows.get(merge.top, ())[merge.left : merge.left + 1])
            for line in lines[bisect_right(lines, merge.top) : bisect_right(lines, merge.bottom)]
        }


def _cell_text(value: object) -> str:
    """Convert a value to text: whole numbers have no decimal point, and durations count hours past 24."""
    if isinstance(value, float):
        shown = float(f"{value:.15g}")  # a spreadsheet shows 15 digits, which hides the rounding errors of formulas
        return str(int(value if value.is_integer() else shown) if shown.is_integer() else value)
    if isinstance(value, str) and (parts := _ISO_DURATION.fullmatch(value)):
        value = timedelta(hours=int(parts[1]), minutes=int(parts[2]), seconds=round(float(parts[3]), 3))
    if isinstance(value, timedelta):
        hours, rest = divmod(abs(value), timedelta(hours=1))
        return TimeCell(f"{'-' if value.days < 0 else ''}{hours}{str(rest).removeprefix('0')}")
    if isinstance(value, date | time):
        return TimeCell(value)
    return unicodedata.normalize("NFC", str(value)).strip()
