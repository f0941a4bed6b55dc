"""Which artifacts of many manifests are stored. Most of them share their keys, and each is looked up once."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from itertools import compress

from features.errors import StoreError
from features.store.layout import kind_of
from features.store.store import Store


class Inventory:
    """The state of some artifacts at one time. `columns` are pairs of a kind and its keys by name."""

    def __init__(self, store: Store, columns: Iterable[tuple[str, Mapping[str, str]]]) -> None:
        by_kind: dict[str, set[str]] = defaultdict(set)
        for kind, column in columns:
            by_kind[kind].update(column.values())
        keys = {kind: sorted(of_kind) for kind, of_kind in by_kind.items()}

        self._store = store
        self._stored = {kind: set(compress(keys[kind], mask)) for kind, mask in store.all_present(keys).items()}
        self._untrained: dict[str, bool | None] = {}
        self._counts: dict[int, int] = {}  # runs share their equal columns

    def has(self, name: str, key: str) -> bool:
        """Return whether an artifact is stored. `name` is its kind, or that of a variant such as `flow-raft`."""
        return key in self._stored[kind_of(name)]

    def count(self, name: str, column: Mapping[str, str]) -> int:
        """Count the entries of one of the `columns` whose artifacts are stored."""
        if id(column) not in self._counts:
            self._counts[id(column)] = sum(map(self._stored[kind_of(name)].__contains__, column.values()))
        return self._counts[id(column)]

    def is_untrained(self, name: str, column: Mapping[str, str]) -> bool:
        """Return whether an untrained network computed a feature. Its artifacts share a recipe, so one is checked."""
        flags = (self._read_untrained(kind_of(name), key) for key in column.values() if self.has(name, key))
        return next((flag for flag in flags if flag is not None), False)

    def _read_untrained(self, kind: str, key: str) -> bool | None:
        """Return None for an artifact that cannot be read."""
        if key not in self._untrained:
            try:
                with self._store.open(kind, key) as artifact:
                    self._untrained[key] = artifact.untrained
            except StoreError:
                self._untrained[key] = None
        return self._untrained[key]
