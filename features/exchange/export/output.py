"""Staging and naming of exported files.

An export folder may contain unrelated files, so nothing is overwritten silently.
"""

import csv
import filecmp
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.files import write_array
from features.errors import ConfigError, PackageMissing, Unwritable
from features.registry import nearest
from features.utils.atomic import abandoned, make_folder, remove, share, temporary_name, written
from features.utils.formatting import count
from features.utils.quoting import in_spreadsheet


@contextmanager
def placed(out: Path, replace: bool, whole: Sequence[Path] = ()) -> Iterator[Path]:
    """Yield a staging folder for an export, and move its files to `out` when the block succeeds.

    Trainers read every file in the folders listed in `whole`, so these must be new or already identical.

    Raises ConfigError if an existing file would change (`refuse_replaced`, `refuse_changed`). After any error, `out` is
    unchanged.
    """
    if out.is_file():
        raise ConfigError(f"{out} is a file, and exports need a folder; choose another name")
    parent = next(folder for folder in (out.absolute(), *out.absolute().parents) if folder.is_dir())
    staging = parent / temporary_name(out.name)  # on the same file system, so moving is a rename
    try:
        staging.mkdir()
    except OSError as error:
        raise Unwritable(f"cannot write {out} ({error.strerror}); check its disk and permissions") from error
    try:
        for leftover in abandoned(parent):  # left by killed exports
            remove(leftover)
        share(staging)
        yield staging
        for folder in whole:
            refuse_changed(staging / folder.relative_to(out), folder)
        if not replace:
            refuse_replaced(staging, out)
        for path in _files(staging):
            target = out / path.relative_to(staging)
            make_folder(target.parent)
            path.replace(target)
    finally:
        remove(staging)


def refuse_replaced(made: Path, out: Path, files: Sequence[Path] = ()) -> None:
    """Raise ConfigError if a staged file in `made` would overwrite a different file under `out`.

    `files` restricts the check to those staged files.
    """
    targets = [(path, out / path.relative_to(made)) for path in files or _files(made)]
    conflicts = [old for new, old in targets if old.exists() and not (old.is_file() and filecmp.cmp(new, old, False))]
    if conflicts:
        raise ConfigError(
            f"{count(len(conflicts), 'file')} would be replaced, e.g. {conflicts[0]}; "
            "choose another folder, or pass --replace"
        )


def refuse_changed(made: Path, there: Path) -> None:
    """Raise ConfigError if the folder `there` exists and its files differ from those staged in `made`."""
    if there.exists():
        new, old = ({path.relative_to(folder): path for path in _files(folder)} for folder in (made, there))
        if new.keys() != old.keys() or not all(filecmp.cmp(path, old[name], False) for name, path in new.items()):
            raise ConfigError(f"{there} already exists with different files; delete it, or choose another folder")


def _files(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*") if path.is_file())


def file_names(videos: Sequence[str], together: bool = False) -> dict[str, str]:
    """Map each video ID to its file name, which is the ID's last component.

    If names collide and the files must share a folder (`together`), the full IDs are used: `train_1`, `test_1`.

    Raises ConfigError if two videos get the same name, or if a name is not a valid file name.
    """
    names: dict[str, str] = {}
    owners: dict[str, str] = {}
    use_full_id = together and len({video.rsplit("/", 1)[-1] for video in videos}) < len(videos)
    for video in videos:
        name = video.replace("/", "_") if use_full_id else video.rsplit("/", 1)[-1]
        if name in ("", ".", "..") or "\\" in name or "\0" in name:
            raise ConfigError(f"video {video!r} is not a valid file name; rename it")
        if owners.setdefault(name, video) != video:
            raise ConfigError(f"{owners[name]} and {video} would both be written to {name}; export them separately")
        names[video] = name
    return names


# A table as column name -> values. All columns have the same length.
Columns = Mapping[str, np.ndarray]

# File suffix per format. An npy table needs its own suffix, because an array may have the same name.
ENDINGS = {"csv": ".csv", "parquet": ".parquet", "npy": "_table.npy"}
TEXT_ROWS = 16_384  # rows formatted at a time


def require_format(name: str) -> None:
    """Raise ConfigError for an unknown format, and PackageMissing if it needs a package that is not installed."""
    if name not in ENDINGS:
        raise ConfigError(f"unknown table format {name!r}{nearest(name, ENDINGS)}; choose from: {', '.join(ENDINGS)}")
    if name == "parquet":
        _import_pyarrow()


def write_table(path: Path, columns: Columns, format_name: str) -> Path:
    """Write a table to `path` plus the format's suffix, and return that path.

    csv      a header and one line per row; NaN is empty. Text that a spreadsheet would read as a formula is prefixed
             with an apostrophe
    parquet  keeps the column dtypes
    npy      a structured array: `np.load(file)["x1"]` is a column
    """
    path = path.with_name(path.name + ENDINGS[format_name])
    if format_name == "npy":
        write_array(path, _to_records(columns))
        return path
    with written(path) as partial:
        if format_name == "csv":
            _write_csv(partial, columns)
        else:
            arrow, parquet = _import_pyarrow()
            parquet.write_table(arrow.table(dict(columns)), partial)
    return path


def _to_records(columns: Columns) -> np.ndarray:
    dtype = [(name, values.dtype) for name, values in columns.items()]
    records = np.empty(len(next(iter(columns.values()))), dtype)
    for name, values in columns.items():
        records[name] = values
    return records


def _write_csv(path: Path, columns: Columns) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(map(in_spreadsheet, columns))
        rows = len(next(iter(columns.values())))
        for start in range(0, rows, TEXT_ROWS):
            part = slice(start, start + TEXT_ROWS)
            writer.writerows(zip(*(_format_column(values[part]) for values in columns.values()), strict=True))


def _format_column(values: np.ndarray) -> Sequence[str]:
    """Format a column for CSV: numbers as their shortest round-trip text, strings escaped for spreadsheets."""
    text: list[str] = values.astype(str).tolist()
    if values.dtype.kind == "f":
        return ["" if cell == "nan" else cell for cell in text]
    return text if values.dtype.kind in "biu" else [*map(in_spreadsheet, text)]


def _import_pyarrow() -> tuple[Any, Any]:
    try:
        return import_module("pyarrow"), import_module("pyarrow.parquet")
    except ImportError:
        raise PackageMissing("parquet needs pyarrow; pip install pyarrow, or pass --format csv") from None
