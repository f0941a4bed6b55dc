"""The files of exports: their names and places, and tables that other programs open (CSV, parquet, npy).

Exports go into folders that hold the files of others, too. None of those is replaced without a word.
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
    """A folder to write an export into. When the block ends, its files get their places below `out`.

    Others read all that is in the folders `whole`. So these are new, or have the same files already.

    Raises ConfigError if a file would be replaced (`refuse_replaced`, `refuse_changed`). After any error, `out` is as
    it was.
    """
    if out.is_file():
        raise ConfigError(f"{out} is a file, and exports need a folder; choose another name")
    there = next(folder for folder in (out.absolute(), *out.absolute().parents) if folder.is_dir())
    made = there / temporary_name(out.name)  # on the same disk, so a file only gets another name
    try:
        made.mkdir()
    except OSError as error:
        raise Unwritable(f"cannot write {out} ({error.strerror}); check its disk and your rights on it") from error
    try:
        for left in abandoned(there):  # by exports that were killed
            remove(left)
        share(made)
        yield made
        for folder in whole:
            refuse_changed(made / folder.relative_to(out), folder)
        if not replace:
            refuse_replaced(made, out)
        for path in _files(made):
            target = out / path.relative_to(made)
            make_folder(target.parent)
            path.replace(target)
    finally:
        remove(made)


def refuse_replaced(made: Path, out: Path, files: Sequence[Path] = ()) -> None:
    """Raise ConfigError if a file of `made` would replace one below `out` that has another content.

    With `files`, only these of `made` are looked at.
    """
    targets = [(path, out / path.relative_to(made)) for path in files or _files(made)]
    taken = [old for new, old in targets if old.exists() and not (old.is_file() and filecmp.cmp(new, old, False))]
    if taken:
        raise ConfigError(
            f"{count(len(taken), 'file')} would be replaced, e.g. {taken[0]}; choose another folder, or say --replace"
        )


def refuse_changed(made: Path, there: Path) -> None:
    """Raise ConfigError if there is such a folder already, and it has other files than the one that was `made`."""
    if there.exists():
        new, old = ({path.relative_to(folder): path for path in _files(folder)} for folder in (made, there))
        if new.keys() != old.keys() or not all(filecmp.cmp(path, old[name], False) for name, path in new.items()):
            raise ConfigError(f"{there} is there already, with other files; delete it, or choose another folder")


def _files(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*") if path.is_file())


def file_names(videos: Sequence[str], together: bool = False) -> dict[str, str]:
    """Video id -> its last part, which files are named after.

    If two have the same one, and all must lie `together`, each has its whole id: `train_1` and `test_1`.

    Raises ConfigError if two videos have the same last part, or if it cannot be the name of a file.
    """
    names: dict[str, str] = {}
    owners: dict[str, str] = {}
    whole = together and len({video.rsplit("/", 1)[-1] for video in videos}) < len(videos)
    for video in videos:
        name = video.replace("/", "_") if whole else video.rsplit("/", 1)[-1]
        if name in ("", ".", "..") or "\\" in name or "\0" in name:
            raise ConfigError(f"video {video!r} cannot be the name of a file; rename it")
        if owners.setdefault(name, video) != video:
            raise ConfigError(f"{owners[name]} and {video} would be one file, {name}; export them to two folders")
        names[video] = name
    return names


# Tables.

# A table: name of a column -> its values. All columns are equally long.
Columns = Mapping[str, np.ndarray]

# How the name of a file ends. An array of the same name may lie beside a table.
ENDINGS = {"csv": ".csv", "parquet": ".parquet", "npy": "_table.npy"}
TEXT_ROWS = 16_384  # made into text at a time


def require_format(name: str) -> None:
    """Raise ConfigError for an unknown format, and PackageMissing if it needs a package that is not installed."""
    if name not in ENDINGS:
        raise ConfigError(f"tables have no format {name!r}{nearest(name, ENDINGS)}; there are: {', '.join(ENDINGS)}")
    if name == "parquet":
        _parquet()


def write_table(path: Path, columns: Columns, format_name: str) -> Path:
    """Write a table, and return its file: `path` with the ending of the format.

    csv      a line with the names, then a line for each row; what is no number is empty. A text that a spreadsheet
             would take for a formula gets an apostrophe in front
    parquet  the same types as the columns
    npy      a vector of records: `np.load(file)["x1"]` is a column
    """
    path = path.with_name(path.name + ENDINGS[format_name])
    if format_name == "npy":
        write_array(path, _records(columns))
        return path
    with written(path) as partial:
        if format_name == "csv":
            _write_csv(partial, columns)
        else:
            arrow, parquet = _parquet()
            parquet.write_table(arrow.table(dict(columns)), partial)
    return path


def _records(columns: Columns) -> np.ndarray:
    kinds = [(name, values.dtype) for name, values in columns.items()]
    found = np.empty(len(next(iter(columns.values()))), kinds)
    for name, values in columns.items():
        found[name] = values
    return found


def _write_csv(path: Path, columns: Columns) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(map(in_spreadsheet, columns))
        rows = len(next(iter(columns.values())))
        for start in range(0, rows, TEXT_ROWS):
            part = slice(start, start + TEXT_ROWS)
            writer.writerows(zip(*(_cells(values[part]) for values in columns.values()), strict=True))


def _cells(values: np.ndarray) -> Sequence[str]:
    """The shortest text that gives each number again; texts as they are."""
    text: list[str] = values.astype(str).tolist()
    if values.dtype.kind == "f":
        return ["" if cell == "nan" else cell for cell in text]
    return text if values.dtype.kind in "biu" else [*map(in_spreadsheet, text)]


def _parquet() -> tuple[Any, Any]:
    try:
        return import_module("pyarrow"), import_module("pyarrow.parquet")
    except ImportError:
        raise PackageMissing("parquet needs pyarrow; pip install pyarrow, or say --format csv") from None
