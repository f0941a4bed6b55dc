"""Reuse of a table's arrays, so that `artifact.table(name).frame(i)` in a loop reads them once.

A `Table` owns its arrays, and the caller may edit them. So they are never shared: a new table takes them out of the
artifact's cache. If it is deleted before anyone has seen the arrays, they go back.
"""

from threading import Lock

from features.store.arrays.specs import Array
from features.store.chunks.cache import MAX_BYTES, ReadCache


class BorrowedArrays:
    """The `values` and frame `offsets` of one table, which return to `cache` under `name` unless they are kept."""

    def __init__(self, values: Array, offsets: Array, cache: ReadCache, name: str) -> None:
        self.values = values
        self.offsets = offsets
        self._cache = cache
        self._name = name
        self._size = values.nbytes + offsets.nbytes
        self._is_kept = False
        self._lock = Lock()

    def __del__(self) -> None:
        if not self._is_kept:
            self._cache.put(self._name, (self.values, self.offsets), self._size)

    def copy_frame(self, number: int) -> Array:
        """Return a frame's rows, without keeping the others alive."""
        return self.values[self.offsets[number] : self.offsets[number + 1]].copy()

    def keep(self) -> None:
        """Give the arrays to the table for good. If they are small, the cache gets a copy for the next table."""
        with self._lock:  # no thread may edit them before the copy is complete
            if not self._is_kept and self._cache.enabled and self._size <= MAX_BYTES:
                self._cache.put(self._name, (self.values.copy(), self.offsets.copy()), self._size)
            self._is_kept = True
