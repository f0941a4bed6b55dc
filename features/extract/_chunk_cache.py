"""A per-process cache of the decoded chunks of tables, for random reads of a few rows."""

from collections import OrderedDict
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.errors import Damaged
from features.store._chunks.index import ChunkIndex, index_chunks
from features.store.arrays import chunk_shape
from features.store.artifact import Artifact
from features.store.unpacked import UnpackedArtifact

Address = Path | str
ENTRY_BYTES = 400  # of the Python objects around a cached chunk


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
        self._chunks: OrderedDict[tuple[Address, str, int], np.ndarray] = OrderedDict()
        self.bytes = 0

    def contents(self, artifact: Artifact) -> tuple[str, tuple[str, ...]]:
        """Return an artifact's kind and the names of its arrays."""
        if artifact.address not in self._contents:
            self._contents[artifact.address] = artifact.kind, artifact.names
        return self._contents[artifact.address]

    def read(self, artifact: Artifact, name: str, start: int = 0, stop: int | None = None) -> np.ndarray:
        """Return a copy of a range of rows, in physical units."""
        if isinstance(artifact, UnpackedArtifact):
            return artifact[name][start:stop]
        layout = self._layout(artifact, name)
        start, stop, _ = slice(start, stop).indices(layout.rows)
        size = layout.chunk_rows
        numbers = range(start // size, -(-stop // size)) if start < stop else ()
        parts = [self._chunk(artifact, name, layout, n)[max(0, start - n * size) : stop - n * size] for n in numbers]
        return np.concatenate([layout.empty, *parts])

    def _layout(self, artifact: Artifact, name: str) -> ArrayLayout:
        if (artifact.address, name) not in self._layouts:
            array = artifact[name]
            empty = np.empty((0, *array.shape[1:]), array.dtype)
            index = index_chunks(artifact, name)
            self._layouts[artifact.address, name] = ArrayLayout(len(array), chunk_shape(array.spec)[0], empty, index)
        return self._layouts[artifact.address, name]

    def _chunk(self, artifact: Artifact, name: str, layout: ArrayLayout, number: int) -> np.ndarray:
        key = artifact.address, name, number
        chunk = self._chunks.pop(key, None)
        if chunk is None:
            chunk = _read_chunk(artifact, name, layout, number)
            if chunk.nbytes > self.max_chunk_bytes:
                return chunk
            self.bytes += chunk.nbytes + ENTRY_BYTES
        self._chunks[key] = chunk  # as the most recently used
        while self.bytes > self.capacity:
            self.bytes -= self._chunks.popitem(last=False)[1].nbytes + ENTRY_BYTES
        return chunk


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
