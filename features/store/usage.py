"""Disk usage of a store, by dataset and kind."""

import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from features.errors import StoreError
from features.store.commit import DAY, delete
from features.store.layout import Stored, kind_of, objects
from features.store.manifest import Root, is_earlier, root_path
from features.store.store import Store

UNCLAIMED = "(in no project)"


@dataclass(frozen=True)
class Usage:
    """The number and total size in bytes of the artifacts of one kind in a project's dataset."""

    dataset: str
    project: str
    kind: str
    artifacts: int
    bytes: int


def usage(store: Path, roots: Sequence[Root]) -> list[Usage]:
    """Count artifacts and bytes by dataset and kind. A shared artifact counts towards the first dataset by name.

    Artifacts in no manifest, left over from old recipes or deleted projects, are listed as `(in no project)`.
    """
    owners: dict[tuple[str, str], tuple[str, str]] = {}
    for dataset, project, kind, keys in sorted(_references(roots), key=lambda reference: reference[:3]):
        for key in keys:
            owners.setdefault((kind, key), (dataset, project))
    totals: dict[tuple[str, str, str], list[int]] = defaultdict(lambda: [0, 0])
    for stored in objects(store):
        total = totals[*owners.get((stored.kind, stored.key), (UNCLAIMED, "")), stored.kind]
        total[0] += 1
        total[1] += _size(stored.path)
    return [Usage(*group, *total) for group, total in sorted(totals.items())]


def other_bytes(store: Path) -> dict[str, int]:
    """Return the size in bytes of everything except artifacts, by folder. `temporary` is unfinished artifacts."""
    sizes = {name: sum(map(_size, (store / name).rglob("*"))) for name in ("failed", "sources", "roots", "trash")}
    return {**sizes, "temporary": sum(map(_size, (store / "objects").glob("*/.*.tmp")))}


def _references(roots: Sequence[Root]) -> Iterator[tuple[str, str, str, Iterable[str]]]:
    """Yield (dataset, project, kind, keys). Models, scores and evaluations use their own name as the dataset."""
    for root in roots:
        for dataset, kinds in root.features.items():
            yield from ((dataset, root.path, kind_of(name), keys.values()) for name, keys in kinds.items())
        for kind, named in root.named.items():
            yield from ((name, root.path, kind, [key]) for name, key in named.items())


def _size(path: Path) -> int:
    """Return a file's size in bytes, or 0 for a folder or a file that has just been removed."""
    try:
        return path.stat().st_size if path.is_file() else 0
    except FileNotFoundError:
        return 0


GRACE = 14 * DAY


@dataclass(frozen=True)
class Unused:
    """The files that garbage collection can delete.

    artifacts  unreferenced artifacts older than the grace period
    young      number of unreferenced artifacts still within the grace period
    roots      superseded manifests to delete, if requested
    """

    artifacts: list[Stored]
    young: int
    roots: list[Path]

    def delete(self) -> None:
        """Delete the files. Raises StoreError if the store is not writable."""
        # Manifests go first: after an interruption, orphaned artifacts are found again, but dangling references would
        # remain.
        for path in [*self.roots, *(stored.path for stored in self.artifacts)]:
            delete(path)


def find_unused(store: Store, grace: float = GRACE, changed: bool = False) -> Unused:
    """Find the artifacts that are in no manifest and have been stored for more than `grace` seconds.

    With `changed`, manifests that were superseded more than `grace` seconds ago are collected too.

    Raises StoreError if a manifest is damaged, since its references are then unknown.
    """
    names = store.root_names()
    expired = {name for name in names if changed and is_earlier(name) and _is_old(_manifest_file(store, name), grace)}
    used = _referenced_keys(store, [name for name in names if name not in expired])
    unused = [stored for stored in store.artifacts() if stored.key not in used]
    old = [stored for stored in unused if _is_old(stored.path, grace)]
    return Unused(old, len(unused) - len(old), [_manifest_file(store, name) for name in sorted(expired)])


def _manifest_file(store: Store, name: str) -> Path:
    return store.path / root_path(name)


def _referenced_keys(store: Store, names: Collection[str]) -> set[str]:
    """Return the keys that the named manifests refer to."""
    try:
        used = (root.keys() for root in map(store.root, names))
        return {key for keys in used for _, key in keys}
    except (StoreError, OSError) as error:
        raise StoreError(f"cannot tell which artifacts are in use, so nothing is deleted: {error}") from error


def _is_old(path: Path, grace: float) -> bool:
    """Return whether a file has been in the store for over `grace` seconds. Uses ctime: copies may keep mtime."""
    try:
        return time.time() - path.stat().st_ctime > grace
    except FileNotFoundError:
        return False
