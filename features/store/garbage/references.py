"""One reading of a store's artifacts and of what uses them, from which several collections can be worked out."""

import math
import time
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from features.errors import NotStored, StoreError
from features.store.garbage.active_runs import active_runs, held_leases
from features.store.garbage.versions import StoredRun, group_by_run, with_former_folders
from features.store.layout import ArtifactFile
from features.store.links import deletable_folders
from features.store.lookup.manifest_cache import ManifestCache
from features.store.lookup.naming import resolve_folder_alias
from features.store.lookup.selected_manifests import suggest_names
from features.store.manifest import (
    ColumnPool,
    Manifest,
    distinct_columns,
    is_pin,
    is_superseded,
    manifest_path,
    project_id,
    project_of,
)
from features.store.parts import parts_in_use
from features.store.retention.kept import keys_of
from features.store.retention.roles import IN_USE, Role, original_name, role_of
from features.store.retention.trainings import Trainings
from features.store.runs.moves import without_replaced
from features.store.runs.times import latest_first, run_time
from features.store.runs.trials import RelatedRuns, config_and_dataset
from features.store.sharing.linked import with_linked_stores
from features.store.store import Store

RunChooser = Callable[[Sequence[StoredRun]], StoredRun]
CLOCK_MARGIN = 300.0  # seconds by which a run's clock may be ahead of the file server's


@dataclass(frozen=True)
class Release:
    """The effect of releasing some manifests.

    deleted  the names of those that can go: all but the trainings that are in use
    users    each manifest that uses such trainings, with their names
    used     the keys that stay referenced
    """

    deleted: set[str]
    users: list[tuple[Manifest, set[str]]]
    used: set[str]


class References:
    """A store's deletable artifacts, its manifests by name, and its active runs.

    busy      the manifests that a run or a job is using
    starting  whether a run has yet to write its manifest. It counts on stored artifacts, but which is unknown
    readers   the manifests in use in `reading_stores`, whose configs also read this store

    Raises StoreError if a manifest is damaged. An earlier one just counts as empty after `expiry` seconds.
    """

    def __init__(self, store: Store, expiry: float = math.inf, reading_stores: Sequence[Store] = ()) -> None:
        # In this order, whatever happens meanwhile leads to keeping more.
        self.store, leases = store, held_leases(store.path)
        artifacts = list(store.artifacts())
        self.manifests, self._parts = _read_manifests(store, expiry)
        leases |= held_leases(store.path)
        self.readers = [manifest for each in reading_stores for manifest in _manifests_in_use(each)]
        self._trainings = Trainings(self.manifests, with_linked_stores(store, named=False))
        roots = store.path / "roots"
        folders = set(deletable_folders(store.path, [roots, *(each.path.parent for each in artifacts)]))
        self.artifacts = [each for each in artifacts if each.path.parent in folders]
        self._can_release = roots in folders
        self._runs = active_runs(leases)
        self.busy = self._busy_manifests({lease.partition(".")[0] for lease in leases})
        written = {name: manifest.time for name, manifest in self.manifests.items()}
        self.starting = any(written.get(run.manifest, 0) < run.started for run in self._runs)

    def _busy_manifests(self, computing: set[str]) -> set[str]:
        """A job may outlive its run, or belong to a version that announces none. Its own lease then counts."""
        running = {run.manifest for run in self._runs}
        return {
            name
            for name, manifest in self.manifests.items()
            if {manifest.name, original_name(name)} & running or (computing and computing & self.keys([name]))
        }

    def keys(self, names: Iterable[str]) -> set[str]:
        """Return the keys that these manifests refer to, and those of the parts of their scores."""
        names = list(names)
        columns = distinct_columns(self.manifests[name] for name in names)
        return set().union(*(keys.values() for _, keys in columns), *(self._parts[name] for name in names))

    def file(self, name: str) -> Path:
        """Return the path of the manifest `name` in this store."""
        return self.store.path / manifest_path(name)

    def with_role(self, *roles: Role) -> set[str]:
        """Return the names of the manifests that have any of these roles."""
        return {name for name in self.manifests if role_of(name) in roles}

    @cached_property
    def runs(self) -> dict[str, Manifest]:
        """The current version of each run, by file name."""
        files = dict.fromkeys(
            (name for name, run in self.manifests.items() if run.path and not is_pin(name)), self.store
        )
        current = ManifestCache({(self.store, name): self.manifests[name] for name in files}).read_runs(files)
        standing = set(map(id, without_replaced(list(current.values()), keep_renamed=True)))
        return {name: run for name, run in current.items() if id(run) in standing}

    @cached_property
    def earlier_versions(self) -> set[str]:
        """The names of the manifests that an edit, a move or a copy has replaced."""
        # A run that has its name only beside another manifest would lose it with that one.
        borrowed = {run.name for name, run in self.runs.items() if run.name != self.manifests[name].name}
        lenders = {name for name in self.with_role(Role.CURRENT) if self.manifests[name].name in borrowed}
        return self.with_role(Role.CURRENT, Role.SUPERSEDED) - self.runs.keys() - lenders

    def expired_trials(self, grace: float) -> set[str]:
        """Select all versions of the unpinned trials of this folder's files that are idle for `grace` seconds."""
        own = self.own()
        runs = {name: run for name, run in self.runs.items() if name in own}
        related = RelatedRuns(latest_first(runs.values()))
        pinned = {run.name for name, run in own.items() if is_pin(name)}
        expired = {
            name
            for name, run in runs.items()
            if related.is_trial(run) and _varies_a_file(run) and time.time() - run_time(run) > grace
        }
        versions = (run.manifests for run in group_by_run(own) if run.manifests & expired)
        return {name for names in versions for name in names if own[name].name not in pinned}

    def expired_versions(self, grace: float) -> set[str]:
        """Select the `earlier_versions` that were replaced over `grace` seconds ago."""
        return {name for name in self.earlier_versions if time.time() - self._replacement_time(name) > grace}

    def _replacement_time(self, name: str) -> float:
        """Return when a manifest's first successor was written, or 0 if it has none."""
        manifest = self.manifests[name]
        identities = (
            manifest.name,
            manifest.former_id,
            _config_on_data(manifest),
        )
        times = (written for identity in identities for written in self._successor_times.get(identity, ()))
        return min((written for written in times if written > manifest.time), default=0.0)

    @cached_property
    def _successor_times(self) -> dict[Hashable, list[float]]:
        """A run, or a config on some data -> the times of its own manifests, and of those that replace it."""
        times: dict[Hashable, list[float]] = {}
        for run in self.manifests.values():
            for identity in (run.name, _config_on_data(run), *run.replaces):
                times.setdefault(identity, []).append(run.time)
        return times

    def own(self) -> dict[str, Manifest]:
        """Return the current folder's manifests. A folder above does not count, as it does for reading."""
        project = project_id(Path.cwd())
        return {name: each for name, each in self.manifests.items() if project_of(name) == project}

    def of_dataset(self, dataset: str) -> set[str]:
        """Return this project's manifests of a dataset, with its pins. Raises NotStored if there are none."""
        own = self.own()
        dataset = resolve_folder_alias(list(own.values()), dataset)
        if names := {name for name, each in own.items() if dataset in each.datasets}:
            return names
        owners = (each for name, each in self.manifests.items() if role_of(name) is not Role.READER_PIN)
        if others := sorted({each.path for each in owners if dataset in each.datasets}):
            raise NotStored(
                f"{dataset!r} belongs to another project, and only that can release it: {', '.join(others)}"
            )
        available = sorted({name for each in own.values() for name in each.datasets})
        raise NotStored(f"this project has no dataset {dataset!r} in {self.store}{suggest_names(dataset, available)}")

    def of_run(self, dataset: str, choose: RunChooser) -> set[str]:
        """Narrow `of_dataset` to all versions of one run."""
        manifests = {name: self.manifests[name] for name in self.of_dataset(dataset)}
        return with_former_folders(choose(group_by_run(manifests)).manifests, manifests)

    def unpinned(self, names: Collection[str]) -> set[str]:
        """Leave out the pins, and the manifests that they cover: a dataset can then be released once it is unpinned."""
        pinned = self.keys(filter(is_pin, names))
        return {name for name in names if not is_pin(name) and not (pinned and self.keys([name]) <= pinned)}

    def releasable(self, names: set[str], grace: float) -> set[str]:
        """Select the manifests that are older than `grace` seconds, and that no run may need."""
        if self.starting or not self._can_release:
            return set()
        return {name for name in names - self.busy if _is_old(self.file(name), grace)}

    def release(self, names: set[str]) -> Release:
        """Work out what releasing these manifests frees."""
        remaining = [self.manifests[name] for name in (self.with_role(*IN_USE) | self.runs.keys()) - names]
        needs = [(user, self._trainings.needed_by(user) & names) for user in (*remaining, *self.readers)]
        deleted = names.difference(*(needed for _, needed in needs))
        used = self.keys(self.manifests.keys() - deleted).union(*map(keys_of, self.readers))
        return Release(deleted, [(user, needed) for user, needed in needs if needed], used)

    def deletable(self, artifacts: Iterable[ArtifactFile], released: set[str], grace: float) -> list[ArtifactFile]:
        """Select the old ones of unreferenced artifacts. What an active run has stored may not be in a manifest yet."""
        if self.starting:
            return []
        listed = self.keys(released)
        if_unlisted = max([grace, *(time.time() - run.started + CLOCK_MARGIN for run in self._runs)])
        return [each for each in artifacts if _is_old(each.path, grace if each.key in listed else if_unlisted)]


def _varies_a_file(run: Manifest) -> bool:
    """Return whether a run's overrides change a config file. An import adds to one, and other runs have read none."""
    if run.videos or run.identity.is_import:
        return False
    if run.file_digests:
        return bool(run.file_digests.models)
    # Earlier versions did not record it, and named a run without a file after the default or a generated one.
    file = Path(run.identity.file)
    return file.is_file() and file.parts[0] != "work"


def _config_on_data(run: Manifest) -> Hashable:
    return config_and_dataset(run), run.data_digest


def _is_old(path: Path, grace: float) -> bool:
    """Return whether a file has been in the store for over `grace` seconds. Uses ctime: copies may keep mtime."""
    try:
        return time.time() - path.stat().st_ctime > grace
    except FileNotFoundError:
        return False


def _manifests_in_use(store: Store) -> list[Manifest]:
    try:
        columns = ColumnPool()
        return [
            columns.share(store.read_manifest(name))
            for name in store.strict_manifest_names()
            if role_of(name) in IN_USE
        ]
    except (StoreError, OSError) as error:
        raise _unknown_use(error) from error


def _unknown_use(error: Exception) -> StoreError:
    return StoreError(f"cannot tell which artifacts are in use, so nothing is deleted: {error}")


def _read_manifests(store: Store, expiry: float) -> tuple[dict[str, Manifest], dict[str, list[str]]]:
    """Return all manifests and the keys of their scores' parts, both by name."""
    try:
        columns = ColumnPool()
        manifests = {name: columns.share(_read_manifest(store, name, expiry)) for name in store.strict_manifest_names()}
        parts: dict[int, list[str]] = {id(each): [] for each in manifests.values()}
        for manifest, _, key in parts_in_use(store, list(manifests.values())):
            parts[id(manifest)].append(key)
    except (StoreError, OSError) as error:
        raise _unknown_use(error) from error
    return manifests, {name: parts[id(each)] for name, each in manifests.items()}


def _read_manifest(store: Store, name: str, expiry: float) -> Manifest:
    try:
        return store.read_manifest(name)
    except StoreError:
        if is_superseded(name) and _is_old(store.path / manifest_path(name), expiry):
            return Manifest(project_of(name), "", "", 0.0)
        raise
