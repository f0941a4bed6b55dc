"""Artifact checksums: digests of the content, and the seal (a checksum of the whole file).

Content digests form a hash tree. They are the same in both file formats and survive recompression:

leaf      SHA-256 of the stored values of one block of rows, in C order, little-endian
array     SHA-256 of `array\\0` and the JSON of its dtype, shape, scale, units, names and leaves
artifact  SHA-256 of `artifact\\0` and the JSON of {array name: array digest}

The JSON is ASCII, with sorted keys, no spaces, and floats in hexadecimal (`float.hex`), so any language can reproduce
it. The leaves are stored in the metadata and locate the damaged rows of a corrupt file.

The seal is one SHA-256 over the rest of the file. A file without a seal is incomplete:

zip    the archive comment (last 71 bytes): `sha256:` and 64 hex digits, covering everything before it
HDF5   the user block (first 512 bytes): `sha256:`, 64 hex digits covering everything after it, a line feed, zeros
"""

import hashlib
import json
import os
import re
from collections.abc import Mapping
from math import prod
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import numpy as np

from features.errors import Damaged
from features.store.arrays.specs import Array, ArraySpec, ValueStatistics, chunk_shape
from features.store.layout import SUFFIXES

# Bytes per leaf. 100,000 frames of flow have about 2,000 leaves, or 140 kB of metadata.
_BLOCK_BYTES = 16 * 2**20
SEAL_LENGTH = len("sha256:") + 64
USER_BLOCK_SIZE = 512
_READ_BYTES = 2**20


def rows_per_leaf(spec: ArraySpec) -> int:
    """Return an array's `block_rows`, which by default is as many whole chunks as fit in a block."""
    chunk_rows = chunk_shape(spec)[0]
    chunk_bytes = chunk_rows * prod(spec.row_shape) * np.dtype(spec.dtype).itemsize
    return spec.block_rows or chunk_rows * max(1, _BLOCK_BYTES // chunk_bytes)


class LeafHasher:
    """An incremental hasher that computes an array's leaves from consecutive batches of stored rows."""

    def __init__(self, spec: ArraySpec) -> None:
        self._spec = spec
        self._block_rows = rows_per_leaf(spec)
        self._digest = hashlib.sha256()
        self._filled = 0
        self._leaves: list[str] = []
        self.total = 0

    def update(self, rows: Array) -> None:
        """Hash the next rows (n, *row_shape), which must have the stored dtype."""
        self.total += len(rows)
        while len(rows):
            part = rows[: self._block_rows - self._filled]
            self._digest.update(_little_endian(part))
            self._filled += len(part)
            rows = rows[len(part) :]
            if self._filled == self._block_rows:
                self._end_leaf()

    def will_be_block(self, start: int, stop: int) -> bool:
        """Return whether this range of the rows that follow, counted from 0, is exactly one block."""
        return stop - start == self._block_rows and (self._filled + start) % self._block_rows == 0

    def add_leaf(self, leaf: str) -> None:
        """Record the checksum of the next whole block, which was hashed elsewhere."""
        assert not self._filled
        self._leaves.append(leaf)
        self.total += self._block_rows

    def content(self) -> dict[str, Any]:
        """Return the array's entry for `leaves` in the metadata. Call once, after the last row."""
        if self._filled:
            self._end_leaf()
        entry = {
            "dtype": self._spec.dtype,
            "shape": [self.total, *self._spec.row_shape],
            "block_rows": self._block_rows,
            "sha256": self._leaves,
        }
        return {**entry, "digest": array_digest(self._spec, entry)}

    def _end_leaf(self) -> None:
        """Record the checksum of the current block of rows and start the next block."""
        self._leaves.append(self._digest.hexdigest())
        self._digest, self._filled = hashlib.sha256(), 0


class HashedBlock(NamedTuple):
    """What a writer would learn from the values in a block of rows: their leaf and their `ValueStatistics`."""

    start: int
    stop: int
    leaf: str
    low: float | None
    high: float | None
    non_finite: int


class SegmentHasher(LeafHasher):
    """Hashes a segment's rows in the blocks that they will have in the whole video, where the first is row `origin`.

    Its entry in `leaves` gains `blocks`, with a `HashedBlock` for each whole block. They are not among the segment's
    statistics, which a join by an earlier release would copy into the artifact.
    """

    def __init__(self, spec: ArraySpec, origin: int) -> None:
        super().__init__(spec)
        self._filled = origin % self._block_rows
        self._start = 0
        self._values = ValueStatistics()
        self._blocks: list[HashedBlock] = []

    def update(self, rows: Array) -> None:
        """Hash the next rows one by one, so that a block ends between two of them."""
        for row in rows:
            self._values.update(self._spec, row[None])
            super().update(row[None])

    def content(self) -> dict[str, Any]:
        """Return the array's entry for `leaves`, with its whole blocks."""
        return {**super().content(), "blocks": self._blocks}

    def _end_leaf(self) -> None:
        super()._end_leaf()
        values = self._values
        if self.total - self._start == self._block_rows:
            block = HashedBlock(self._start, self.total, self._leaves[-1], values.low, values.high, values.non_finite)
            self._blocks.append(block)
        self._start = self.total
        self._values = ValueStatistics()


def hashed_blocks(entry: Mapping[str, Any], rows: range) -> list[HashedBlock]:
    """Return the blocks of a segment's entry in `leaves` that lie within `rows`, counted from the first of those."""
    blocks = (HashedBlock(*block) for block in entry.get("blocks", ()))
    return [
        block._replace(start=block.start - rows.start, stop=block.stop - rows.start)
        for block in blocks
        if rows.start <= block.start and block.stop <= rows.stop
    ]


def _little_endian(rows: Array) -> memoryview:
    """Return the bytes of stored rows in C order, little-endian."""
    return np.ascontiguousarray(rows, rows.dtype.newbyteorder("<")).reshape(-1).view(np.uint8).data


def leaf_digest(rows: Array) -> str:
    """Return the SHA-256 (64 hex digits) of one block of stored rows."""
    return hashlib.sha256(_little_endian(rows)).hexdigest()


def array_digest(spec: ArraySpec, entry: Mapping[str, Any]) -> str:
    """Compute an array's digest from its spec and its entry in `leaves`."""
    return _hash_json(
        "array",
        {
            "add_offset": float(spec.add_offset).hex() if spec.scale_factor is not None else None,
            "block_rows": entry["block_rows"],
            "columns": list(spec.columns),
            "dims": list(spec.dims),
            "dtype": entry["dtype"],
            "fill_value": None if spec.fill_value is None else int(spec.fill_value),
            "leaves": list(entry["sha256"]),
            "scale_factor": None if spec.scale_factor is None else float(spec.scale_factor).hex(),
            "shape": list(entry["shape"]),
            "units": spec.units,
            **({} if spec.read_size is None else {"read_size": list(spec.read_size)}),
        },
    )


def artifact_digest(leaves: Mapping[str, Mapping[str, Any]]) -> str:
    """Compute an artifact's content digest from the `leaves` in its metadata."""
    return _hash_json("artifact", {name: entry["digest"] for name, entry in leaves.items()})


def leaf_blocks(entry: Mapping[str, Any]) -> list[tuple[int, int, str]]:
    """Return (start row, stop row, leaf) for each block of an array, given its entry in `leaves`."""
    rows, total = entry["block_rows"], entry["shape"][0]
    starts = range(0, total, rows)
    return [(start, min(start + rows, total), sha) for start, sha in zip(starts, entry["sha256"], strict=True)]


def _hash_json(domain: str, value: Any) -> str:
    """Return the SHA-256 of a value's canonical JSON, prefixed with `domain` to separate uses."""
    text = json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=True, allow_nan=False)
    return hashlib.sha256(domain.encode() + b"\0" + text.encode()).hexdigest()


def format_seal(digest: hashlib._Hash) -> bytes:
    """Format a hash as a 71-byte seal."""
    return f"sha256:{digest.hexdigest()}".encode()


def format_user_block(digest: hashlib._Hash) -> bytes:
    """Format a hash as the 512-byte user block of an HDF5 file."""
    return (format_seal(digest) + b"\n").ljust(USER_BLOCK_SIZE, b"\0")


def is_seal(found: bytes) -> bool:
    """Return whether the bytes have the form of a seal."""
    return re.fullmatch(rb"sha256:[0-9a-f]{64}", found) is not None


def hash_file_range(file: Any, start: int, stop: int | None = None) -> hashlib._Hash:
    """Hash the bytes of an open file from `start` to `stop` (default: the end) with SHA-256."""
    digest = hashlib.sha256()
    file.seek(start)
    remaining = float("inf") if stop is None else stop - start
    while remaining > 0 and (block := file.read(int(min(_READ_BYTES, remaining)))):
        digest.update(block)
        remaining -= len(block)
    return digest


def require_seal(file: BinaryIO, address: str | Path) -> None:
    """Raise Damaged if the open artifact file does not match its seal. `address` determines the format."""
    if not (hdf5_seal_matches if str(address).endswith(SUFFIXES["hdf5"]) else zip_seal_matches)(file):
        raise Damaged._with_remedy(f"{address}: file checksum mismatch", "run `features verify` for details")


def zip_seal_matches(file: BinaryIO) -> bool:
    """Return whether a zip file matches the seal at its end."""
    size = file.seek(0, os.SEEK_END)
    if size < SEAL_LENGTH:
        return False
    file.seek(size - SEAL_LENGTH)
    seal = file.read(SEAL_LENGTH)
    return seal == format_seal(hash_file_range(file, 0, size - SEAL_LENGTH))


def hdf5_seal_matches(file: BinaryIO) -> bool:
    """Return whether an HDF5 file matches the seal in its user block."""
    file.seek(0)
    block = file.read(USER_BLOCK_SIZE)
    return block == format_user_block(hash_file_range(file, USER_BLOCK_SIZE))
