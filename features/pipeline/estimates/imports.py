"""The cost of precomputed files, which follows their number and size, and not the frames that they describe."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from stat import S_ISDIR

import numpy as np

from features.datasets.base import Video, files_of

# CPU seconds on one server core, rounded from `bench.scale`.
HASH_SECONDS_PER_FILE, HASH_SECONDS_PER_BYTE = 0.0005, 1e-9
IMPORT_SECONDS_PER_VIDEO = 0.006
ARRAY_SECONDS_PER_BYTE, TEXT_SECONDS_PER_BYTE = 8e-9, 4e-8
ARRAY_SUFFIXES = (".npy", ".npz", ".h5", ".hdf5")
# Beyond this many videos, evenly spaced ones stand for their neighbours.
MAX_MEASURED_VIDEOS = 2000


@dataclass(frozen=True)
class FileSizes:
    """The precomputed files of each video. All fields are (videos,); a file that videos share is divided among them.

    files        number of files
    array_bytes  size of the binary arrays
    text_bytes   size of the files that have to be parsed, such as JSON
    in_folder    bool: a folder stands for a file, such as one of flow images, so the sizes are incomplete
    """

    files: np.ndarray
    array_bytes: np.ndarray
    text_bytes: np.ndarray
    in_folder: np.ndarray

    @property
    def hash_seconds(self) -> np.ndarray:
        """The seconds to hash the files."""
        size = self.array_bytes + self.text_bytes
        return np.asarray(HASH_SECONDS_PER_FILE * self.files + HASH_SECONDS_PER_BYTE * size)

    @property
    def import_seconds(self) -> np.ndarray:
        """The seconds to read the files and store their values."""
        reading = ARRAY_SECONDS_PER_BYTE * self.array_bytes + TEXT_SECONDS_PER_BYTE * self.text_bytes
        return np.asarray(IMPORT_SECONDS_PER_VIDEO + reading)


def measure_files(videos: Sequence[Video], roles: Sequence[str], wanted: np.ndarray) -> FileSizes:
    """Measure the files in these roles of the `wanted` videos (bool mask). The others get zeros."""
    rows = np.flatnonzero(wanted) if roles else np.zeros(0, np.int64)
    step = len(rows) // (MAX_MEASURED_VIDEOS + 1) + 1
    columns = np.zeros((len(videos), 4))
    if len(rows):
        paths = [
            [path for role in roles for path in files_of(videos[row].files, role)] for row in rows[::step].tolist()
        ]
        users = Counter(path for own in paths for path in own)
        shares = {path: _measure(path, 1 if count == 1 else count * step) for path, count in users.items()}
        measured = np.array([sum((shares[path] for path in own), np.zeros(4)) for own in paths])
        columns[rows] = np.repeat(measured, step, axis=0)[: len(rows)]
    return FileSizes(columns[:, 0], columns[:, 1], columns[:, 2], columns[:, 3] > 0)


def _measure(path: Path, users: int) -> np.ndarray:
    """Return one video's share of a file, as the fields of `FileSizes`."""
    try:
        status = path.stat()
    except OSError:  # the index reports it
        return np.zeros(4)
    is_array = path.suffix.lower() in ARRAY_SUFFIXES
    counts = [1, status.st_size * is_array, status.st_size * (not is_array), S_ISDIR(status.st_mode)]
    return np.asarray(counts) / np.float64(users)
