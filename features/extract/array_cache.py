"""A disk cache of float32 arrays that the workers of a data loader share."""

import fcntl
import logging
import os
import tempfile
import threading
import weakref
from collections.abc import Callable
from multiprocessing import context, reduction
from pathlib import Path
from typing import Any

import numpy as np

from features.utils.process.locks import call_locked
from features.utils.process.signal_errors import raise_if_from_handler

LOGGER = logging.getLogger("features")
# The file starts with an entry of int64 values for each array: its offset (0 if absent), dimensions and shape.
ENTRY_VALUES = 16
ENTRY_BYTES = 8 * ENTRY_VALUES
# Disk space that is left to other programs.
SPARE_BYTES = 256 * 2**20

# File locks exclude only other processes.
_THREADS = threading.RLock()
os.register_at_fork(before=_THREADS.acquire, after_in_parent=_THREADS.release, after_in_child=_THREADS.release)


class ArrayCache:
    """Keeps up to `count` arrays by number, in an anonymous file in `folder` (None: the temporary folder).

    Child processes share the file, however they are started; any other copy starts empty. It has no name, so it
    vanishes with its last user, even if that is killed. After a failed write, it warns once and stops growing.
    """

    def __init__(self, count: int, folder: Path | None, inherited: Any = None) -> None:
        self._count, self._folder, self._growing = count, folder, True
        self._file: int | None = self._create() if inherited is None else inherited.detach()
        if self._file is not None:
            weakref.finalize(self, os.close, self._file)

    def __reduce__(self) -> Any:
        if self._file is None or context.get_spawning_popen() is None:
            return type(self), (self._count, self._folder)
        return type(self), (self._count, self._folder, reduction.DupFd(self._file))

    def get(self, number: int) -> np.ndarray | None:
        """Return a copy of an array, or None if it is absent."""
        if self._file is None:
            return None
        entry = _call_locked(os.pread, self._file, ENTRY_BYTES, number * ENTRY_BYTES)
        offset, dimensions, *shape = np.frombuffer(entry, np.int64).tolist()
        array = np.empty(shape[:dimensions], np.float32)
        return array if offset and os.preadv(self._file, [array.data], offset) == array.nbytes else None

    def put(self, number: int, array: np.ndarray) -> None:
        """Keep an array, if there is space."""
        if self._file is None or not self._growing:
            return
        try:
            self._append(self._file, number, np.ascontiguousarray(array, np.float32))
        except OSError as error:
            self._stop(error)

    def _append(self, file: int, number: int, array: np.ndarray) -> None:
        disk = os.fstatvfs(file)
        if disk.f_bavail * disk.f_frsize < array.nbytes + SPARE_BYTES:
            raise OSError("the disk is nearly full")
        _call_locked(_write_unless_present, file, number, array)

    def _create(self) -> int | None:
        try:
            if self._folder is not None:
                self._folder.mkdir(parents=True, exist_ok=True)
            with tempfile.TemporaryFile(dir=self._folder) as file:
                file.truncate(self._count * ENTRY_BYTES)
                return _call_locked(os.dup, file.fileno())  # some network file systems have no locks
        except OSError as error:
            self._stop(error)
            return None

    def _stop(self, error: OSError) -> None:
        raise_if_from_handler(error)
        self._growing = False
        LOGGER.warning(
            "cannot cache items in %s (%s), so they are decompressed in every epoch; choose another folder with %s",
            self._folder or "the temporary folder",
            error.strerror or error,
            "unpacked=" if self._folder else "TMPDIR",
        )


def _write_unless_present(file: int, number: int, array: np.ndarray) -> None:
    if any(os.pread(file, 8, number * ENTRY_BYTES)):  # another worker was quicker
        return
    offset = os.fstat(file).st_size
    entry = np.zeros(ENTRY_VALUES, np.int64)
    entry[: 2 + array.ndim] = offset, array.ndim, *array.shape
    if os.pwrite(file, array.data, offset) < array.nbytes:
        raise OSError("an item was only partly written")
    os.pwrite(file, entry.data, number * ENTRY_BYTES)


def _call_locked[T](function: Callable[..., T], file: int, *arguments: Any) -> T:
    """Return `function(file, *arguments)`, excluding other threads and processes.

    Unlike `flock`, `lockf` also separates those that inherited the file. This uses no context manager, because Ctrl-C
    can keep one from being left, and the next read would then wait forever.
    """
    return call_locked(_THREADS, lambda: _call_with_file_lock(function, file, *arguments))


def _call_with_file_lock[T](function: Callable[..., T], file: int, *arguments: Any) -> T:
    try:
        fcntl.lockf(file, fcntl.LOCK_EX)
        return function(file, *arguments)
    finally:
        fcntl.lockf(file, fcntl.LOCK_UN)
