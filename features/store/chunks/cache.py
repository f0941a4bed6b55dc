"""What an open artifact keeps of its latest reads, so that a loop over rows decodes each chunk once."""

from collections.abc import Hashable
from typing import Any, ClassVar, NamedTuple

# Limits for all artifacts of a process together, since a program may keep thousands open. The largest entry does not
# count, so that a loop over a table of any size is fast.
MAX_BYTES = 16 * 2**20
MAX_ENTRIES = 64


class _Entry(NamedTuple):
    value: Any
    size: int


class ReadCache:
    """One artifact's part of the process's cache. The oldest entries are evicted first.

    There is no lock, which a fork could copy while it is held: each step is one atomic operation on a dict.
    """

    _entries: ClassVar[dict[tuple[object, Hashable], _Entry]] = {}

    def __init__(self) -> None:
        self.enabled = True
        self._owner = object()  # unlike `self`, it lets the artifact's cache be collected

    def __del__(self) -> None:
        self.disable()

    def get(self, name: Hashable) -> Any:
        """Return a value, or None."""
        entry = self._entries.get((self._owner, name))
        return entry.value if entry else None

    def take(self, name: Hashable) -> Any:
        """Remove and return a value, or return None."""
        entry = self._entries.pop((self._owner, name), None)
        return entry.value if entry else None

    def put(self, name: Hashable, value: Any, size: int) -> None:
        """Keep a value of `size` bytes in place of the last one of this name."""
        if not self.enabled:
            return
        self.take(name)
        self._entries[self._owner, name] = _Entry(value, size)
        entries = self._entries.copy()
        sizes = [entry.size for entry in entries.values()]
        for oldest in entries:
            if len(sizes) <= MAX_ENTRIES and sum(sizes) - max(sizes) <= MAX_BYTES:
                break
            self._entries.pop(oldest, None)
            del sizes[0]

    def disable(self) -> None:
        """Drop this artifact's entries, and accept no more."""
        self.enabled = False
        for owner, name in self._entries.copy():
            if owner is self._owner:
                self.take(name)
