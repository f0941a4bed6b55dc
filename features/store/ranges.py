"""Reads byte ranges of a file, local or behind an fsspec address."""

import io
import os
from collections.abc import Callable, Sequence
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, BinaryIO

from features.errors import Damaged
from features.store.commit import as_store_error
from features.store.retry import answer, page, remote

# Two ranges with a smaller gap are read as one: a request costs more than the bytes between them.
_GAP = 65_536
# So much more is read from a server by who reads a file from front to back.
_AHEAD = 4 * 2**20


class LocalRanges:
    """A local file. It is read with `pread`, so threads can share it."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._handle: int | None = None
        self._handle = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self.size = os.fstat(self._handle).st_size

    def read(self, start: int, stop: int) -> bytes:
        """The bytes from `start` to `stop`. Raises Damaged if the file is shorter."""
        assert self._handle is not None
        parts: list[bytes] = []
        while start < stop:
            part = os.pread(self._handle, stop - start, start)
            if not part:
                raise Damaged(f"{self._path} ends at byte {start:,}, {stop:,} expected; features verify says more")
            parts.append(part)
            start += len(part)
        return parts[0] if len(parts) == 1 else b"".join(parts)

    def close(self) -> None:
        """Close the file."""
        handle, self._handle = self._handle, None
        if handle is not None:
            os.close(handle)

    def __del__(self) -> None:
        self.close()


class RemoteRanges:
    """A file behind an fsspec address (`https://...`, `s3://...`, `hf://...`).

    Each range is one request. A range that goes on where the last one ended brings the next 4 MB along. If the server
    does not tell the size, or sends the whole file for a range, a copy is kept on the disk until the file is closed.

    Raises FileNotFoundError if there is no such file, and Unreachable if the server fails.
    """

    def __init__(self, address: str) -> None:
        self._address = address
        self._copy: LocalRanges | None = None
        self._system, self._path = remote(address)
        info = answer(address, lambda: self._system.info(self._path))
        if info.get("mimetype") == "text/html":
            raise page(address)
        if info.get("size") is None:
            self._copy = _copied(lambda file: answer(address, lambda: self._fetch(file)))
        self.size = int(info["size"]) if self._copy is None else self._copy.size
        self._last = (0, 0)
        self._held = (0, b"")

    def read(self, start: int, stop: int) -> bytes:
        """The bytes from `start` to `stop`. Raises Unreachable if the server sends others."""
        if self._copy is not None:
            return self._copy.read(start, stop)
        goes_on = self._last[0] <= start <= self._last[1] + _GAP and self._last[1] > 0
        self._last = start, stop
        first, held = self._held
        if not first <= start <= stop <= first + len(held):
            if not goes_on:
                return self._ask(start, stop)
            known = held[start - first :] if first <= start else b""
            held = known + self._ask(start + len(known), min(stop + _AHEAD, self.size))
            first, self._held = start, (start, held)
        return held[start - first : stop - first]

    def _ask(self, start: int, stop: int) -> bytes:
        return answer(self._address, lambda: self._range(start, stop)) if start < stop else b""

    def _range(self, start: int, stop: int) -> bytes:
        found = bytes(self._system.cat_file(self._path, start=start, end=stop))
        if len(found) == self.size > stop - start:  # simple web servers send the whole file
            self._copy = _copied(lambda file: file.write(found))
            return found[start:stop]
        if len(found) != stop - start:
            raise ConnectionResetError(f"{len(found):,} bytes came where {stop - start:,} were asked for")
        return found

    def _fetch(self, file: BinaryIO) -> None:
        file.seek(0)
        file.truncate()
        self._system.get_file(self._path, file)

    def close(self) -> None:
        """Delete the copy, if there is one."""
        if self._copy is not None:
            self._copy.close()


Ranges = LocalRanges | RemoteRanges


def _copied(fill: Callable[[BinaryIO], object]) -> LocalRanges:
    """A file without a name, which is gone when it is closed. `fill` writes it. Raises NoSpace if the disk is full."""
    with NamedTemporaryFile() as file, as_store_error(Path(file.name)):
        fill(file)  # type: ignore[arg-type]
        file.flush()
        return LocalRanges(file.name)


class RangesFile(io.RawIOBase):
    """Ranges as a file to read, for HDF5."""

    def __init__(self, ranges: Ranges) -> None:
        self._ranges, self._at = ranges, 0

    def readable(self) -> bool:
        """True."""
        return True

    def seekable(self) -> bool:
        """True."""
        return True

    def seek(self, to: int, whence: int = os.SEEK_SET) -> int:
        """Go to a place, and return it."""
        self._at = to + {os.SEEK_SET: 0, os.SEEK_CUR: self._at, os.SEEK_END: self._ranges.size}[whence]
        return self._at

    def readinto(self, into: Any) -> int:
        """Read as many bytes as fit, and return their number."""
        stop = min(self._at + len(into), self._ranges.size)
        found = self._ranges.read(self._at, stop) if self._at < stop else b""
        into[: len(found)] = found
        self._at += len(found)
        return len(found)

    def close(self) -> None:
        """Close the ranges, too."""
        self._ranges.close()
        super().close()


def is_remote(address: str | Path) -> bool:
    """True for an fsspec address, False for a path."""
    return isinstance(address, str) and ("://" in address or "::" in address)


def open_ranges(address: str | Path) -> Ranges:
    """Open a local path or an fsspec address."""
    return RemoteRanges(str(address)) if is_remote(address) else LocalRanges(str(address))


def merged(spans: Sequence[tuple[int, int]], gap: int = _GAP) -> list[tuple[int, int]]:
    """Spans (start, stop) in order. Neighbours with a gap of at most `gap` are joined."""
    found: list[tuple[int, int]] = []
    for start, stop in sorted(spans):
        if found and start - found[-1][1] <= gap:
            found[-1] = found[-1][0], max(stop, found[-1][1])
        else:
            found.append((start, stop))
    return found
