"""Source files for FFmpeg and Pillow, which take a failed read for damage or for the end of the file.

Error codes cannot tell these apart: the Matroska demuxer reports none, and libtiff the same for both. So the libraries
read through Python, and a system error replaces whatever they have made of it.
"""

import errno
import io
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from features.errors import Transient
from features.utils.process.signal_errors import raise_if_from_handler

# What a seek gives for an offset from a damaged file.
INVALID_OFFSET = (errno.EINVAL, errno.EOVERFLOW)


def unreadable_error(path: Path, error: OSError) -> Transient:
    """Build the error for a file or folder that exists but cannot be read. A signal handler's is raised instead."""
    raise_if_from_handler(error)
    return Transient(f"{path}: cannot be read ({error.strerror}); check its permissions and its disk")


class VideoFile(io.FileIO):
    """A file for PyAV, which raises its exceptions as soon as FFmpeg returns. A system error is Transient.

    It is raised once, and the file ends there: a demuxer may read on, and PyAV would print each further exception.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._has_failed = False
        try:
            super().__init__(str(path.absolute()))  # FFmpeg detects some formats by the suffix of this name
        except OSError as error:
            raise self._failure(error) from None

    def read(self, size: int | None = -1, /) -> bytes:
        """Return up to `size` bytes. Raises Transient for a system error, and returns no bytes from then on."""
        if self._has_failed:
            return b""
        try:
            return super().read(size)
        except OSError as error:
            raise self._failure(error) from None

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        """Return the new position, or FFmpeg's error code for an invalid one."""
        try:
            return super().seek(offset, whence)
        except OSError as error:
            if self._has_failed or error.errno in INVALID_OFFSET:
                return -errno.EINVAL
            raise self._failure(error) from None

    def _failure(self, error: OSError) -> Transient:
        self._has_failed = True
        return unreadable_error(self._path, error)


class _RawImageFile(io.FileIO):
    """A file that keeps the error of a failed read."""

    error: OSError | None = None

    def readinto(self, buffer: Any, /) -> int:
        try:
            return super().readinto(buffer)
        except OSError as error:
            self.error = error
            raise

    def readall(self) -> bytes:
        try:
            return super().readall()
        except OSError as error:
            self.error = error
            raise

    def fileno(self) -> int:
        raise io.UnsupportedOperation  # libtiff would read from the descriptor itself


class _ImageFile(io.BufferedReader):
    def __repr__(self) -> str:
        return repr(self.name)  # for Pillow's messages


@contextmanager
def open_image_file(path: Path) -> Iterator[io.BufferedReader]:
    """Open a file for Pillow. If a read has failed, the block ends with that OSError."""
    raw = _RawImageFile(str(path))
    with _ImageFile(raw) as file:
        try:
            yield file
        finally:
            if raw.error:
                raise OSError(raw.error.errno, raw.error.strerror, raw.name)
