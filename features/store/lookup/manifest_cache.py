"""The manifests that one library or one plan has read."""

from collections.abc import Hashable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from features.store.manifest import ColumnPool, Manifest, is_pin, project_of
from features.store.retention.roles import Role, role_of
from features.store.runs.times import RecordedTimes, run_time
from features.store.runs.upgrade import is_old_file
from features.store.runs.versions import candidate_files, current_versions
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.readers.safe_read import read_each
from features.utils.startup import gc_disabled


class ManifestCache:
    """Reads each manifest once, and holds equal columns once. Whoever replaces a manifest must ask the store."""

    def __init__(self, known: Mapping[tuple[Store | RemoteStore, str], Manifest] | None = None) -> None:
        self._manifests = dict(known or {})
        self._columns = ColumnPool()
        self._times: dict[Store, RecordedTimes] = {}
        self._runs: dict[Hashable, dict[str, Manifest]] = {}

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

    def read_candidates(self, files: Mapping[str, Store | RemoteStore]) -> dict[str, Manifest]:
        """Read the `candidate_files`, given with their stores, and when each last ran. Damaged ones are skipped."""

        def read(name: str) -> tuple[str, Manifest]:
            manifest = self.read(files[name], name)
            return name, self._with_time(manifest, files[name], name) if role_of(name) is Role.CURRENT else manifest

        candidates = dict(read_each(candidate_files(files), read))
        # A run with nothing to do leaves its latest old file in use, and records its time under today's name.
        old = [name for name, run in candidates.items() if is_old_file(name) and run.name not in files]
        latest = {candidates[name].name: name for name in sorted(old, key=lambda name: run_time(candidates[name]))}
        return candidates | {name: self._with_time(candidates[name], files[name], run) for run, name in latest.items()}

    @gc_disabled()
    def read_runs(self, files: Mapping[str, Store | RemoteStore]) -> dict[str, Manifest]:
        """Read the current version of each run, by file name."""
        key = tuple(files.items())
        if key not in self._runs:
            self._runs[key] = current_versions(self.read_candidates(files))
        return self._runs[key]

    def read_current(self, store: Store | RemoteStore, name: str) -> Manifest | None:
        """Read the manifest that a run is about to replace. Raises StoreError if it is damaged."""
        if isinstance(store, Store) or name in store.strict_manifest_names():
            with suppress(FileNotFoundError):
                return store.read_manifest(name)
        project = project_of(name)
        names = [each for each in store.manifest_names() if project_of(each) == project]
        if not any(map(is_old_file, names)):
            return None
        runs = self.read_runs(dict.fromkeys(names, store))
        return next(
            (run for file, run in runs.items() if run.name == name and is_old_file(file) and not is_pin(file)), None
        )

    def _with_time(self, manifest: Manifest, store: Store | RemoteStore, name: str) -> Manifest:
        if not isinstance(store, Store):
            return manifest
        if store not in self._times:
            self._times[store] = RecordedTimes(store.path)
        return self._times[store].add_to(manifest, name)


def read_current(store: Store | RemoteStore, name: str) -> Manifest | None:
    """Like `ManifestCache.read_current`, for a single manifest."""
    return ManifestCache().read_current(store, name)
