"""The files of the scan cache. Each line is JSON and says what was found in one source.

    <store>/sources/<host>-<pid>-<random>.jsonl   one segment per writing process, only ever appended to
    <store>/sources/snapshot.npz                  the numbers of all lines as columns, and where each line begins

The snapshot is made from the segments, and may be deleted. If the segments are deleted, videos are scanned again.
Lines that were cut by a crash are ignored. Of several lines with the same signature, the latest counts.
"""

import errno
import json
import os
import secrets
import socket
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import StoreError
from features.store.commit import Disk, replacing_file
from features.utils.safe_read import readable
from features.video.index import Index, displayed
from features.video.scan_lines import is_outdated
from features.video.source import halves

# When more bytes than this are not in the snapshot, a new one is made. That is about 10,000 lines.
COMPACT_BYTES = 4 << 20

# Earlier versions discard a snapshot whose `rows` have other columns. So those that they lack are a second array.
SHARED_COLUMNS = np.dtype(
    [
        ("signature", np.uint64, (2,)),
        ("digest", "V32"),
        ("frames", np.int64),
        ("height", np.int32),
        ("width", np.int32),
        ("rate", np.float64),
        ("failed", np.bool_),
        ("settled", np.bool_),
        ("time", np.float64),
        ("segment", np.int32),
        ("offset", np.int64),
        ("length", np.int32),
    ]
)
# See `features.video.scan_lines`. Digest and size equal those above if the line has no display.
DISPLAY_COLUMNS = np.dtype(
    [
        ("outdated", np.bool_),
        ("display_digest", "V32"),
        ("display_height", np.int32),
        ("display_width", np.int32),
    ]
)
ROW = np.dtype([*SHARED_COLUMNS.descr, *DISPLAY_COLUMNS.descr])


@dataclass(frozen=True)
class ScanTable:
    """The numbers of all lines.

    segments    name -> number of its bytes that are in the table; the column `segment` is a position in this mapping
    signatures  uint64 (n, 2): sorted, without duplicates
    rows        ROW (n,)
    """

    segments: Mapping[str, int]
    signatures: np.ndarray
    rows: np.ndarray

    def find(self, signatures: np.ndarray) -> np.ndarray:
        """int64 (n,): the row of each signature (uint64 (n, 2)), -1 if there is none."""
        if not len(self.rows):
            return np.full(len(signatures), -1, np.int64)
        # The first half of a signature finds the row, the second half confirms it. If two signatures have the same
        # first half (once in 10^7 stores of a million files), one of them is scanned in every run.
        order = np.argsort(signatures[:, 0])
        found = np.empty(len(signatures), np.int64)
        places = np.searchsorted(self.signatures[:, 0], signatures[order, 0])
        found[order] = np.minimum(places, len(self.rows) - 1)
        return np.where((self.signatures[found] == signatures).all(axis=1), found, -1)


EMPTY = ScanTable({}, np.empty((0, 2), np.uint64), np.empty(0, ROW))


class ScanLog:
    """The segments and the snapshot in one folder. Segments in `others` are read, too."""

    def __init__(self, folder: Path, others: Sequence[Path] = ()) -> None:
        self.folder = folder
        self._others = others
        self._segment = ""

    def append(self, *lines: Mapping[str, Any]) -> None:
        """Add lines to the segment of this process.

        Raises StoreError if the folder cannot be written.
        """
        data = b"".join(json.dumps(line, separators=(",", ":")).encode() + b"\n" for line in lines)
        mine = f"{socket.gethostname()}-{os.getpid()}-"
        if not self._segment.startswith(mine):  # the first line of this process, which may be a fork
            self._segment = ""
        try:
            if not self._segment:
                Disk().make_folder(self.folder)
                self._segment = f"{mine}{secrets.token_hex(4)}.jsonl"
                os.close(Disk().create(self.folder / self._segment))
            with (self.folder / self._segment).open("ab", buffering=0) as file:
                if file.write(data) != len(data):
                    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        except OSError as error:
            self._segment = ""  # a line that was cut must stay the last of its segment
            raise StoreError(f"{self.folder} cannot be written ({error.strerror}); check its disk and rights") from None

    def load(self) -> ScanTable:
        """The table of all lines. Makes a new snapshot if many lines are not in the old one."""
        # A segment in another folder is named by its whole path. So `folder / name` is right for both.
        elsewhere = (path.absolute() for folder in self._others for path in folder.glob("*.jsonl"))
        paths = {path.name: path for path in self.folder.glob("*.jsonl")} | {str(path): path for path in elsewhere}
        sizes = {name: path.stat().st_size for name, path in paths.items() if path.is_file()}
        table = self._snapshot(sizes)
        missing = sum(size - table.segments.get(name, 0) for name, size in sizes.items())
        if not missing:
            return table
        table = _extended(table, sizes, self._new_lines(table, sizes))
        if missing > COMPACT_BYTES:
            with suppress(StoreError):  # the snapshot only saves time
                self._write_snapshot(table)
        return table

    def line(self, table: ScanTable, row: int) -> dict[str, Any]:
        """The line of a row. Empty if its segment was deleted meanwhile."""
        place = table.rows[row]
        path = self.folder / list(table.segments)[place["segment"]]
        with suppress(OSError, ValueError):
            return dict(json.loads(_bytes_between(path, place["offset"], place["offset"] + place["length"])))
        return {}

    def _new_lines(self, table: ScanTable, sizes: Mapping[str, int]) -> Iterator[tuple[str, list[tuple[int, bytes]]]]:
        """The complete lines of each segment that are not in the table, with their offsets."""
        for name in sizes:
            begin = table.segments.get(name, 0)
            read = partial(_bytes_between, start=begin, stop=sizes[name])
            data = next(readable([self.folder / name], read), b"")
            lines = []
            for line in data[: data.rfind(b"\n") + 1].splitlines(keepends=True):
                lines.append((begin, line))
                begin += len(line)
            yield name, lines

    def _snapshot(self, sizes: Mapping[str, int]) -> ScanTable:
        """The last snapshot. Empty if there is none, or if it names segments that are gone."""
        try:
            with (self.folder / "snapshot.npz").open("rb") as file, np.load(file, allow_pickle=False) as kept:
                segments = dict(zip(map(str, kept["names"]), map(int, kept["covered"]), strict=True))
                shared, display = kept["rows"], kept["display"]
        except (OSError, ValueError, KeyError, EOFError, zipfile.BadZipFile):
            return EMPTY
        if (shared.dtype, display.dtype, shared.shape) != (SHARED_COLUMNS, DISPLAY_COLUMNS, display.shape):
            return EMPTY
        if any(sizes.get(name, -1) < covered for name, covered in segments.items()):
            return EMPTY
        rows = np.empty(len(shared), ROW)
        for part in (shared, display):
            rows[list(part.dtype.names)] = part
        return ScanTable(segments, np.ascontiguousarray(rows["signature"]), rows)

    def _write_snapshot(self, table: ScanTable) -> None:
        names, covered = np.array(list(table.segments), np.str_), np.array(list(table.segments.values()), np.int64)
        with replacing_file(Disk(), self.folder / "snapshot.npz") as file:
            shared, display = (_columns(table.rows, kind) for kind in (SHARED_COLUMNS, DISPLAY_COLUMNS))
            np.savez(file, names=names, covered=covered, rows=shared, display=display)


def _columns(rows: np.ndarray, kind: np.dtype) -> np.ndarray:
    return rows[list(kind.names or ())].astype(kind)


def _bytes_between(path: Path, start: int, stop: int) -> bytes:
    with path.open("rb") as file:
        file.seek(start)
        return file.read(stop - start)


def _extended(
    table: ScanTable, sizes: Mapping[str, int], new: Iterator[tuple[str, list[tuple[int, bytes]]]]
) -> ScanTable:
    """The table with new lines."""
    covered = dict(table.segments)
    places = {name: number for number, name in enumerate([*covered, *(name for name in sizes if name not in covered)])}
    added = []
    for name, lines in new:
        covered[name] = lines[-1][0] + len(lines[-1][1]) if lines else covered.get(name, 0)
        added += [row for begin, line in lines if (row := _as_row(line, places[name], begin))]
    rows = np.concatenate([table.rows, np.array(added, ROW)])
    signatures = np.ascontiguousarray(rows["signature"])
    order = np.lexsort((rows["time"], signatures[:, 1], signatures[:, 0]))
    last = np.append((signatures[order[1:]] != signatures[order[:-1]]).any(axis=1), True)[: len(order)]
    kept = order[last]
    return ScanTable({name: covered[name] for name in places}, signatures[kept], rows[kept])


def _as_row(line: bytes, segment: int, offset: int) -> tuple[Any, ...] | None:
    """The numbers of a line as a ROW. None for a line that is not whole."""
    try:
        value = json.loads(line)
        index = value.get("index") or {"frames": 0, "height": 0, "width": 0}
        rate = value.get("rate")
        if rate is None:  # an earlier version wrote the line
            rate = Index.from_json(index).rate if "seconds" in index else 0.0
        display = value.get("display")
        return (
            halves(bytes.fromhex(value["signature"]))[0],
            bytes.fromhex(value["digest"]),
            index["frames"],
            index["height"],
            index["width"],
            rate,
            "problem" in value,
            value["settled"],
            value["time"],
            segment,
            offset,
            len(line),
            is_outdated(value),
            bytes.fromhex(displayed(value["digest"]) if display else value["digest"]),
            (display or index)["height"],
            (display or index)["width"],
        )
    except (ValueError, KeyError, IndexError, TypeError, AttributeError):
        return None
