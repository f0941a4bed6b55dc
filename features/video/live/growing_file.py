"""A replacement for FFmpeg's `follow` option, with which the Matroska demuxer silently skips what it fails to read."""

import errno
import io
import os
import time
from collections.abc import Callable
from pathlib import Path

from features.video.decoding.source_file import INVALID_OFFSET, VideoFile

MATROSKA_SIGNATURE = b"\x1a\x45\xdf\xa3"
POLL_SECONDS = 0.01


def is_matroska(path: Path) -> bool:
    """Return whether a file is Matroska or WebM. The suffix decides if its recorder has written nothing yet."""
    with VideoFile(path) as file:
        start = file.read(len(MATROSKA_SIGNATURE))
    return start == MATROSKA_SIGNATURE if start else path.suffix.lower() in (".mkv", ".webm")


class GrowingFile(io.FileIO):
    """A file for PyAV that ends at a system error, or if it has not grown for `wait` seconds.

    `on_error` gets the OSError or TimeoutError. Raising them would lose the frames that FFmpeg still holds.
    """

    def __init__(self, path: Path, wait: float, on_error: Callable[[Exception], None]) -> None:
        super().__init__(str(path))
        self._has_failed = False
        self._wait = wait
        self._on_error = on_error
        self._size_at_timeout: int | None = None
        self._interrupt: BaseException | None = None

    def read(self, size: int | None = -1, /) -> bytes:
        """Return up to `size` bytes, and wait for them if necessary. No bytes mean the end; it never raises."""
        if self._has_failed:
            return b""
        try:
            return self._wait_for_data(size)
        except OSError as error:
            self._on_error(error)
        except (KeyboardInterrupt, SystemExit) as interrupt:  # PyAV would ignore it
            self._interrupt = interrupt
        self._has_failed = True
        return b""

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        """Return the new position, or an error code for FFmpeg."""
        try:
            return super().seek(offset, whence)
        except OSError as error:
            if error.errno not in INVALID_OFFSET:
                self._has_failed = True
                self._on_error(error)
            return -errno.EINVAL

    def __exit__(self, *_: object) -> None:
        self.close()
        if self._interrupt:
            raise self._interrupt

    def _wait_for_data(self, size: int | None) -> bytes:
        deadline = time.monotonic() + self._wait
        while not (data := super().read(size)):
            file_size = os.fstat(self.fileno()).st_size
            # The demuxer tries several times at the end, which must not multiply the wait.
            if file_size == self._size_at_timeout or time.monotonic() > deadline:
                self._size_at_timeout = file_size
                self._on_error(TimeoutError(f"no data for {self._wait:.0f} s"))
                break
            time.sleep(POLL_SECONDS)
        return data
