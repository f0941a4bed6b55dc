"""The manifests that one library or one plan has read."""

from collections.abc import Iterable
from typing import Any

from features.store.manifest import ColumnPool, Manifest
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.readers.safe_read import read_each


class ManifestCache:
    """Reads each manifest once, and holds equal columns once. Whoever replaces a manifest must ask the store."""

    def __init__(self) -> None:
        self._manifests: dict[tuple[Store | RemoteStore, str], Manifest] = {}
        self._columns = ColumnPool()

    def __reduce__(self) -> Any:
        """A copy starts empty, since a data loader sends one to each of its workers."""
        return ManifestCache, ()

    def read(self, store: Store | RemoteStore, name: str) -> Manifest:
        """Like `Store.read_manifest`."""
        if (store, name) not in self._manifests:
            self._manifests[store, name] = self._columns.share(store.read_manifest(name))
        return self._manifests[store, name]

    def read_all(self, store: Store, names: Iterable[str]) -> list[Manifest]:
        """Like `read_manifests`."""
        manifests = read_each(names, lambda name: self.read(store, name))
        return sorted(manifests, key=lambda manifest: manifest.time, reverse=True)
