"""Garbage collection: finding and deleting the artifacts that no manifest refers to, and abandoned segments."""

import math
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from features.errors import StoreError
from features.store.commit import DAY, delete_file
from features.store.garbage.references import References, Release, RunChooser
from features.store.layout import ArtifactFile
from features.store.retention.kept import delete_store_record
from features.store.retention.roles import Role, role_of
from features.store.segments import abandoned_segments, delete_segments
from features.store.sharing.linked import stores_that_read
from features.store.store import Store

GRACE_PERIOD = 14 * DAY


@dataclass(frozen=True)
class UnusedFiles:
    """The files that garbage collection can delete.

    artifacts  unreferenced artifacts older than the grace period
    young      number of unreferenced artifacts that were stored or replaced within the grace period
    roots      manifests to delete, if requested
    segments   folders of checkpoints that no job is using, if their artifact is stored or the grace period has passed
    """

    artifacts: list[ArtifactFile]
    young: int
    roots: list[Path]
    segments: list[Path] = field(default_factory=list)

    def delete(self) -> None:
        """Delete the files. Raises StoreError if the store is not writable."""
        # Manifests go first: after an interruption, orphaned artifacts are found again, but dangling references would
        # remain.
        for path in self.roots:
            _delete_manifest(path)
        for stored in self.artifacts:
            delete_file(stored.path)
        for folder in self.segments:
            delete_segments(folder)


def _delete_manifest(path: Path) -> None:
    if role_of(path.stem) is Role.REPLACED:
        with suppress(PermissionError, FileNotFoundError):  # a colleague's; once expired, it protects nothing
            path.unlink()
    else:
        delete_file(path)
    if not path.exists():
        delete_store_record(path.parent.parent, path.stem)


class _Collection(NamedTuple):
    """The files that can be deleted, with the references and the released manifests that explain why."""

    references: References
    release: Release
    unused: UnusedFiles


def collect_store(
    store: Store, grace: float = GRACE_PERIOD, changed: bool = False, trials: bool = False
) -> _Collection:
    """Find the artifacts that are not in use, and were stored or replaced more than `grace` seconds ago.

    With `changed`, manifests that were superseded more than `grace` seconds ago are collected too, and with
    `trials`, the current folder's trials of that age. Whatever an
    active run may need is kept, and so is what the current folder's configs reuse from this store.

    Raises StoreError if a manifest is damaged, since its references are then unknown.
    """
    expiry = grace if changed else math.inf
    references = References(store, expiry, stores_that_read(store))
    release = release_expired(references, grace, changed, trials)
    return _Collection(references, release, unused_in_store(references, release, grace))


def read_references(store: Store) -> References:
    """Read what uses a store's artifacts, including the current folder's configs that write to another store."""
    return References(store, reading_stores=stores_that_read(store))


def collect_dataset(
    references: References, dataset: str, grace: float, choose: RunChooser | None = None
) -> _Collection:
    """Find what is unused once this project releases a dataset, or the chosen run on it."""
    release = _release_dataset(references, dataset, grace, choose)
    return _Collection(references, release, _unused_of_dataset(references, release, grace))


def release_expired(references: References, grace: float, changed: bool, trials: bool = False) -> Release:
    """Plan the release of the replaced manifests older than `grace` seconds; with `changed`, of old versions too."""
    names = references.with_role(Role.REPLACED) | (references.expired_versions(grace) if changed else set())
    if trials:
        names |= references.expired_trials(grace)
    return references.release(references.releasable(names, grace))


def unused_in_store(references: References, release: Release, grace: float) -> UnusedFiles:
    """Select the files that nothing needs after `release`, and that are older than `grace` seconds."""
    unused = [stored for stored in references.artifacts if stored.key not in release.used]
    files = old_files(references, unused, release, abandoned_segments(references.store, grace), grace)
    # What only a record of replaced results lists is unused too, but its grace period has not passed.
    replaced = references.with_role(Role.REPLACED) - release.deleted
    if not replaced:
        return files
    waiting = release.used - references.release(replaced | release.deleted).used
    return replace(files, young=files.young + sum(stored.key in waiting for stored in references.artifacts))


def require_idle(references: References, dataset: str) -> None:
    """Raise StoreError if a run may be using this project's results of a dataset."""
    names = references.of_dataset(dataset)
    if references.starting or names & references.busy:
        use = "is using" if names & references.busy else "is starting, and may need"
        raise StoreError(f"a run {use} {dataset}, so nothing is deleted; try again later")


def _release_dataset(references: References, dataset: str, grace: float, choose: RunChooser | None) -> Release:
    """Release this project's manifests of a dataset. Raises StoreError if they are busy."""
    require_idle(references, dataset)
    names = references.of_dataset(dataset)
    # A legacy manifest covers a whole project.
    alone = {name for name in references.unpinned(names) if len(references.manifests[name].datasets) == 1}
    if choose:
        alone &= references.of_run(dataset, choose)
    return references.release(references.releasable(alone, grace))


def _unused_of_dataset(references: References, release: Release, grace: float) -> UnusedFiles:
    """Find what only the released manifests refer to."""
    keys = references.keys(release.deleted) - release.used
    unused = [stored for stored in references.artifacts if stored.key in keys]
    segments = [folder for folder in abandoned_segments(references.store, grace) if folder.name in keys]
    return old_files(references, unused, release, segments, grace)


def old_files(
    references: References, unused: list[ArtifactFile], release: Release, segments: list[Path], grace: float
) -> UnusedFiles:
    """Select the unused files that are older than `grace` seconds, and that no active run may need."""
    old = references.deletable(unused, release.deleted, grace)
    # The job that joins a video's segments may still be queued.
    awaited = references.keys(references.busy)
    segments = [folder for folder in segments if folder.name not in awaited and not references.starting]
    roots = [references.file(name) for name in sorted(release.deleted)]
    return UnusedFiles(old, len(unused) - len(old), roots, segments)
