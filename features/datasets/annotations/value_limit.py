"""The most scores or labels that one file may have. It is checked before they take memory."""

import math
from functools import partial
from pathlib import Path
from zipfile import ZipFile

from numpy.lib import format as npy

from features.datasets.annotations.video_lists import MAX_FRAMES
from features.errors import DatasetError
from features.utils.readers.tables import MAX_BYTES


def check_values(path: Path, count: int) -> None:
    """Raise DatasetError if a file has more than `MAX_FRAMES` values."""
    if count > MAX_FRAMES:
        raise DatasetError(f"{path} has {count:,} values, the limit is {MAX_FRAMES:,}; use one file per video")


def check_archive(path: Path, archive: ZipFile, max_bytes: int) -> None:
    """Raise DatasetError if an npz file is too large, by its directory and the headers of its arrays."""
    if (size := sum(entry.file_size for entry in archive.infolist())) > max_bytes:
        raise DatasetError(f"{path} unpacks to {size:,} bytes, the limit is {max_bytes:,}; use one file per video")
    if size > MAX_FRAMES:
        check_values(path, sum(_count_values(archive, name) for name in archive.namelist() if name.endswith(".npy")))


def _count_values(archive: ZipFile, name: str) -> int:
    with archive.open(name) as file:
        read_header = npy.read_array_header_1_0 if npy.read_magic(file) == (1, 0) else npy.read_array_header_2_0
        return math.prod(read_header(file)[0])


def check_json(path: Path) -> None:
    """Raise DatasetError if a JSON file has too many values, by its commas."""
    if 2 * MAX_FRAMES < path.stat().st_size <= MAX_BYTES:  # a larger file is rejected unread
        with path.open("rb") as file:
            check_values(path, 1 + sum(block.count(b",") for block in iter(partial(file.read, 1 << 20), b"")))
