"""Writers for exported tables: CSV, Parquet and NumPy structured arrays."""

import csv
from collections.abc import Mapping, Sequence
from importlib import import_module
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.files import write_array
from features.errors import ConfigError, PackageMissing
from features.registry import did_you_mean
from features.utils.files.atomic import atomic_write
from features.utils.files.output_files import OutputFile
from features.utils.text.quoting import escape_formula

# A table as column name -> values. All columns have the same length.
Columns = Mapping[str, np.ndarray]

# File suffix per format. An npy table needs its own suffix, because an array may have the same name.
TABLE_SUFFIXES = {"csv": ".csv", "parquet": ".parquet", "npy": "_table.npy"}
CSV_BLOCK_ROWS = 16_384  # rows formatted at a time


def require_format(name: str) -> None:
    """Raise ConfigError for an unknown format, and PackageMissing if it needs a package that is not installed."""
    require_listed(name, [*TABLE_SUFFIXES])
    if name == "parquet":
        _import_pyarrow()


def require_listed(name: str, formats: Sequence[str]) -> None:
    """Raise ConfigError, with the closest match, unless `name` is one of the table `formats`."""
    if name not in formats:
        raise ConfigError(
            f"unknown table format {name!r}{did_you_mean(name, formats)}; available: {', '.join(formats)}"
        )


def write_table(path: Path, columns: Columns, format_name: str) -> Path:
    """Write a table to `path` plus the format's suffix, and return that path.

    csv      a header and one line per row; NaN is empty. Text that a spreadsheet would read as a formula is prefixed
             with an apostrophe
    parquet  keeps the column dtypes
    npy      a structured array: `np.load(file)["x1"]` is a column
    """
    path = path.with_name(path.name + TABLE_SUFFIXES[format_name])
    if format_name == "npy":
        write_array(path, _to_records(columns))
        return path
    with atomic_write(path) as partial:
        if format_name == "csv":
            _write_csv(partial, columns)
        else:
            arrow, parquet = _import_pyarrow()
            with OutputFile(partial) as file:
                parquet.write_table(arrow.table(dict(columns)), file)
    return path


def _to_records(columns: Columns) -> np.ndarray:
    """Convert columns to a NumPy structured array."""
    dtype = [(name, values.dtype) for name, values in columns.items()]
    records = np.empty(len(next(iter(columns.values()))), dtype)
    for name, values in columns.items():
        records[name] = values
    return records


def _write_csv(path: Path, columns: Columns) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(map(escape_formula, columns))
        rows = len(next(iter(columns.values())))
        for start in range(0, rows, CSV_BLOCK_ROWS):
            part = slice(start, start + CSV_BLOCK_ROWS)
            writer.writerows(zip(*(_format_column(values[part]) for values in columns.values()), strict=True))


def _format_column(values: np.ndarray) -> Sequence[str]:
    """Format a column for CSV: numbers as their shortest round-trip text, strings escaped for spreadsheets."""
    text: list[str] = values.astype(str).tolist()
    if values.dtype.kind == "f":
        return ["" if cell == "nan" else cell for cell in text]
    return text if values.dtype.kind in "biu" else [*map(escape_formula, text)]


def _import_pyarrow() -> tuple[Any, Any]:
    try:
        return import_module("pyarrow"), import_module("pyarrow.parquet")
    except ImportError:
        raise PackageMissing(
            "the Parquet format needs pyarrow; run pip install pyarrow, or pass --format csv"
        ) from None
