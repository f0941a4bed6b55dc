"""Dividing a selection of rows into reads of bounded size, which touch each needed chunk once and no other."""

from bisect import bisect_left
from collections.abc import Iterator
from math import prod
from typing import NamedTuple

import numpy as np

from features.store.arrays.specs import CHUNK_BYTES, Array, ArraySpec


class RowRead(NamedTuple):
    """One read, such that `result[target] = array[rows][selected]`."""

    target: slice | Array
    rows: slice
    selected: slice | Array


def plan_reads(rows: range | Array, spec: ArraySpec) -> Iterator[RowRead]:
    """Return the reads for non-negative row numbers, which may repeat and be in any order."""
    if not len(rows):
        return iter(())
    chunk_bytes = spec.chunk_rows * prod(spec.row_shape) * np.dtype(spec.dtype).itemsize
    block_rows = spec.chunk_rows * max(1, CHUNK_BYTES // chunk_bytes)
    if isinstance(rows, range) and abs(rows.step) <= spec.chunk_rows:
        return _reads_of_range(rows, block_rows)
    return _reads_of_list(np.asarray(rows), spec.chunk_rows, block_rows)


def _reads_of_range(rows: range, block_rows: int) -> Iterator[RowRead]:
    """Divide a range that skips no chunk. As a list, its row numbers could be larger than the result."""
    ascending = rows if rows.step > 0 else rows[::-1]
    for block in range(ascending[0] // block_rows, ascending[-1] // block_rows + 1):
        start = bisect_left(ascending, block * block_rows)
        stop = bisect_left(ascending, (block + 1) * block_rows)
        target = slice(start, stop) if rows.step > 0 else slice(len(rows) - stop, len(rows) - start)
        yield RowRead(target, slice(ascending[start], ascending[stop - 1] + 1), slice(None, None, rows.step))


def _reads_of_list(rows: Array, chunk_rows: int, block_rows: int) -> Iterator[RowRead]:
    """Divide any rows. Those in adjacent chunks of one block share a read, which saves requests to a server."""
    order = np.argsort(rows, kind="stable")
    skips_chunk = np.diff(rows[order] // chunk_rows) > 1
    starts_block = np.diff(rows[order] // block_rows) > 0
    for target in np.split(order, np.flatnonzero(skips_chunk | starts_block) + 1):
        wanted = rows[target]
        yield RowRead(target, slice(int(wanted[0]), int(wanted[-1]) + 1), wanted - wanted[0])
