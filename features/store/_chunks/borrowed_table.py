"""Reuse of a table's arrays, so that `artifact.table(name).frame(i)` in a loop reads them once.

A `Table` owns its arrays, and the caller may edit them. So they are never shared: a new table takes them out of the
artifact's cache, and hands out copies of frames. If it is deleted before anyone has seen the arrays, they go back.
"""

from threading import Lock
from weakref import WeakValueDictionary

from features.store._chunks.cache import ReadCache
from features.store.arrays import Array

MIN_COPIES_TO_PRUNE = 64


class BorrowedArrays:
    """The `values` and frame `offsets` of one table, which return to `cache` under `name` unless they are kept."""

    def __init__(self, values: Array, offsets: Array, cache: ReadCache, name: str) -> None:
        self.values = values
        self.offsets = offsets
        self._cache = cache
        self._name = name
        self._is_kept = False
        self._copies: dict[int, Array] = {}  # by frame; an edit of a frame is an edit of its table
        self._prune_at = MIN_COPIES_TO_PRUNE
        self._lock = Lock()

    def __del__(self) -> None:
        if not self._is_kept:
            self._cache.put(self._name, (self.values, self.offsets), self.values.nbytes + self.offsets.nbytes)

    def frame(self, number: int) -> Array:
        """Return a frame's rows: a copy, which does not keep the others alive, or a view once the arrays are kept."""
        with self._lock:
            if self._is_kept:
                return self._view(number)
            if len(self._copies) >= self._prune_at:
                self._prune()
            return self._copies.setdefault(number, self._view(number).copy())

    def keep(self) -> None:
        """Give the arrays to the table for good, with the edits of its frames."""
        with self._lock:
            self._is_kept = True
            for number, rows in self._edited().items():
                self._view(number)[:] = rows
            self._copies = {}

    def _view(self, number: int) -> Array:
        return self.values[self.offsets[number] : self.offsets[number + 1]]

    def _edited(self) -> dict[int, Array]:
        return {number: rows for number, rows in self._copies.items() if rows.tobytes() != self._view(number).tobytes()}

    def _prune(self) -> None:
        """Forget the copies that the caller has dropped unchanged, so that a loop does not double the table."""
        alive = WeakValueDictionary(self._copies)
        self._copies = self._edited()
        self._copies.update(alive)
        self._prune_at = max(MIN_COPIES_TO_PRUNE, 2 * len(self._copies))
