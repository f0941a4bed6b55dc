"""Reads the history of a training from a table in the form of Lightning's `CSVLogger`.

It has a column for each name, and a row for each call of the logger. A cell is empty if that call lacked its name.
"""

import logging
import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from features.errors import DatasetError
from features.models.history import COUNTERS, Entry, as_history
from features.utils.readers.tables import ColumnKind, NotANumber, Sheet, read_sheet

LOGGER = logging.getLogger("features")
HISTORY_FILE = "metrics.csv"
_ANY_NAME = ColumnKind("name", r"(?!nan$|\d+e\d\d).+")  # but no row of numbers that was split at nothing
_WORDS = re.compile(r"[^\W\d][\w -]*")  # such as a phase, but not `tensor(0.5)`


def read_history_file(path: Path, warn: Callable[[str], None] = LOGGER.warning) -> list[Entry]:
    """Return the statistic `HISTORY`. A column that cannot be read is left out, and `warn` gets the reason.

    Raises DatasetError with the line of the first fault if the file is no table, or if no column can be read.
    """
    sheet = read_sheet(path, _ANY_NAME)
    if not (sheet.head and sheet.rows):
        raise DatasetError(f"{path} needs a header such as epoch,loss, and rows of numbers below it")
    sheet = replace(sheet, head=_column_names(sheet.head))

    entries: list[Entry] = [{} for _ in sheet.rows]
    problems = []
    for name in filter(None, dict.fromkeys(sheet.head)):  # a column without a name numbers the rows, as in pandas
        try:
            _add_column(entries, sheet, name)
        except DatasetError as error:
            problems.append((name, error))
    if problems and not any(entries):
        raise problems[0][1]

    for name, problem in problems:
        warn(f"the column {name!r} is left out: {problem}")
    return as_history([entry for entry in entries if entry])


def _column_names(head: Sequence[str]) -> list[str]:
    """Remove the `#` that `np.savetxt` puts before a header, and spell the counters in lower case."""
    names = [head[0].removeprefix("#").strip(), *head[1:]]
    return [name.lower() if name.lower() in COUNTERS else name for name in names]


def _add_column(entries: Sequence[Entry], sheet: Sheet, name: str) -> None:
    """Add a column's values to the entries of its rows. Raises DatasetError if it cannot be read."""
    if sheet.head.count(name) > 1:
        raise DatasetError(f"the header of {sheet.path} has {name!r} twice; rename one")

    column = sheet.head.index(name)
    for entry, cell, value in zip(entries, sheet.texts(column), _read_values(sheet, column), strict=True):
        if cell:
            entry[name] = value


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
