"""Reads the history of a training from a table in the form of Lightning's `CSVLogger`.

It has a column for each name, and a row for each call of the logger. A cell is empty if that call lacked its name.
"""

import re
from pathlib import Path

from features.errors import DatasetError
from features.models.history import COUNTERS, Entry, as_history
from features.utils.readers.tables import ColumnKind, NotANumber, Sheet, read_sheet

HISTORY_FILE = "metrics.csv"
_ANY_NAME = ColumnKind("name", ".+")
_WORDS = re.compile(r"[^\W\d][\w -]*")  # such as a phase, but not `tensor(0.5)`


def read_history_file(path: Path) -> list[Entry]:
    """Return the statistic `HISTORY`. Raises DatasetError with the line of the first fault."""
    sheet = read_sheet(path, _ANY_NAME)
    if not (sheet.head and sheet.rows):
        raise DatasetError(f"{path} needs a header such as epoch,loss, and rows of numbers below it")

    entries: list[Entry] = [{} for _ in sheet.rows]
    for name, column in _named_columns(sheet).items():
        for entry, cell, value in zip(entries, sheet.texts(column), _read_values(sheet, column), strict=True):
            if cell:
                entry[name] = value
    return as_history([entry for entry in entries if entry])


def _named_columns(sheet: Sheet) -> dict[str, int]:
    """Return name -> column. One without a name numbers the rows, as pandas does."""
    columns: dict[str, int] = {}
    for column, written in enumerate(sheet.head):
        name = written.lower() if written.lower() in COUNTERS else written
        if name and columns.setdefault(name, column) != column:
            raise DatasetError(f"the header of {sheet.path} has {name!r} twice; rename one")
    return columns


def _read_values(sheet: Sheet, column: int) -> list[int | float] | list[str]:
    """Return a column's numbers, or its words, which tell curves apart."""
    try:
        numbers = sheet.numbers(column).tolist()
    except NotANumber:
        words = sheet.texts(column)
        if all(map(_WORDS.fullmatch, filter(None, words))):
            return words
        raise
    return [int(number) if number.is_integer() and abs(number) < 2**53 else number for number in numbers]
