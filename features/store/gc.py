"""Garbage collection: finding and deleting the artifacts that no manifest refers to, and abandoned segments."""

import time
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import Path

from features.errors import StoreError
from features.store._links import deletable_folders
from features.store.commit import DAY, delete_file
from features.store.layout import ArtifactFile
from features.store.manifest import is_superseded, manifest_path
from features.store.parts import parts_in_use
from features.store.segments import abandoned_segments, delete_segments
from features.store.store import Store

GRACE_PERIOD = 14 * DAY


@dataclass(frozen=True)
class UnusedFiles:
    """The files that garbage collection can delete.

    artifacts  unreferenced artifacts older than the grace period
    young      number of unreferenced artifacts still within the grace period
    roots      superseded manifests to delete, if requested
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
        for path in [*self.roots, *(stored.path for stored in self.artifacts)]:
            delete_file(path)
        for folder in self.segments:
            delete_segments(folder)


def find_unused(store: Store, grace: float = GRACE_PERIOD, changed: bool = False) -> UnusedFiles:
    """Find the artifacts that are in no manifest and have been stored for more than `grace` seconds.

    With `changed`, manifests that were superseded more than `grace` seconds ago are collected too.

    Raises StoreError if a manifest is damaged, since its references are then unknown.
    """
    names = store.root_names()
    changed = changed and any(deletable_folders(store.path, [store.path / "roots"]))
    expired = {
        name for name in names if changed and is_superseded(name) and _is_old(_manifest_file(store, name), grace)
    }
    used = _referenced_keys(store, [name for name in names if name not in expired])
    unused = [stored for stored in store.artifacts() if stored.key not in used]
    folders = set(deletable_folders(store.path, (stored.path.parent for stored in unused)))
    unused = [stored for stored in unused if stored.path.parent in folders]
    old = [stored for stored in unused if _is_old(stored.path, grace)]
    roots = [_manifest_file(store, name) for name in sorted(expired)]
    return UnusedFiles(old, len(unused) - len(old), roots, abandoned_segments(store, grace))


def _manifest_file(store: Store, name: str) -> Path:
    return store.path / manifest_path(name)


def _referenced_keys(store: Store, names: Collection[str]) -> set[str]:
    """Return the keys that the named manifests refer to, and those of the parts of their scores."""
    try:
        roots = [store.root(name) for name in names]
        return {key for root in roots for _, key in root.keys()} | {key for *_, key in parts_in_use(store, roots)}  # noqa: SIM118
    except (StoreError, OSError) as error:
        raise StoreError(f"cannot tell which artifacts are in use, so nothing is deleted: {error}") from error


def _is_old(path: Path, grace: float) -> bool:
    """Return whether a file has been in the store for over `grace` seconds. Uses ctime: copies may keep mtime."""
    try:
        return time.time() - path.stat().st_ctime > grace
    except FileNotFoundError:
        return False
