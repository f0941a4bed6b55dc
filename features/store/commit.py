"""Writes files whole or not at all, and never over one another.

A file is written under a temporary name in its final folder, synced, closed, and then linked to its final name. `link`
and not `rename`: a rename over an existing file would take that file away from readers on other clients of a network
file system. If the process dies in between, at most a temporary file is left. `sweep` removes it later.
"""

import errno
import io
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from features.errors import NoSpace, StoreError
from features.utils.atomic import abandoned, make_folder, share, temporary_name

DAY = 86_400.0
# Errors of file systems without hard links: FUSE, exFAT, SMB, Lustre across metadata servers.
_NO_LINKS = {errno.EPERM, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS, errno.EXDEV, errno.EMLINK}
# Some network file systems cannot sync folders. Then a power failure may remove the name of a new file. The artifact
# counts as absent and is computed again.
_NO_FOLDER_SYNC = {errno.EINVAL, errno.ENOTSUP, errno.EBADF}
FULL = {errno.ENOSPC, errno.EDQUOT}
_READ_ONLY = {errno.EROFS, errno.EACCES, errno.EPERM}


class Disk:
    """All calls by which the store changes a disk, so that tests can let any of them fail. Each raises OSError."""

    write = staticmethod(os.write)  # may write the beginning only
    truncate = staticmethod(os.ftruncate)
    sync = staticmethod(os.fsync)
    close = staticmethod(os.close)  # network file systems may report a full disk only here
    link = staticmethod(os.link)  # fails if the new name exists
    replace = staticmethod(os.replace)
    unlink = staticmethod(os.unlink)
    make_folder = staticmethod(make_folder)

    def create(self, path: Path) -> int:
        """Open a new file for writing and reading. Fails if the name exists."""
        handle = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o666)
        share(path)
        return handle

    def sync_folder(self, path: Path) -> None:
        """Wait until the names in a folder are on the disk."""
        handle = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(handle)
        except OSError as error:
            if error.errno not in _NO_FOLDER_SYNC:
                raise
        finally:
            os.close(handle)


class File(io.FileIO):
    """A new file on a Disk. `write` always writes everything.

    `failure` is the first error. It is kept because a library may catch and ignore it. After it, nothing more is
    written, and `finish` raises it.
    """

    def __init__(self, disk: Disk, path: Path) -> None:
        super().__init__(disk.create(path), "r+b", closefd=False)
        self._disk = disk
        self.failure: BaseException | None = None
        self.written = 0

    def write(self, data: Any, /) -> int:
        """Write all of `data`. Returns its number of bytes."""
        view = memoryview(data).cast("B")
        self._attempt(lambda: self._write_all(view))
        return len(view)

    def truncate(self, size: int | None = None, /) -> int:
        """Cut or extend the file to `size` bytes, by default to the current position."""
        to = self.tell() if size is None else size
        self._attempt(lambda: self._disk.truncate(self.fileno(), to))
        return to

    def finish(self) -> None:
        """Sync and close the file. Raises its first failure."""
        if self.failure is not None:
            raise self.failure
        self._attempt(lambda: self._disk.sync(self.fileno()))
        self._attempt(self.close)

    def close(self) -> None:
        """Close the file, if it is open."""
        if not self.closed:
            handle = self.fileno()
            super().close()
            self._disk.close(handle)

    def _write_all(self, view: memoryview) -> None:
        while view:
            count = self._disk.write(self.fileno(), view)
            self.written += count
            view = view[count:]

    def _attempt(self, call: Callable[[], None]) -> None:
        if self.failure is not None:
            return
        try:
            call()
        except BaseException as error:
            self.failure = error
            raise


def _store_error(error: OSError, path: Path, written: int = 0) -> StoreError:
    """The StoreError for an OSError. For a full disk, it says how much was written and how much is free."""
    if error.errno in FULL:
        what = "quota used up" if error.errno == errno.EDQUOT else "disk full"
        existing = next(parent for parent in path.absolute().parents if parent.exists())
        free = shutil.disk_usage(existing).free
        return NoSpace(
            f"{what} after {written:,} bytes of {path.name}, {free:,} bytes free in {path.parent}; "
            "make room (features du shows what is large) or choose another store"
        )
    if error.errno in _READ_ONLY:
        return StoreError(f"cannot write {path} ({error.strerror}); the store is read-only here, use one of your own")
    return StoreError(f"cannot write {path} ({error.strerror or error}); check the disk and run again")


@contextmanager
def new_file(disk: Disk, final: Path) -> Iterator[File]:
    """A file that gets the name `final` when the block ends without an error. If the name exists, that file stays.

    Raises NoSpace or StoreError if the disk fails. If the block raises an error, the file is deleted.
    """
    with _temporary(disk, final) as (file, temporary):
        yield file
        file.finish()
        _publish(disk, temporary, final)


@contextmanager
def replacing_file(disk: Disk, final: Path) -> Iterator[File]:
    """Like `new_file`, but if the name exists, that file is replaced. For small files: roots and failures."""
    with _temporary(disk, final) as (file, temporary):
        yield file
        file.finish()
        with as_store_error(final):
            disk.replace(temporary, final)


@contextmanager
def _temporary(disk: Disk, final: Path) -> Iterator[tuple[File, Path]]:
    temporary = final.parent / temporary_name(final.name)
    with as_store_error(final):
        disk.make_folder(final.parent)
        file = File(disk, temporary)
    try:
        yield file, temporary
    except BaseException as error:
        # Errors here would hide the one that matters. `sweep` removes what is left.
        with suppress(OSError):
            file.close()
        with suppress(OSError):
            disk.unlink(temporary)
        if isinstance(file.failure, OSError):
            raise _store_error(file.failure, final, file.written) from error
        if file.failure is not None and file.failure is not error:
            raise file.failure from error
        raise
    with as_store_error(final):
        if temporary.exists():
            disk.unlink(temporary)
        disk.sync_folder(final.parent)


def _publish(disk: Disk, temporary: Path, final: Path) -> None:
    """Give a finished file its final name. If the name exists, keep that file: equal keys mean equal content."""
    with as_store_error(final):
        try:
            disk.link(temporary, final)
        except FileExistsError:
            if final.is_symlink() and not final.exists():  # a link to a file that is gone is no artifact
                disk.replace(temporary, final)
        except OSError as error:
            # A network file system may make the link and lose the answer. Then the file has two names.
            if temporary.stat().st_nlink == 2:
                return
            if error.errno not in _NO_LINKS:
                raise
            # Without links, two writers at the same moment may replace each other's file. Both files are equal.
            if not final.exists():
                disk.replace(temporary, final)


def delete(path: Path) -> None:
    """Delete a file, unless it is gone already. Raises StoreError if it cannot be deleted."""
    with as_store_error(path), suppress(FileNotFoundError):
        path.unlink()


@contextmanager
def as_store_error(path: Path) -> Iterator[None]:
    """Raise an OSError of the block as StoreError or NoSpace, with advice. `path` is what could not be written."""
    try:
        yield
    except OSError as error:
        raise _store_error(error, path) from error


def sweep(disk: Disk, folder: Path, older: float = DAY) -> list[Path]:
    """Remove the temporary files that killed writers left `older` seconds ago. Returns the removed files."""
    removed = []
    for path in abandoned(folder, older):
        with suppress(OSError):  # its writer, or another sweep, was faster; or only its owner may remove it
            disk.unlink(path)
            removed.append(path)
    return removed
