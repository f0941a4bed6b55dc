"""Random access to the chunks of many local Zarr artifacts, without keeping them open.

Opening an artifact takes far longer than reading one small chunk. A data loader cannot keep thousands of files open,
but it can keep where their chunks are: 24 bytes each.
"""

import zlib
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.errors import Damaged
from features.store.arrays import Array, ArraySpec, to_physical
from features.store.artifact import Artifact
from features.store.codecs import Decode
from features.store.ranges import LocalRanges
from features.store.zarr_zip import ZarrReader

# Indexing more chunks would make the first read of a video cost in proportion to its length.
MAX_CHUNKS = 256


@dataclass(frozen=True, slots=True)
class ChunkIndex:
    """Where the chunks of one array are. `chunks` is int64 (chunks, 3): start and stop in the file, and CRC-32."""

    path: str
    spec: ArraySpec
    decode: Decode
    chunks: np.ndarray

    def read(self, number: int) -> Array:
        """Read one chunk in physical units, with its padding. Raises Damaged if the file does not match the index."""
        start, stop, crc = self.chunks[number].tolist()
        file = LocalRanges(self.path)
        try:
            data = file.read(start, stop)
        finally:
            file.close()
        if zlib.crc32(data) != crc:
            raise Damaged(f"{self.path}: CRC-32 mismatch in {self.spec.name}")
        return to_physical(self.spec, self.decode(data))


def index_chunks(artifact: Artifact, name: str) -> ChunkIndex | None:
    """Index an array in a local Zarr file. Return None unless it has few chunks, of whole rows at their stored size."""
    reader = artifact.reader
    if not isinstance(reader, ZarrReader) or not isinstance(artifact.address, Path):
        return None
    with artifact.naming_damage():
        spec = reader.spec(name)
        located = reader._locate_chunks(name) if reader.shape(name)[0] <= MAX_CHUNKS * spec.chunk_rows else None
    return None if located is None or spec.read_size else ChunkIndex(str(artifact.address), spec, *located)
