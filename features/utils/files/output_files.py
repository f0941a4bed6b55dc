"""Files for libraries to write to, so that every failed write raises OSError with the system's reason.

Given a path or a descriptor, NumPy ignores an error in an array's last 4 kB, Pillow and joblib ignore a partial write,
OpenCV reports success for a cut file, and Rerun hangs. `tests/project/test_writes.py` forbids such calls.
"""

import errno
import io
import os
import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from math import prod
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

import numpy as np

from features.errors import Unwritable

DISK_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
# The errors of file systems that cannot reserve space.
_CANNOT_RESERVE = (errno.EINVAL, errno.EOPNOTSUPP)


class OutputFile(io.FileIO):
    """A new, unbuffered file that hides its descriptor, and whose writes are never partial."""

    def __init__(self, file: Path | str, mode: str = "w", closefd: bool = True, opener: Any = None) -> None:
        super().__init__(file, mode, closefd, opener)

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


def save_array(path: Path | str, array: np.ndarray) -> None:
    """Write an npy file in place, for a folder that is discarded after an error."""
    with OutputFile(path) as file:
        np.save(file, array)


@contextmanager
def pipe_to(file: OutputFile) -> Iterator[str]:
    """Yield the path of a pipe into `file`, for a library that takes only a path, and writes from front to back.

    The library must close the path within the block. It never sees a failed write, which is raised after the block.
    """

    def copy() -> None:
        try:
            shutil.copyfileobj(source, file)
        finally:
            while source.read1():  # or the library would wait forever
                pass

    read_end, write_end = os.pipe()
    with os.fdopen(read_end, "rb") as source, ThreadPoolExecutor(1) as thread, os.fdopen(write_end, "wb"):
        copied = thread.submit(copy)
        yield f"/dev/fd/{write_end}"
    copied.result()


def map_temporary_array(shape: tuple[int, ...], dtype: Any, folder: Path) -> np.ndarray:
    """Return a writable array in an anonymous file in `folder`, so that nothing is left if the process is killed.

    Raises Unwritable if the disk has no space for it. Where possible, the space is reserved, because a failed write to
    a memory map ends the process with SIGBUS.
    """
    with TemporaryFile(dir=folder) as file:
        try:
            if hasattr(os, "posix_fallocate"):  # macOS lacks it
                os.posix_fallocate(file.fileno(), 0, prod(shape) * np.dtype(dtype).itemsize)
        except OSError as error:
            if error.errno not in _CANNOT_RESERVE:
                problem = f"cannot write a temporary file in {folder} ({error.strerror})"
                raise Unwritable(f"{problem}; free disk space there") from error
        return np.memmap(file, dtype, "w+", shape=shape)
