"""A reader for the cells of Excel and OpenDocument workbooks.

The parser allocates the whole rectangle between the first and the last used cell, and aborts the process if that
fails. A file of 2 kB can ask for gigabytes, so it runs in a subprocess with limited memory and CPU time.
"""

import io
import os
import re
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path

from features.errors import DatasetError, Transient
from features.utils.readers.workbook.grid import Grid, Merge
from features.utils.readers.workbook.ods import is_ods, read_merges_and_errors
from features.utils.readers.workbook.xlsx import ERROR_MARK, with_marked_errors

MAX_CELLS = 16 * 2**20  # from A1 to the last used cell, over all sheets: 16 columns of Excel's full height
MAX_UNPACKED_BYTES = 10**9
SCANNED_BYTES = 4 * 2**20  # unpacked; scanning a larger file would take as long as parsing it
_FILLED_CELL = re.compile(r'<c r="([A-Z]{1,3})([0-9]{1,9})"[^<>]*><(?:v>[^<]|is>)')
STDERR = 2
ADVICE = "delete stray cells far from the table, or save the table as CSV"


def read_grids(path: Path) -> dict[str, Grid]:
    """Read each visible sheet with its errors and merged cells.

    Raises DatasetError if the workbook is too large or python-calamine is missing.
    """
    from features.utils.readers.subprocess_reader import read_in_subprocess

    try:
        import_module("python_calamine")
    except ImportError:
        raise DatasetError(f"{path}: workbooks need python-calamine; install it, or save the file as CSV") from None
    if zipfile.is_zipfile(path):
        _check_archive(path)
    try:
        # Each step has its own time limit, so that the search for errors takes none from the parser.
        source = read_in_subprocess(with_marked_errors, path)
        scanned = read_in_subprocess(read_merges_and_errors, path)
        return read_in_subprocess(_read_sheets, path, source, scanned)
    except Transient, MemoryError:
        raise DatasetError(f"{path} needs too much time or memory to read; {ADVICE}") from None
    except ValueError as error:
        if "limit exceeded" not in str(error).lower():  # the parser has a limit, too
            raise
        raise DatasetError(f"{path} is too large to read, the limit is {MAX_CELLS:,} cells; {ADVICE}") from None


def _check_archive(path: Path) -> None:
    """Reject a zip bomb, and name a stray cell of a small XLSX file, before the parser allocates anything."""
    with zipfile.ZipFile(path) as archive:
        size = sum(entry.file_size for entry in archive.infolist())
        if size > MAX_UNPACKED_BYTES:
            raise DatasetError(f"{path} unpacks to {size:,} bytes, the limit is {MAX_UNPACKED_BYTES:,}; {ADVICE}")
        parts = [name for name in archive.namelist() if name.endswith(".xml")] if size <= SCANNED_BYTES else []
        for name in parts:
            with archive.open(name) as part:
                cells = _FILLED_CELL.findall(part.read(SCANNED_BYTES).decode("latin-1"))
            column = max((letters for letters, _ in cells), key=_column_number, default="")
            row = max((int(digits) for _, digits in cells), default=0)
            if _column_number(column) * row > MAX_CELLS:
                raise DatasetError(
                    f"{path}: a sheet extends to {column}{row}, the limit is {MAX_CELLS:,} cells; {ADVICE}"
                )


def _column_number(letters: str) -> int:
    """Convert column letters to a number: 1 for `A`, 27 for `AA`."""
    return sum((ord(letter) - ord("A") + 1) * 26**power for power, letter in enumerate(reversed(letters)))


def _read_sheets(path: Path, source: Path | io.BytesIO, scanned: dict[str, Grid]) -> dict[str, Grid]:
    """Parse `source`, which is the file or its copy with marked errors, into the grids that a scan may have begun."""
    from python_calamine import SheetVisibleEnum, load_workbook

    sheets: dict[str, Grid] = {}
    cells = 0
    parser_has_merges = not is_ods(path)  # python-calamine 0.12 raises an error if asked for those of ODS
    with _quiet_parser(), load_workbook(source) as book:
        for name in (each.name for each in book.sheets_metadata if each.visible == SheetVisibleEnum.Visible):
            sheet = book.get_sheet_by_name(name)
            if sheet.end is None:
                continue
            height, width = (last + 1 for last in sheet.end)
            cells += height * width
            if cells > MAX_CELLS:
                raise DatasetError(
                    f"{path}: sheet {name!r} extends to row {height:,} and column {width:,}, the limit is "
                    f"{MAX_CELLS:,} cells in a workbook; {ADVICE}"
                )
            # `iter_rows` starts at the first row, but at the first used column.
            rows = enumerate(sheet.iter_rows(), 1)
            grid = sheets[name] = scanned.get(name, Grid())
            grid.rows = {line: [""] * (width - len(row)) + row for line, row in rows if row.count("") < len(row)}
            if parser_has_merges:
                ranges = sheet.merged_cell_ranges or ()
                grid.merges += [Merge(top + 1, left, bottom + 1, right) for (top, left), (bottom, right) in ranges]
            if isinstance(source, io.BytesIO):
                _take_marked_errors(grid)
    return sheets


def _take_marked_errors(grid: Grid) -> None:
    """Move the cells that `with_marked_errors` turned into text from a grid's rows to its errors."""
    for line, row in grid.rows.items():
        for column, value in enumerate(row):
            if isinstance(value, str) and value.startswith(ERROR_MARK):
                grid.errors[line, column] = value.removeprefix(ERROR_MARK)
                row[column] = ""


@contextmanager
def _quiet_parser() -> Iterator[None]:
    """Discard the backtrace that Rust prints when it aborts or panics, and raise a panic as ValueError."""
    saved = os.dup(STDERR)
    null = os.open(os.devnull, os.O_WRONLY)
    os.dup2(null, STDERR)
    try:
        yield
    except BaseException as error:
        if type(error).__name__ == "PanicException":  # of PyO3; it cannot be imported and is not an Exception
            raise ValueError(str(error)) from None
        raise
    finally:
        os.dup2(saved, STDERR)
        os.close(saved)
        os.close(null)
