"""Random access to the chunks of many local artifacts, without keeping them open.

Opening an artifact takes far longer than reading one small chunk. A data loader cannot keep thousands of files open,
but it can keep where their chunks are: 24 bytes each.
"""

import zlib
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.errors import Damaged
from features.store.arrays.specs import Array, ArraySpec, to_physical
from features.store.artifact import Artifact
from features.store.formats.checksums import SEAL_LENGTH
from features.store.formats.codecs import Decode
from features.store.formats.hdf5 import Hdf5Reader
from features.store.formats.ranges import LocalRanges
from features.store.formats.zarr_zip import ZarrReader

# Indexing more chunks would make the first read of a video cost in proportion to its length.
MAX_CHUNKS = 1024


@dataclass(frozen=True, slots=True)
class ChunkIndex:
    """Where the chunks of one array are.

    chunks  int64, a row per chunk: its start and stop in the file and, in Zarr, its CRC-32
    seal    that of an HDF5 file. Its chunks hold their own checksums, which those of a replaced file would also pass
    """

    path: str
    spec: ArraySpec
    decode: Decode
    chunks: np.ndarray
    seal: bytes | None

    def read(self, number: int) -> Array:
        """Read one chunk in physical units, with its padding. Raises Damaged if the file does not match the index."""
        entry = self.chunks[number].tolist()
        file = LocalRanges(self.path)
        try:
            data = file.read(*entry[:2])
            matches = file.read(0, SEAL_LENGTH) == self.seal if self.seal else zlib.crc32(data) == entry[2]
        finally:
            file.close()
        if not matches:
            raise Damaged(f"{self.path}: checksum mismatch in {self.spec.name}")
        return to_physical(self.spec, self.decode(data))


def index_chunks(artifact: Artifact, name: str) -> ChunkIndex | None:
    """Index an array in a local file. Return None unless it has few chunks, of whole rows at their stored size."""
    reader = artifact.reader
    if not isinstance(reader, ZarrReader | Hdf5Reader) or not isinstance(artifact.address, Path):
        return None
    with artifact.naming_damage():
        spec = reader.spec(name)
        located = reader.locate_chunks(name) if reader.shape(name)[0] <= MAX_CHUNKS * spec.chunk_rows else None
    if located is None or spec.read_size:
        return None
    seal = reader.seal if isinstance(reader, Hdf5Reader) else None
    return ChunkIndex(str(artifact.address), spec, *located, seal)
