"""Lazy arrays, which read only the chunks that an index touches."""

import operator
from collections.abc import Iterator
from functools import cached_property
from math import ceil, prod
from typing import TYPE_CHECKING, Any

import numpy as np

from features.store.arrays.specs import Array, ArraySpec, to_physical
from features.store.chunks.selection import plan_reads

if TYPE_CHECKING:
    from features.store.artifact import Artifact

COMPARE_BLOCK_ROWS = 64


class LazyArray:
    """A read-only array in an artifact, loaded on demand.

    Get one with `artifact[name]` or `artifact.raw(name)`, and index it like a NumPy array. Only the chunks that the
    index touches are read. `len()`, iteration over rows and `numpy.asarray()` also work. A comparison, such as
    `ids == 1`, reads the whole array. A lazy array is pickled together with its artifact.

    Attributes:
        name: Name of the array within its artifact.
    """

    def __init__(self, artifact: "Artifact", name: str, raw: bool) -> None:
        self._artifact, self.name, self._raw = artifact, name, raw

    def __reduce__(self) -> Any:
        return type(self), (self._artifact, self.name, self._raw)

    def __repr__(self) -> str:
        return f"<{self.name} {self.shape} {self.dtype}{', ' + self.units if self.units else ''}>"

    @cached_property
    def spec(self) -> ArraySpec:
        """The storage specification: stored dtype, chunking, scale and codec."""
        with self._artifact.naming_damage():
            return self._artifact.reader.spec(self.name)

    @cached_property
    def shape(self) -> tuple[int, ...]:
        """The shape of the array."""
        with self._artifact.naming_damage():
            return self._artifact.reader.shape(self.name)

    @property
    def dtype(self) -> np.dtype[Any]:
        """The dtype that indexing returns: float32 for a scaled array in physical units, otherwise as stored."""
        scaled = self.spec.scale_factor is not None and not self._raw
        return np.dtype(np.float32 if scaled else self.spec.dtype)

    @property
    def ndim(self) -> int:
        """The number of axes."""
        return len(self.shape)

    @property
    def size(self) -> int:
        """The number of elements."""
        return prod(self.shape)

    @property
    def attrs(self) -> dict[str, Any]:
        """The stored attributes: codec and, where set, units, scale_factor, add_offset, _FillValue and columns."""
        return self.spec.attributes()

    @property
    def columns(self) -> tuple[str, ...]:
        """The column names of a table; empty for other arrays."""
        return self.spec.columns

    @property
    def dims(self) -> tuple[str, ...]:
        """The axis names, such as ("frame", "component", "y", "x"); empty if unnamed."""
        return self.spec.dims

    @property
    def units(self) -> str:
        """The units of the physical values, such as "pixel"; empty if unspecified."""
        return self.spec.units

    def __len__(self) -> int:
        return self.shape[0]

    def __iter__(self) -> Iterator[Array]:
        size = self.spec.chunk_rows
        if size == 1:
            return (self[row] for row in range(len(self)))
        # A view would keep its whole chunk alive.
        return (row.copy() for start in range(0, len(self), size) for row in self[start : start + size])

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Array:
        return np.asarray(self[...], dtype)

    def __contains__(self, value: object) -> bool:
        return value in self[...]

    def __eq__(self, other: object) -> Any:
        return self[...] == other

    def __ne__(self, other: object) -> Any:
        return self[...] != other

    def __lt__(self, other: Any) -> Any:
        return self[...] < other

    def __le__(self, other: Any) -> Any:
        return self[...] <= other

    def __gt__(self, other: Any) -> Any:
        return self[...] > other

    def __ge__(self, other: Any) -> Any:
        return self[...] >= other

    __hash__ = object.__hash__

    def __getitem__(self, index: Any) -> Array:
        """Read part of the array.

        Args:
            index: Integers, slices and `...`, as in NumPy. The first axis also accepts a list of row numbers or a
                boolean mask. An array or tensor counts as an integer if it has no axes, and otherwise as a list.

        Returns:
            A new NumPy array with the selected values, or a NumPy scalar if every axis has an integer.

        Raises:
            IndexError: The index is out of range or of an unsupported type.
            Damaged: The file is corrupt.
            StoreError: The artifact has been closed, or its server cannot be reached.
        """
        entries = _plain_entries(index)
        values = np.asarray(self._select(entries))
        is_scalar = values.ndim == 0 and not any(entry is Ellipsis for entry in entries)
        return values[()] if is_scalar else values

    def _select(self, entries: tuple[Any, ...]) -> Array:
        """Read the values of an index that `_plain_entries` has converted."""
        values = self._select_stored(entries)
        return values if self._raw else to_physical(self.spec, values)

    def _select_stored(self, entries: tuple[Any, ...]) -> Array:
        if len(entries) == 1 and isinstance(entries[0], int) and self._is_cached_read(1):
            # In a loop over rows, the general case would take most of the time.
            row = _split_index(entries[0], len(self))[0].start
            offset = row % self.spec.chunk_rows
            return np.array(self._chunk_at(row - offset)[offset])
        first, *others = expand_index(entries, self.shape)
        cuts = [_split_index(entry, size) for entry, size in zip(others, self.shape[1:], strict=True)]
        window = tuple(dense for dense, _ in cuts)
        within = tuple(rest for _, rest in cuts)
        if isinstance(first, int | slice) and not any(map(_has_step, entries)):
            dense, rest = _split_index(first, len(self))
            values: Array = self._read_region((dense, *window))[(rest, *within)]
            return values
        if isinstance(first, int):
            return self._gather(_row_numbers([first], len(self)), window, within)[0, ...]
        rows = range(len(self))[first] if isinstance(first, slice) else _row_numbers(first, len(self))
        return self._gather(rows, window, within)

    def _gather(self, rows: range | Array, window: tuple[slice, ...], within: tuple[Any, ...]) -> Array:
        """Read `row[window][within]` of some rows, block by block, so that the values between them never pile up."""
        row_shape = np.broadcast_to(0, self.shape[1:])[window][within].shape
        values = np.empty((len(rows), *row_shape), self.spec.dtype)
        for read in plan_reads(rows, self.spec):
            values[read.target] = self._read_region((read.rows, *window))[(read.selected, *within)]
        return values

    def _read_region(self, region: tuple[slice, ...]) -> Array:
        """Return a new array of stored values."""
        rows = region[0]
        size = self.spec.chunk_rows
        if not self._is_cached_read(rows.stop - rows.start):
            return self._decode(region)
        parts = [
            self._chunk_at(start)[(slice(max(0, rows.start - start), rows.stop - start), *region[1:])]
            for start in range(rows.start - rows.start % size, rows.stop, size)
        ]
        return np.concatenate(parts)

    def _is_cached_read(self, rows: int) -> bool:
        """Return whether a read of this many rows keeps its chunk, whose other rows the next read may want."""
        return self._artifact._cache.enabled and 0 < rows < min(self.spec.chunk_rows, len(self))

    def _chunk_at(self, start: int) -> Array:
        """Return the cached rows of the chunk that begins at row `start`. The caller must not edit them."""
        cache = self._artifact._cache
        latest: tuple[int, Array] | None = cache.get(("chunk", self.name))
        if latest and latest[0] == start:
            return latest[1]
        del latest  # a chunk may have 16 MiB, which need not wait for the next one
        cache.take(("chunk", self.name))
        rows = slice(start, min(start + self.spec.chunk_rows, len(self)))
        chunk = self._decode((rows, *(slice(0, size) for size in self.shape[1:])))
        cache.put(("chunk", self.name), (start, chunk), chunk.nbytes)
        return chunk

    def _decode(self, region: tuple[slice, ...]) -> Array:
        with self._artifact.naming_damage():
            return self._artifact.reader.read(self.name, region)


def max_abs_difference(one: LazyArray, other: LazyArray) -> float:
    """Return the maximum absolute difference of two arrays, or infinity if their shapes or NaN positions differ."""
    if one.shape != other.shape:
        return float("inf")
    # Whole chunks, so that each is decoded once. A row of a vector, such as the bytes of JPEG frames, is one value.
    block = ceil(COMPARE_BLOCK_ROWS / one.spec.chunk_rows) * one.spec.chunk_rows
    largest = 0.0
    for start in range(0, len(one), block):
        rows = slice(start, start + block)
        first, second = np.asarray(one[rows], np.float64), np.asarray(other[rows], np.float64)
        if not np.array_equal(np.isnan(first), np.isnan(second)):
            return float("inf")
        largest = max(largest, float(np.nanmax(np.abs(first - second), initial=0.0)))
    return largest


def _plain_entries(index: Any) -> tuple[Any, ...]:
    """Convert each entry of an index to an int, a slice, `...`, None or a NumPy array with at least one axis."""
    return tuple(map(_plain_entry, index if isinstance(index, tuple) else (index,)))


def _plain_entry(entry: Any) -> Any:
    if entry is None or entry is Ellipsis or type(entry) in (int, slice):
        return entry
    # `operator.index` alone would take a tensor of one row for an integer, and True for row 1.
    values = np.asarray(entry)
    if values.ndim:
        return values if values.size or values.dtype == bool else values.astype(np.int64)
    if values.dtype == bool:
        raise IndexError(f"invalid index {entry!r}; a boolean mask needs one value per row")
    try:
        return operator.index(entry)
    except TypeError:
        raise IndexError(f"invalid index {entry!r}; expected an integer, a slice, a list of rows or a mask") from None


def expand_index(index: Any, shape: tuple[int, ...]) -> list[Any]:
    """Expand an index to one entry per axis, filling in full slices."""
    entries = list(index) if isinstance(index, tuple) else [index]
    if any(entry is None for entry in entries):
        raise IndexError("a stored array cannot gain an axis with None; read it first, as in array[:][None]")
    ellipses = [position for position, entry in enumerate(entries) if entry is Ellipsis]
    if len(ellipses) > 1 or len(entries) - len(ellipses) > len(shape):
        raise IndexError(f"too many indices in {index!r} for an array with {len(shape)} axes")
    position = ellipses[0] if ellipses else len(entries)
    return entries[:position] + [slice(None)] * (len(shape) - len(entries) + len(ellipses)) + entries[position + 1 :]


def _split_index(entry: Any, size: int) -> tuple[slice, Any]:
    """Split an integer or slice into (the contiguous slice that covers it, the index within that slice)."""
    if isinstance(entry, slice):
        rows = range(size)[entry]
        if not rows:
            return slice(0, 0), slice(0, 0)
        low = min(rows[0], rows[-1])
        high = max(rows[0], rows[-1])
        return slice(low, high + 1), slice(None, None, rows.step)
    if not isinstance(entry, int):
        raise IndexError(f"invalid index {entry!r}; lists are only supported on the first axis")
    if not -size <= entry < size:
        raise IndexError(f"index {entry} is out of range for an axis of size {size}")
    position = entry % size
    return slice(position, position + 1), 0


def _row_numbers(index: Any, size: int) -> Array:
    """Convert a list or boolean mask of rows to int64 row numbers."""
    rows = np.asarray(index)
    if rows.dtype == bool and rows.shape == (size,):
        return np.flatnonzero(rows)
    if rows.size == 0 and rows.ndim == 1:
        return np.empty(0, np.int64)
    if rows.dtype.kind not in "iu" or rows.ndim != 1:
        raise IndexError(
            f"rows must be selected by a flat list of integers or a boolean mask of length {size}; "
            "for any other index, read the array first, as in array[:][index]"
        )
    for row in (int(rows.min()), int(rows.max())):
        if not -size <= row < size:
            raise IndexError(f"row {row} is out of range for {size} rows")
    return rows.astype(np.int64) % size


def _has_step(entry: Any) -> bool:
    return isinstance(entry, slice) and entry.step not in (None, 1)
