"""The cells of label tables: words in place of numbers, and notes on the columns that are not read."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.datasets.annotations.frame_columns import ABNORMAL
from features.errors import DatasetError
from features.utils.readers.label_words import cell_meanings, stated_meanings
from features.utils.readers.tables import COLUMN_KINDS, LABEL, NUMERIC_CELL, ColumnKind, NotANumber, Sheet
from features.utils.text.layout import and_more

NUMBERS = {"normal": "0", "abnormal": "1", "unknown": "-1", "missing": "nan"}
HAS_ANOMALY = ColumnKind(
    "label", "(is|has|contains|with)?(an|any)?(abnormal(ity)?|anomal(y|ies|ous))(flag|present|video|yn)?"
)
MAX_LABEL_WORDS = 20  # a column with more distinct cells holds something else


def label_numbers(cells: Collection[str]) -> dict[str, str]:
    """Map the label words among the distinct cells of a column to numbers."""
    words = {cell for cell in cells if cell and not NUMERIC_CELL.fullmatch(cell)}
    meanings = cell_meanings(words | {number for number in ("0", "1", "0.0", "1.0") if number in cells})
    doubts = {cell for cell in words if "?" in cell and meanings.get(cell) in ("normal", "abnormal")}
    return {cell: NUMBERS[meaning] for cell, meaning in meanings.items() if cell in words - doubts}


def with_label_numbers(sheet: Sheet) -> Sheet:
    """Replace words by numbers in the columns that hold labels, or in all columns if there is no header."""
    if not sheet.head:
        numbers = label_numbers({cell for row in sheet.rows for cell in row})
        rows = [[numbers.get(cell, cell) for cell in row] for row in sheet.rows] if numbers else sheet.rows
        return replace(sheet, rows=rows)
    columns = {column: numbers for column in range(len(sheet.head)) if (numbers := _numbers_of_column(sheet, column))}
    if not columns:
        return sheet
    unchanged: dict[str, str] = {}
    rows = [[columns.get(column, unchanged).get(cell, cell) for column, cell in enumerate(row)] for row in sheet.rows]
    return replace(sheet, rows=rows)


def _numbers_of_column(sheet: Sheet, column: int) -> dict[str, str]:
    """Return word -> number if the name of a column, or the word normal or abnormal in it, shows that it has labels."""
    name = sheet.head[column]
    is_named = any(kind.fits(name) for kind in (LABEL, ABNORMAL, HAS_ANOMALY))
    if not is_named and any(kind.fits(name) for kind in COLUMN_KINDS):
        return {}
    cells = set(sheet.texts(column))
    if len(cells) > MAX_LABEL_WORDS or not (is_named or stated_meanings(cells)):
        return {}
    return label_numbers(cells)


def read_labels(sheet: Sheet, column: int) -> np.ndarray:
    """Parse a column of labels as float64 (rows,). Raises DatasetError for a word outside the vocabulary."""
    try:
        return sheet.numbers(column)
    except NotANumber as error:
        raise DatasetError(f"{error} or a label; write 0 or normal, 1 or abnormal, -1 or unknown") from None


def unused_columns(sheet: Sheet, used: Collection[int | None]) -> list[str]:
    """Describe the columns that have content and are not `used`. An unnamed first column holds row numbers."""
    with_errors = {column for _, column in sheet.errors}
    return [
        repr(name) if name else f"column {column + 1}"
        for column, name in enumerate(sheet.head)
        if column not in used and (name or column) and (column in with_errors or any(row[column] for row in sheet.rows))
    ]


def unused_column_notes(unused: Mapping[Path, Sequence[str]]) -> list[str]:
    """Return a note for each distinct set of columns that label files have and that is not read."""
    files = defaultdict(list)
    for path, columns in unused.items():
        if columns:
            files[", ".join(columns)].append(path)
    return [
        f"columns of {paths[0]}{and_more(paths, 1)} that are ignored: {columns}" for columns, paths in files.items()
    ]
