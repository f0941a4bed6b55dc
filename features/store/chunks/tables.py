"""The layout of a table's arrays: small chunks for random reads, which are stored side by side for whole reads."""

from dataclasses import replace
from math import ceil, prod

import numpy as np

from features.store.arrays.specs import ArraySpec, chunk_shape
from features.store.formats.checksums import rows_per_leaf

TABLE_CHUNK_BYTES = 64 * 2**10
# Each frame's rows wait in an array of their own, which for narrow rows is larger than its values.
MAX_BUFFERED_ROWS = 65_536


def with_small_chunks(spec: ArraySpec) -> ArraySpec:
    """Give an array chunks of at most 64 KiB, or of one row. It keeps the content digest that it has with `spec`."""
    chunk_rows = max(1, TABLE_CHUNK_BYTES // row_bytes(spec))
    return replace(spec, chunk_rows=chunk_rows, block_rows=rows_per_leaf(spec))


def has_grouped_chunks(spec: ArraySpec) -> bool:
    """Return whether an array's chunks are written, and fetched from a server, many at a time.

    That holds for values and vectors from `with_small_chunks`. Images, such as cubes, are too large to be read whole.
    They stay in frame order with the other arrays, so that a stream of frames reads the file in sequence.
    """
    has_small_chunks = spec.block_rows is not None and spec.chunk_rows == TABLE_CHUNK_BYTES // row_bytes(spec)
    return has_small_chunks and len(spec.row_shape) <= 1


def rows_per_write(spec: ArraySpec) -> int:
    """Return how many rows are written together: one chunk, or a group of up to about 16 MiB.

    Small chunks would otherwise be scattered among those of other arrays, and each would cost a request to a server.
    """
    if not has_grouped_chunks(spec):
        return chunk_shape(spec)[0]
    rows = min(rows_per_leaf(spec), MAX_BUFFERED_ROWS)
    return ceil(rows / spec.chunk_rows) * spec.chunk_rows


def row_bytes(spec: ArraySpec) -> int:
    """Return the size of one stored row before compression."""
    return prod(spec.row_shape) * np.dtype(spec.dtype).itemsize
