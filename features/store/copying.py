"""Copies artifacts from one store to another, with their names.

Only what the target lacks is copied. So if copying is interrupted, the next attempt copies the rest.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory

from features.errors import Damaged, NotStored
from features.store.layout import kind_of
from features.store.library import Library
from features.store.manifest import Root
from features.store.ranges import is_remote
from features.store.remote import HUB, HubStore, RemoteStore
from features.store.renaming import RenamingStore
from features.store.selection import select, with_videos
from features.store.store import Store

# (kind, key) of an artifact.
Artifact = tuple[str, str]


@dataclass
class Copied:
    """What was done with the wanted artifacts.

    projects  the folders of the projects whose names were copied
    there     the number of those that the target had already
    absent    the number of those that neither store has, because they were not computed yet
    copied    the number of those that were copied, and `bytes` their size
    damaged   a line for each file that is damaged in the source, or missing there against its list. It was not copied
    """

    projects: list[str] = field(default_factory=list)
    there: int = 0
    absent: int = 0
    copied: int = 0
    bytes: int = 0
    damaged: list[str] = field(default_factory=list)


def created(address: Path | str) -> Store | RemoteStore:
    """The store in a folder, or behind an fsspec address, to copy into. If there is none, it is made."""
    if not is_remote(address):
        return Store(address, create=True)
    kind = HubStore if str(address).startswith(HUB) else RemoteStore
    return kind(str(address), create=True)


def meant(root: Root, name: str) -> Iterator[Artifact]:
    """What a root means by a name: a data set, some of its videos, or one kind of artifact of these.

    `plaza` is everything, with models and scores. `plaza/test`, `plaza/flow`, `plaza/test/1/flow` and
    `plaza/lbrspr/scores` are parts of it.
    """
    selection = select(root, [name])
    for listed in (*selection.features.values(), selection.named):
        for feature, keys in listed.items():
            yield from ((kind_of(feature), key) for key in keys.values())


def copy_named(
    library: Library,
    names: Sequence[str],
    target: Store | RemoteStore,
    progress: Callable[[Copied], None],
    only_named: bool = False,
) -> Copied:
    """Copy what these names mean in a library into another store. `progress` is called after each artifact.

    With `only_named`, the target does not get the names of other videos, in roots or in the metadata of artifacts.

    Raises NotStored if a name means nothing.
    """
    names = [library.called(name) for name in names]
    found = [(name, root, dict.fromkeys(meant(root, name))) for name in names for root in library.roots]
    for name in names:
        if not any(keys for known, _, keys in found if known == name):
            listed = ", ".join(library.datasets()) or "none"
            raise NotStored(f"{name!r} means nothing in {library.store}; its data sets are: {listed}")
    roots = {root.name: root for _, root, keys in found if keys}
    if only_named:
        roots = {name: _shared_part(root, names, target) for name, root in roots.items()}
    for root in roots.values():
        add_root(target, root)
    wanted = {artifact: None for _, _, keys in found for artifact in keys}
    with TemporaryDirectory(prefix="features-") as folder:
        source = library.store
        if only_named and isinstance(source, Store):
            source = RenamingStore(source, roots.values(), Path(folder))
        copied = copy_all(source, wanted, target, progress)
    copied.projects = sorted({root.path for root in roots.values()})
    if isinstance(target, RemoteStore):
        target.finish()
    return copied


def _shared_part(root: Root, names: Sequence[str], target: Store | RemoteStore) -> Root:
    """A root with the named videos and those that the target lists already. Results need all videos of a dataset."""
    selection = select(root, names)
    listed = target.root(root.name).datasets if root.name in target.root_names() else {}
    videos: dict[str, Collection[str]] = {}
    for dataset, known in root.datasets.items():
        if selection.results_of(dataset) or dataset in names:
            videos[dataset] = known
        elif dataset in selection.videos or dataset in listed:
            videos[dataset] = {*selection.videos.get(dataset, ()), *listed.get(dataset, ())}
    return with_videos(root, videos)


def copy_all(
    source: Store | RemoteStore,
    wanted: Collection[Artifact],
    target: Store | RemoteStore,
    progress: Callable[[Copied], None],
) -> Copied:
    """Copy what the target lacks, without names, and count everything. `progress` is called after each artifact."""
    copied = Copied()
    known, there = _existing(source, wanted), _existing(target, wanted)
    copied.there = sum(artifact in there for artifact in wanted)
    copied.absent = sum(artifact not in there and artifact not in known for artifact in wanted)
    for kind, key in wanted:
        if (kind, key) in known and (kind, key) not in there:
            _copy(source, kind, key, target, copied)
            progress(copied)
    return copied


def add_root(store: Store | RemoteStore, root: Root) -> None:
    """Write a root of another store. If this store has a newer one of the same config, that one keeps the names."""
    former = store.root(root.name) if root.name in store.root_names() else root
    # With equal times the new copy wins: it may name more videos of the same root.
    newer, older = sorted((root, former), key=lambda each: each.time, reverse=True)
    if newer.recipes != older.recipes:
        store.write_root(older.earlier_name, older)
    store.write_root(root.name, newer)


def _existing(store: Store | RemoteStore, wanted: Collection[Artifact]) -> set[Artifact]:
    """Artifacts that a store has, among them all that are wanted and there. Each folder is listed once."""
    return {artifact for begin in {key[:2] for _, key in wanted} for artifact in store.matching(begin)}


def _copy(source: Store | RemoteStore, kind: str, key: str, target: Store | RemoteStore, copied: Copied) -> None:
    """Copy one artifact, and count it."""
    try:
        with source.open(kind, key) as artifact:  # refuses a file that holds another artifact than its name says
            copied.bytes += target.take(artifact.address)
            copied.copied += 1
    except (Damaged, NotStored) as error:  # a set can name a file that did not arrive
        copied.damaged.append(str(error))
