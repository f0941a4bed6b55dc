"""The file object that libraries write to, so that every failed write raises OSError with the system's reason.

Given a path or a descriptor, NumPy ignores an error in an array's last 4 kB, Pillow and joblib ignore a partial write,
and OpenCV reports success for a cut file. `tests/project/test_writes.py` forbids such calls.
"""

import io
from pathlib import Path
from typing import Any

import numpy as np


class OutputFile(io.FileIO):
    """A new, unbuffered file that hides its descriptor, and whose writes are never partial."""

    def __init__(self, file: Path | str, mode: str = "w") -> None:
        super().__init__(file, mode)

    def fileno(self) -> int:
        """Raise `io.UnsupportedOperation`, so that a library calls `write`."""
        raise io.UnsupportedOperation

    def write(self, data: Any, /) -> int:
        """Write all of `data`, and return its size in bytes."""
        view = memoryview(data)
        written = super().write(view)
        while written < view.nbytes:  # the disk has filled, and the next write gives the reason
            written += super().write(view.cast("B")[written:])
        return written


def save_array(path: Path, array: np.ndarray) -> None:
    """Write an npy file in place, for a folder that is discarded after an error."""
    with OutputFile(path) as file:
        np.save(file, array)
