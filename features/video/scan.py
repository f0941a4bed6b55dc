"""The scan cache: remembers what was found in each source, so that a source is hashed and decoded only once.

A path is known by its signature (real path, size, times, inode). If the signature changed (the file was moved, copied
or touched), the file is hashed again. If its content is known, it need not be decoded.

A file that was less than two seconds old when it was hashed may have changed since, with the same signature. It is
hashed again when it is next asked for, and trusted from then on.
"""

import random
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import compress
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import SourceError, StoreError, Transient
from features.store.remote import RemoteStore
from features.store.store import Store
from features.video.decoder import Limits
from features.video.index import Index, corrected
from features.video.legacy import doubtful
from features.video.reading import LIMITS, make_index
from features.video.scan_lines import index_fields, index_in, is_outdated, need_no_display
from features.video.scan_log import ROW, ScanLog, ScanTable
from features.video.source import (
    EARLIER,
    FORMER,
    Signature,
    earlier_signatures_of,
    halves,
    require_same,
    signature_of,
    signatures_of,
    source_digest,
)

# Headers that are read before the result is saved, so that an interrupted run loses little.
REVIEWED_AT_ONCE = 4096


@dataclass(frozen=True)
class Scan:
    """What the scan cache knows of many paths, one row for each.

    known           bool (n,): scanned before, and not changed since
    digests         64 hex digits of the source; "" if not known
    problems        why the source cannot be used; "" if it can be used, or is not known
    frames          int64 (n,): number of frames; 0 if not known or not usable
    heights, widths int32 (n,): pixels of a frame after rotation; 0 if not known or not usable
    rates           float64 (n,): see `features.video.rate.steady_rate`; 0 if not known or not usable
    """

    known: np.ndarray
    digests: Sequence[str]
    problems: Sequence[str]
    frames: np.ndarray
    heights: np.ndarray
    widths: np.ndarray
    rates: np.ndarray


class ScanCache:
    """The scan cache in a folder. It sees what other processes add when `lookup` or `unusable` is called.

    It also reads the scan caches in the folders `others`, and writes nothing there. With `as_stored`, it returns
    digests, sizes and indexes as `Index.as_stored` has them.
    """

    def __init__(self, folder: Path, others: Sequence[Path] = (), as_stored: bool = False) -> None:
        self._as_stored = as_stored
        self._log = ScanLog(folder, others)
        self._added: dict[bytes, dict[str, Any]] = {}

    def lookup(self, paths: Sequence[Path], recheck: float = 0.0, as_stored: Sequence[bool] | bool = False) -> Scan:
        """What is known of these paths, without reading the files. About ten seconds for a million paths.

        `recheck` (0 to 1) is the share of the known files that are hashed all the same, chosen at random. If the bytes
        of one differ, it counts as not known.

        `as_stored` asks for the stored reading of single paths. For the others, the header of a video that an earlier
        version indexed is read once.
        """
        self._refresh()
        signatures, exists = signatures_of(paths)
        rows = self._table.find(signatures)
        self._take_over(paths, signatures, rows, np.flatnonzero(exists & (rows < 0)))
        rows[~exists] = -1
        self._forget_changed(paths, rows, recheck)
        stored = np.broadcast_to(np.asarray(as_stored, bool) | self._as_stored, len(rows))
        self._review_outdated(paths, signatures, rows, stored)
        known = rows >= 0

        def column(name: str) -> np.ndarray:
            found = np.zeros(len(rows), ROW[name])
            found[known] = self._table.rows[name][rows[known]]
            if name in ("digest", "height", "width"):
                adjusted = known & ~stored
                found[adjusted] = self._table.rows[f"display_{name}"][rows[adjusted]]
            return found

        digests, problems = _hex(column("digest")), [""] * len(rows)
        for position in np.flatnonzero(~known):
            digests[position] = ""
        for position in np.flatnonzero(column("failed")):
            problems[position] = str(self._log.line(self._table, int(rows[position])).get("problem", ""))
        return Scan(known, digests, problems, *map(column, ("frames", "height", "width", "rate")))

    def index(self, path: Path) -> Index | None:
        """The index of a source. None if its content was never decoded, or cannot be used."""
        line = self._line(path) or self._line_by_content(path)
        if not line.get("index"):
            return None
        if self._as_stored:
            return Index.from_json(line["index"])
        if is_outdated(line) and (signature := signature_of(path)):
            return index_in(line) if self._confirm([path], [signature.value], [line])[0] else None
        return index_in(line)

    def problem(self, path: Path) -> str:
        """Why a source cannot be used. "" if it can be used, or is not known."""
        line = self._line(path)
        return "" if is_outdated(line) else str(line.get("problem", ""))

    def digest(self, path: Path) -> str:
        """The digest of a file or folder. "" if it is not known, or has changed."""
        return str(self._line(path).get("digest", ""))

    def former(self, path: Path) -> bool:
        """True if an earlier version has read a source."""
        if is_outdated(self._found(signature_of(path)) or self._found(signature_of(path, "spelled"))):
            return True
        return any(self._found(signature_of(path, edition)) for edition in FORMER)

    def unusable(self) -> set[str]:
        """The digests of all sources that cannot be used."""
        self._refresh()
        digests, failed = self._table.rows["digest"], self._table.rows["failed"]
        return set(_hex(digests[failed])) - set(_hex(digests[~failed]))

    def index_by_digest(self, digest: str) -> Index | None:
        """The index of a source with this digest, wherever it was when it was decoded. None if it never was."""
        if line := self._line_with("digest", digest):
            return Index.from_json(line["index"])
        line = self._line_with("display_digest", digest)
        return index_in(line) if line else None

    def _line_with(self, column: str, digest: str) -> dict[str, Any]:
        """A line of a usable source with this digest, if possible one that is not outdated. Empty if there is none."""
        rows = self._table.rows
        same = np.flatnonzero((rows["frames"] > 0) & (rows[column] == np.void(bytes.fromhex(digest))))
        current = same[~rows["outdated"][same]]
        return self._log.line(self._table, int((current if len(current) else same)[-1])) if len(same) else {}

    def make_index(self, path: Path, limits: Limits = LIMITS) -> Index:
        """Decode a source, and remember its index, or why it cannot be used.

        Raises SourceError if it cannot be used. Raises Transient, which is not remembered, if the file changes while it
        is read, or if the decoder crashes, hangs or runs out of memory.
        """
        before, moment = signature_of(path), time.time_ns()
        problem: SourceError | None = None
        try:
            index = make_index(path, limits)
        except SourceError as error:
            problem = error
        require_same(path, before)
        if problem is None:
            self.add(path, index, moment)
            return index.as_stored() if self._as_stored else index
        if not isinstance(problem, Transient):
            self.add_problem(path, str(problem), moment)
        raise problem

    def make_digest(self, path: Path) -> str:
        """Hash a published file, or a folder of files, and remember the digest. It is not decoded.

        Raises SourceError if it cannot be read, or if it changes while it is read.
        """
        before, moment = signature_of(path), time.time_ns()
        digest = source_digest(path)
        require_same(path, before)
        self._remember(before, digest, moment)
        return digest

    def add(self, path: Path, index: Index, moment: int | None = None) -> None:
        """Remember an index that was made at `moment` (nanoseconds; default: now)."""
        self._remember(signature_of(path), index.as_stored().digest, moment, **index_fields(index))

    def add_problem(self, path: Path, reason: str, moment: int | None = None) -> None:
        """Remember why a source cannot be used. A source that is missing or cannot be read is not remembered."""
        with suppress(SourceError):
            self._remember(signature_of(path), source_digest(path), moment, problem=reason, display={})

    def _remember(self, signature: Signature | None, digest: str, moment: int | None, **found: Any) -> None:
        if signature is None:
            return
        settled = signature.settled(time.time_ns() if moment is None else moment)
        line = {"signature": signature.value.hex(), "digest": digest, "time": time.time(), "settled": settled, **found}
        self._log.append(line)
        self._added[signature.value] = line

    def _line_by_content(self, path: Path) -> dict[str, Any]:
        """The line of a path that is not known, found by its digest. It is remembered for the path."""
        if not (self._table.rows["frames"] > 0).any():
            return {}
        before, moment = signature_of(path), time.time_ns()
        try:
            content = source_digest(path)
        except SourceError:
            return {}
        line = self._line_with("digest", corrected(content)) or self._line_with("digest", content)
        if not line or before is None or signature_of(path) != before or doubtful(path, line):
            return {}
        with suppress(StoreError):  # if the store cannot be written, this is done again next time
            self._remember(before, line["digest"], moment, **_findings(line))
        return {**line, "settled": before.settled(moment)}

    def _review_outdated(
        self, paths: Sequence[Path], signatures: np.ndarray, rows: np.ndarray, stored: np.ndarray
    ) -> None:
        """Set the rows to -1 whose outdated lines may be wrong: failures, and sources that may need a `Display`."""
        known = np.flatnonzero(rows >= 0)
        outdated = known[self._table.rows["outdated"][rows[known]]]
        failed = self._table.rows["failed"][rows[outdated]]
        rows[outdated[failed]] = -1
        usable = outdated[~failed & ~stored[outdated]]
        for start in range(0, len(usable), REVIEWED_AT_ONCE):
            part = usable[start : start + REVIEWED_AT_ONCE]
            lines = [self._log.line(self._table, int(row)) for row in rows[part]]
            values = [signature.astype(">u8").tobytes() for signature in signatures[part]]
            confirmed = self._confirm([paths[place] for place in part], values, lines)
            rows[part[~np.array(confirmed)]] = -1

    def _confirm(
        self, paths: Sequence[Path], signatures: Sequence[bytes], lines: Sequence[dict[str, Any]]
    ) -> list[bool]:
        """Return whether each outdated line is still right, and record those that are."""
        right = [bool(line) and plain for line, plain in zip(lines, need_no_display(paths), strict=True)]
        renewed = {
            signature: {**line, "signature": signature.hex(), "time": time.time(), "display": {}}
            for signature, line in compress(zip(signatures, lines, strict=True), right)
        }
        if renewed:
            self._added |= renewed
            with suppress(StoreError):  # if the store cannot be written, this is done again next time
                self._log.append(*renewed.values())
        return right

    @cached_property
    def _table(self) -> ScanTable:
        return self._log.load()

    def _refresh(self) -> None:
        """Read again what this and other processes have added."""
        vars(self).pop("_table", None)
        self._added.clear()

    def _line(self, path: Path) -> dict[str, Any]:
        """What is known of one path. Empty if it was not scanned, or has changed."""
        signature = signature_of(path)
        if signature is None:
            return {}
        line = self._added.get(signature.value)
        if line is None:
            line = self._found(signature) or self._found(signature_of(path, "spelled")) or self._of_former(path)
        return line if not line or line["settled"] or self._same_content(path, line) else {}

    def _found(self, signature: Signature | None) -> dict[str, Any]:
        """The line of a signature. Empty if there is none."""
        row = -1 if signature is None else int(self._table.find(halves(signature.value))[0])
        return self._log.line(self._table, row) if row >= 0 else {}

    def _of_former(self, path: Path) -> dict[str, Any]:
        """The line that an earlier version wrote for a path. Empty if there is none, or if it may be wrong."""
        found = (self._found(signature_of(path, edition)) for edition in FORMER)
        line = next(filter(None, found), {})
        return {} if not line or doubtful(path, line) else line

    def _take_over(self, paths: Sequence[Path], signatures: np.ndarray, rows: np.ndarray, unknown: np.ndarray) -> None:
        """Find the rows of unknown paths by the signatures of earlier versions, and add lines with those of today.

        What an earlier version may have read wrongly stays unknown.
        """
        if not len(self._table.rows):
            return
        signed, earlier = [], earlier_signatures_of([paths[row] for row in unknown])
        for number, edition in enumerate(EARLIER):
            found = np.where(rows[unknown] < 0, self._table.find(earlier[:, number]), -1)
            for place, row in zip(unknown[found >= 0].tolist(), found[found >= 0].tolist(), strict=True):
                line = self._log.line(self._table, row)
                if not line or (edition in FORMER and doubtful(paths[place], line)):
                    continue
                rows[place] = row
                if line.get("settled"):
                    rate = float(self._table.rows["rate"][row])
                    signed.append({**line, "rate": rate, "signature": signatures[place].astype(">u8").tobytes().hex()})
        if signed:
            with suppress(StoreError):  # if the store cannot be written, this is done again next time
                self._log.append(*signed)

    def _same_content(self, path: Path, line: dict[str, Any]) -> bool:
        """Hash a source again. True if the digest is still that of its line. If it is old enough now, trust it."""
        signature, moment = signature_of(path), time.time_ns()
        try:
            content = source_digest(path)
            same = line["digest"] in (content, corrected(content)) and signature_of(path) == signature
        except SourceError:
            return False
        if same and not line["settled"] and signature is not None and signature.settled(moment):
            with suppress(StoreError):  # if the store cannot be written, this is done again next time
                self._remember(signature, line["digest"], moment, **_findings(line))
        return same

    def _forget_changed(self, paths: Sequence[Path], rows: np.ndarray, recheck: float) -> None:
        """Hash young files and a share of the others. Set the rows of those that differ to -1."""
        known = np.flatnonzero(rows >= 0)
        young = known[~self._table.rows["settled"][rows[known]]]
        chosen = random.sample(known.tolist(), round(recheck * len(known)))
        for position in {*young.tolist(), *chosen}:
            line = self._log.line(self._table, int(rows[position]))
            if not line or not self._same_content(paths[position], line):
                rows[position] = -1


def _findings(line: dict[str, Any]) -> dict[str, Any]:
    """The fields of a line that depend on the content of the source alone."""
    return {name: line[name] for name in ("index", "problem", "rate", "display") if name in line}


def scan_cache(store: Store | RemoteStore, as_stored: bool = False) -> ScanCache:
    """What earlier scans know of paths. It lies in the store's folder."""
    return ScanCache(Path(store.path) / "sources", [other.path / "sources" for other in store.others], as_stored)


def _hex(digests: np.ndarray) -> list[str]:
    """64 hex digits of each digest (V32)."""
    text = np.ascontiguousarray(digests).tobytes().hex()
    return [text[start : start + 64] for start in range(0, len(text), 64)]
