"""Byte-range reads from local files and fsspec URLs."""

import io
import os
import weakref
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, BinaryIO

from features.errors import Damaged
from features.store.commit import as_store_error
from features.store.sharing.retry import call_with_retries, open_filesystem, web_page_error
from features.utils.files.system_errors import naming_file

# Ranges separated by at most this many bytes are merged: another request costs more than the gap.
_MAX_GAP = 65_536
# Read-ahead for sequential reads from a server, in bytes.
_READ_AHEAD = 4 * 2**20
_MAX_READ_AHEAD = 20 * 2**20


class LocalRanges:
    """A local file, read with `pread` so that threads can share it."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._handle: int | None = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        # Unlike `__del__`, a finalizer needs no module's globals, which are cleared at exit.
        self._close_handle = weakref.finalize(self, os.close, self._handle)
        self._close_handle.atexit = False  # a program's own exit handlers may still read
        with naming_file(path):
            self.size = os.fstat(self._handle).st_size

    def read(self, start: int, stop: int) -> bytes:
        """Read the bytes from `start` to `stop`. Raises Damaged if the file is too short."""
        assert self._handle is not None
        parts: list[bytes] = []
        while start < stop:
            try:
                part = os.pread(self._handle, stop - start, start)
            except OSError as error:  # `naming_file` would cost as much as a small read
                error.filename = self._path
                raise
            if not part:
                raise Damaged._with_remedy(
                    f"{self._path} ends at byte {start:,}, expected {stop:,}", "run `features verify` for details"
                )
            parts.append(part)
            start += len(part)
        return parts[0] if len(parts) == 1 else b"".join(parts)

    def close(self) -> None:
        """Close the file."""
        self._handle = None
        self._close_handle()


class RemoteRanges:
    """A file at an fsspec URL (`https://...`, `s3://...`, `hf://...`).

    Each range is one request, and sequential reads prefetch the next 4 MB. If the server reports no size or ignores
    range requests, the file is downloaded to a temporary copy that lasts until it is closed.

    Raises FileNotFoundError if the file does not exist, and Unreachable if the server fails.
    """

    def __init__(self, address: str) -> None:
        self._address = address
        self._copy: LocalRanges | None = None
        self._filesystem, self._path = open_filesystem(address)
        info = call_with_retries(address, lambda: self._filesystem.info(self._path))
        if info.get("mimetype") == "text/html":
            raise web_page_error(address)
        if info.get("size") is None:
            self._copy = _temporary_copy(lambda file: call_with_retries(address, lambda: self._download(file)))
        self.size = int(info["size"]) if self._copy is None else self._copy.size
        self._read_ahead = _READ_AHEAD
        self._last = (0, 0)
        self._buffer = (0, b"")

    def read(self, start: int, stop: int) -> bytes:
        """Read the bytes from `start` to `stop`. Raises Unreachable if the response has the wrong length."""
        if self._copy is not None:
            return self._copy.read(start, stop)
        sequential = self._last[0] <= start <= self._last[1] + _MAX_GAP and self._last[1] > 0
        self._last = start, stop
        first, buffer = self._buffer
        if not first <= start <= stop <= first + len(buffer):
            if not sequential:
                return self._fetch_with_retries(start, stop)
            buffered = buffer[start - first :] if first <= start else b""
            buffer = buffered + self._fetch_with_retries(start + len(buffered), min(stop + self._read_ahead, self.size))
            first, self._buffer = start, (start, buffer)
        return buffer[start - first : stop - first]

    def expect(self, size: int) -> None:
        """Read further ahead if the next reads will cover up to `size` bytes in small steps."""
        self._read_ahead = min(max(_READ_AHEAD, size), _MAX_READ_AHEAD)

    def _fetch_with_retries(self, start: int, stop: int) -> bytes:
        return call_with_retries(self._address, lambda: self._fetch_range(start, stop)) if start < stop else b""

    def _fetch_range(self, start: int, stop: int) -> bytes:
        """Fetch a byte range; if the server sends the whole file instead, keep it as a local copy."""
        # With `start` and `end`, fsspec's HTTP client discards a whole file that a server sends for the range.
        is_web = "http" in self._filesystem.protocol
        window = {"headers": {"Range": f"bytes={start}-{stop - 1}"}} if is_web else {"start": start, "end": stop}
        data = bytes(self._filesystem.cat_file(self._path, **window))
        if len(data) == self.size > stop - start:  # simple web servers send the whole file
            self._copy = _temporary_copy(lambda file: file.write(data))
            return data[start:stop]
        if len(data) != stop - start:
            raise ConnectionResetError(f"received {len(data):,} bytes, expected {stop - start:,}")
        return data

    def _download(self, file: BinaryIO) -> None:
        file.seek(0)
        file.truncate()
        self._filesystem.get_file(self._path, file)

    def close(self) -> None:
        """Delete the temporary copy, if any."""
        if self._copy is not None:
            self._copy.close()


Ranges = LocalRanges | RemoteRanges


def _temporary_copy(fill: Callable[[BinaryIO], object]) -> LocalRanges:
    """Return an anonymous temporary file written by `fill`. Raises NoSpace if the disk is full."""
    with NamedTemporaryFile() as file, as_store_error(Path(file.name)):
        fill(file)  # type: ignore[arg-type]
        file.flush()
        return LocalRanges(file.name)


class RangesFile(io.RawIOBase):
    """A read-only file object over byte ranges, for HDF5."""

    def __init__(self, ranges: Ranges) -> None:
        self._ranges, self._position = ranges, 0

    def readable(self) -> bool:
        """Return True."""
        return True

    def seekable(self) -> bool:
        """Return True."""
        return True

    def seek(self, to: int, whence: int = os.SEEK_SET) -> int:
        """Set the position and return it."""
        self._position = to + {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self._ranges.size}[whence]
        return self._position

    def readinto(self, into: Any) -> int:
        """Fill the buffer as far as possible and return the number of bytes read."""
        stop = min(self._position + len(into), self._ranges.size)
        data = self._ranges.read(self._position, stop) if self._position < stop else b""
        into[: len(data)] = data
        self._position += len(data)
        return len(data)

    def close(self) -> None:
        """Close the file and the underlying ranges."""
        self._ranges.close()
        super().close()


def is_remote(address: str | Path) -> bool:
    """Return whether `address` is an fsspec URL rather than a local path."""
    return isinstance(address, str) and ("://" in address or "::" in address)


def open_ranges(address: str | Path) -> Ranges:
    """Open a local path or fsspec URL for range reads."""
    return RemoteRanges(str(address)) if is_remote(address) else LocalRanges(str(address))


def merge_spans(spans: Sequence[tuple[int, int]], gap: int = _MAX_GAP) -> list[tuple[int, int]]:
    """Sort (start, stop) spans and merge those separated by at most `gap` bytes."""
    result: list[tuple[int, int]] = []
    for start, stop in sorted(spans):
        if result and start - result[-1][1] <= gap:
            result[-1] = result[-1][0], max(stop, result[-1][1])
        else:
            result.append((start, stop))
    return result
