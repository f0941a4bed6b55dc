"""A per-process cache of the decoded chunks of tables, for random reads of a few rows."""

from collections import OrderedDict
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.errors import Damaged
from features.store.arrays.specs import chunk_shape
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.artifact import Artifact
from features.store.chunks.index import ChunkIndex, index_chunks
from features.store.chunks.tables import TABLE_CHUNK_BYTES, has_grouped_chunks
from features.store.chunks.unpacked_rows import UnpackedRows
from features.store.formats.ranges import is_remote

Address = Path | str
# An artifact, an array, and the number of a chunk or the folder in which the array is unpacked.
ChunkKey = tuple[Address, str, int | Path]
ENTRY_BYTES = 400  # of the Python objects around a cached chunk
# A request costs far more than a small chunk, so those of a remote table are read and cached in groups of this size.
REMOTE_CHUNK_BYTES = 4 * 2**20


@dataclass(frozen=True, slots=True)
class ArrayLayout:
    """What a read needs to know about an array. `empty` has its dtype and row shape, and no rows."""

    rows: int
    chunk_rows: int
    empty: np.ndarray
    index: ChunkIndex | None


class ChunkCache:
    """A least-recently-used cache of chunks. It also remembers each artifact's layout, so that reads rarely open it."""

    def __init__(self, capacity: int, max_chunk_bytes: int) -> None:
        self.capacity, self.max_chunk_bytes = capacity, max_chunk_bytes
        self._contents: dict[Address, tuple[str, tuple[str, ...]]] = {}
        self._layouts: dict[tuple[Address, str], ArrayLayout] = {}
        self._unpacked: dict[ChunkKey, UnpackedRows] = {}
        self._chunks: OrderedDict[ChunkKey, np.ndarray] = OrderedDict()
        self.bytes = 0

    def contents(self, artifact: Artifact) -> tuple[str, tuple[str, ...]]:
        """Return an artifact's kind and the names of its arrays."""
        contents = self._contents.get(artifact.address)
        if contents is None:
            contents = self._contents[artifact.address] = artifact.kind, artifact.names
        return contents

    def read(self, artifact: Artifact, name: str, start: int = 0, stop: int | None = None) -> np.ndarray:
        """Return a copy of a range of rows, in physical units."""
        if isinstance(artifact, UnpackedArtifact):
            return self._read_unpacked(artifact, name, start, stop)
        layout = self._layout(artifact, name)
        start, stop, _ = slice(start, stop).indices(layout.rows)
        size = layout.chunk_rows
        number, first = divmod(start, size)
        if 0 < stop - start <= size - first:  # most reads lie within one chunk
            return self._chunk(artifact, name, layout, number)[first : first + stop - start].copy()
        numbers = range(start // size, -(-stop // size)) if start < stop else ()
        parts = [self._chunk(artifact, name, layout, n)[max(0, start - n * size) : stop - n * size] for n in numbers]
        return np.concatenate([layout.empty, *parts])

    def _read_unpacked(self, artifact: UnpackedArtifact, name: str, start: int, stop: int | None) -> np.ndarray:
        """Read from the unpacked file. An array as small as a chunk, such as the frame offsets, is cached whole."""
        key = artifact.address, name, artifact.folder
        whole = self._get(key)
        if whole is None:
            located = self._unpacked.get(key)
            if located is None:
                located = self._unpacked[key] = artifact.locate_rows(name)
            if located.size > TABLE_CHUNK_BYTES:
                return _read_unpacked_rows(artifact, name, located, start, stop)
            whole = _read_unpacked_rows(artifact, name, located, 0, None)
            self._put(key, whole)
        return whole[start:stop].copy()

    def _layout(self, artifact: Artifact, name: str) -> ArrayLayout:
        key = artifact.address, name
        layout = self._layouts.get(key)
        if layout is None:
            layout = self._layouts[key] = _read_layout(artifact, name)
        return layout

    def _chunk(self, artifact: Artifact, name: str, layout: ArrayLayout, number: int) -> np.ndarray:
        key = artifact.address, name, number
        chunk = self._get(key)
        if chunk is None:
            chunk = _read_chunk(artifact, name, layout, number)
            self._put(key, chunk)
        return chunk

    def _get(self, key: ChunkKey) -> np.ndarray | None:
        chunk = self._chunks.pop(key, None)
        if chunk is not None:
            self._chunks[key] = chunk  # as the most recently used
        return chunk

    def _put(self, key: ChunkKey, chunk: np.ndarray) -> None:
        if chunk.nbytes > self.max_chunk_bytes:
            return
        self._chunks[key] = chunk
        self.bytes += chunk.nbytes + ENTRY_BYTES
        while self.bytes > self.capacity:
            self.bytes -= self._chunks.popitem(last=False)[1].nbytes + ENTRY_BYTES


def _read_unpacked_rows(
    artifact: UnpackedArtifact, name: str, located: UnpackedRows, start: int, stop: int | None
) -> np.ndarray:
    try:
        rows = located.read(start, stop)
    except OSError:  # the folder may be deleted at any time; the artifact unpacks again, or names the problem
        rows = None
    return artifact[name][start:stop] if rows is None else rows


def _read_layout(artifact: Artifact, name: str) -> ArrayLayout:
    array = artifact[name]
    chunk_rows = chunk_shape(array.spec)[0]
    if is_remote(artifact.address) and has_grouped_chunks(array.spec):
        chunk_rows *= REMOTE_CHUNK_BYTES // TABLE_CHUNK_BYTES
    empty = np.empty((0, *array.shape[1:]), array.dtype)
    return ArrayLayout(len(array), chunk_rows, empty, index_chunks(artifact, name))


def _read_chunk(artifact: Artifact, name: str, layout: ArrayLayout, number: int) -> np.ndarray:
    """Read the rows of one chunk, without its padding."""
    first = number * layout.chunk_rows
    rows = min(layout.chunk_rows, layout.rows - first)
    if layout.index is not None:
        # The artifact's own reader names the damage, or reads a file that has been written again since.
        with suppress(Damaged, FileNotFoundError):
            chunk = layout.index.read(number)
            return chunk if rows == len(chunk) else chunk[:rows].copy()
    return artifact[name][first : first + rows]
