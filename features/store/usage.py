"""The number of artifacts and bytes in a store, by data set and kind."""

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
    """The artifacts of one kind that a project's data set has in the store, and their size in bytes."""

    dataset: str
    project: str
    kind: str
    artifacts: int
    bytes: int


def usage(store: Path, roots: Sequence[Root]) -> list[Usage]:
    """Artifacts and bytes by data set and kind. An artifact of several data sets counts for the first one by name.

    Artifacts that no root refers to are listed as `(in no project)`: they belong to older recipes or deleted projects.
    """
    owners: dict[tuple[str, str], tuple[str, str]] = {}
    for dataset, project, kind, keys in sorted(_references(roots), key=lambda found: found[:3]):
        for key in keys:
            owners.setdefault((kind, key), (dataset, project))
    totals: dict[tuple[str, str, str], list[int]] = defaultdict(lambda: [0, 0])
    for stored in objects(store):
        total = totals[*owners.get((stored.kind, stored.key), (UNCLAIMED, "")), stored.kind]
        total[0] += 1
        total[1] += _size(stored.path)
    return [Usage(*what, *total) for what, total in sorted(totals.items())]


def other_bytes(store: Path) -> dict[str, int]:
    """The size of everything but artifacts, by folder. `temporary` are unfinished artifacts."""
    found = {name: sum(map(_size, (store / name).rglob("*"))) for name in ("failed", "sources", "roots", "trash")}
    return {**found, "temporary": sum(map(_size, (store / "objects").glob("*/.*.tmp")))}


def _references(roots: Sequence[Root]) -> Iterator[tuple[str, str, str, Iterable[str]]]:
    """(data set, project, kind, keys). Models, scores and evaluations have their own name in place of the data set."""
    for root in roots:
        for dataset, kinds in root.features.items():
            yield from ((dataset, root.path, kind_of(name), keys.values()) for name, keys in kinds.items())
        for kind, named in root.named.items():
            yield from ((name, root.path, kind, [key]) for name, key in named.items())


def _size(path: Path) -> int:
    """Bytes of a file; 0 for a folder, and for a file that was removed meanwhile."""
    try:
        return path.stat().st_size if path.is_file() else 0
    except FileNotFoundError:
        return 0


# Finds artifacts that nobody refers to any more.

GRACE = 14 * DAY


@dataclass(frozen=True)
class Unused:
    """What can be deleted.

    artifacts  those that no root refers to
    young      the number of others that no root refers to. They are too new to be deleted
    roots      what configs named before they were changed, if that is to be forgotten
    """

    artifacts: list[Stored]
    young: int
    roots: list[Path]

    def delete(self) -> None:
        """Delete it. Raises StoreError if the store cannot be written."""
        # The roots go first: a root without its artifacts would be wrong, artifacts without a root are found again.
        for path in [*self.roots, *(stored.path for stored in self.artifacts)]:
            delete(path)


def find_unused(store: Store, grace: float = GRACE, changed: bool = False) -> Unused:
    """The artifacts that no root refers to, and that have been in the store for longer than `grace` seconds.

    With `changed`, roots of configs that were changed since do not count, if the change is older than that.

    Raises StoreError if a root is damaged: nobody knows which artifacts it refers to.
    """
    names = store.root_names()
    forgotten = {name for name in names if changed and is_earlier(name) and _is_old(_path(store, name), grace)}
    used = _used(store, [name for name in names if name not in forgotten])
    unused = [stored for stored in store.artifacts() if stored.key not in used]
    old = [stored for stored in unused if _is_old(stored.path, grace)]
    return Unused(old, len(unused) - len(old), [_path(store, name) for name in sorted(forgotten)])


def _path(store: Store, name: str) -> Path:
    return store.path / root_path(name)


def _used(store: Store, names: Collection[str]) -> set[str]:
    """The keys that these roots refer to."""
    try:
        used = (root.keys() for root in map(store.root, names))
        return {key for keys in used for _, key in keys}
    except (StoreError, OSError) as error:
        raise StoreError(f"nothing can be deleted while it is not known what is in use: {error}") from error


def _is_old(path: Path, grace: float) -> bool:
    """True if a file has been in the store for longer than `grace` seconds. A copy may have an older mtime."""
    try:
        return time.time() - path.stat().st_ctime > grace
    except FileNotFoundError:
        return False
