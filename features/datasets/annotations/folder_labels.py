"""Frame labels of a `folder` dataset: one file per video, or one JSON file of abnormal intervals."""

from collections.abc import Container, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np

from features.datasets.annotations import interval_entries
from features.datasets.annotations.frame_tables import read_frame_values
from features.datasets.annotations.interval_tables import ListedAnomalies
from features.datasets.annotations.labels import FrameLabels, IntervalLabels, PixelMaskFile, open_mask
from features.datasets.annotations.value_limit import check_values
from features.datasets.discovery.links import files_once
from features.datasets.discovery.videos import normalize_nfc
from features.errors import DatasetError
from features.utils.readers.tables import FRAME, LABEL, SCORE, TABLE_SUFFIXES, WORKBOOK_SUFFIXES, read_sheet

READABLE_SUFFIXES = (".npy", *TABLE_SUFFIXES, *WORKBOOK_SUFFIXES)
# Files of these types are always read as labels. Other types may be the user's own notes.
LABEL_SUFFIXES = (".npy", ".txt", ".csv")
INTERVALS_FILE = "intervals.json"


@dataclass(frozen=True)
class LabelFile(FrameLabels):
    """One label per frame (1, 0 or -1) in an npy array (frames,) or a table."""

    path: Path

    def read(self) -> np.ndarray:
        """Return int8 (frames,). Raises DatasetError for an invalid or missing label."""
        return self._label_values

    @property
    def unused(self) -> Sequence[str]:
        """The columns of a table that are not read. Raises DatasetError if the file cannot be read."""
        self.read()
        return self._unused

    @cached_property
    def _unused(self) -> list[str]:
        """Filled when the labels are read."""
        return []

    @property
    def stored_values(self) -> np.ndarray:
        """The file's values (frames,), before they are checked or compared with the video's length."""
        return next(iter(self._table.values()))

    @property
    def lists_anomalies(self) -> bool:
        """Whether the file has only the ranges of anomalies, and not a label for every frame."""
        return isinstance(self._table, ListedAnomalies)

    @cached_property
    def _table(self) -> dict[str, np.ndarray]:
        return _read_values(self.path, self._unused)

    @cached_property
    def _label_values(self) -> np.ndarray:
        """The validated frame labels, int8: 1 abnormal, 0 normal, -1 unknown."""
        values = map_255_to_1(self.stored_values)
        invalid = np.flatnonzero(~np.isin(values, (1, 0, -1)))
        if invalid.size:
            value = "missing" if np.isnan(values[invalid[0]]) else f"{values[invalid[0]]:g}"
            raise DatasetError(
                f"{self.path}: the label of frame {invalid[0]} is {value}; "
                f"expected 1 (abnormal), 0 (normal) or -1 (unknown)"
            )
        return values.astype(np.int8)


def _read_values(path: Path, unused: list[str]) -> dict[str, np.ndarray]:
    """Read the name of one video, or "", and its values (frames,) from an npy vector or column, or from a table."""
    if path.suffix.lower() == ".npy":
        array = open_mask(path, 1, 2)
        check_values(path, array.size)
        return {"": np.asarray(array[:, 0] if array.shape[1:] == (1,) else open_mask(path, 1))}
    table = read_frame_values(read_sheet(path, FRAME | LABEL | SCORE), LABEL, alone=True, unused=unused)
    if isinstance(table, dict) and len(table) != 1:
        raise DatasetError(f"{path} has labels for {len(table)} videos; write a file for each")
    return table if isinstance(table, dict) else {"": table}


def map_255_to_1(values: np.ndarray) -> np.ndarray:
    """Map labels of 0 and 255 (white in a mask) to 0 and 1; leave other labels unchanged."""
    return (values > 0).astype(values.dtype) if np.isin(values, (0, 255)).all() else values


def require_one_abnormal_value(seen: dict[int, str], name: str, values: np.ndarray) -> None:
    """Raise DatasetError if one dataset's labels use both 1 and 255. `seen` collects where each first occurs."""
    seen |= {value: name for value in (1, 255) if value not in seen and (values == value).any()}
    if len(seen) > 1:
        raise DatasetError(
            f"{seen[255]} has the label 255, but {seen[1]} has 1, so 255 may mean abnormal or unknown; "
            "write 1 for abnormal, and -1 for unknown"
        )


def find_label_files(
    place: Path, videos: Container[str] = (), suffixes: Sequence[str] = LABEL_SUFFIXES
) -> dict[str, Path]:
    """Return video ID -> label file. Raises DatasetError if a video has two.

    If one of `videos` has no supported file, any file with its name is returned, so that it is reported rather than
    silently ignored.
    """
    files, others = dict[str, Path](), dict[str, Path]()

    def name_of(path: Path) -> str:
        return normalize_nfc(path.relative_to(place).with_suffix("").as_posix())

    for path in files_once(place, (lambda path: name_of(path) in videos) if videos else None):
        if path.name.startswith((".", "~$")):  # hidden files and Excel lock files
            continue
        name = name_of(path)
        suffix = path.suffix.lower()
        if suffix not in suffixes and not (suffix in READABLE_SUFFIXES and name in videos):
            others[name] = path
        elif files.setdefault(name, path) != path:
            raise DatasetError(f"{path} and {files[name].name} both label the same video; remove one")
    return {name: path for name, path in others.items() if name in videos} | files


def open_labels(path: Path, memory: Path) -> FrameLabels:
    """Open one video's label file. Labels derived from masks are cached in the folder `memory`.

    Raises DatasetError if the file cannot be read.
    """
    if path.suffix.lower() not in READABLE_SUFFIXES:
        raise DatasetError(f"{path}: labels are read from .npy, .csv and .txt; save them in one of these formats")
    if path.suffix.lower() == ".npy" and open_mask(path, 1, 2, 3).ndim == 3:
        return PixelMaskFile(memory, path)
    labels = LabelFile(path)
    labels.read()
    return labels


def read_intervals(path: Path, notes: list[str] | None = None) -> dict[str, IntervalLabels]:
    """Read video ID -> labels from a JSON file of intervals (name case-insensitive); empty if it is missing.

    Entries that are not read are named in `notes`. Raises DatasetError for an invalid frame number, or an interval
    outside the video.
    """
    return {name: entry.labels() for name, entry in interval_entries.read_entries(path, notes).items()}
