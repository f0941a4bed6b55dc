"""Copying of artifacts and their manifests between stores.

Only artifacts that the target lacks are copied, so an interrupted copy can be resumed.
"""

import logging
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from features.errors import Damaged, NotStored, StoreError
from features.store.digest import digest
from features.store.formats.ranges import is_remote
from features.store.layout import SUFFIXES, kind_of
from features.store.library import Library
from features.store.lookup.listings import find_listings
from features.store.lookup.manifest_cache import read_current
from features.store.lookup.selection import restrict_to_videos, select_by_names
from features.store.manifest import Manifest
from features.store.retention.kept import keep_if_superseded, write_replaced
from features.store.retention.partial_copies import IsStored, displaced_names, joined
from features.store.retention.trainings import is_training
from features.store.row_tables import needed_tables
from features.store.sharing.converting import Hdf5Store
from features.store.sharing.hub import HUB_PREFIX, HubStore
from features.store.sharing.readable import ReadableVideos, unread_placeholders
from features.store.sharing.remote import RemoteStore
from features.store.sharing.renaming import RenamingStore
from features.store.store import Store

LOGGER = logging.getLogger("features")

# (kind, key) of an artifact.
ArtifactId = tuple[str, str]


@dataclass
class CopyResult:
    """The outcome of a copy.

    projects  folders of the projects whose manifests were copied
    there     number of artifacts that the target already had
    absent    number of artifacts in neither store, because they have not been computed, or were freed
    copied    number of artifacts copied
    bytes     total size of the copied artifacts
    damaged   one message per skipped file that is corrupt in the source, or listed there but missing
    absent_kinds  the kinds of the absent artifacts
    """

    projects: list[str] = field(default_factory=list)
    there: int = 0
    absent: int = 0
    copied: int = 0
    bytes: int = 0
    damaged: list[str] = field(default_factory=list)
    absent_kinds: list[str] = field(default_factory=list)

    @property
    def is_complete(self) -> bool:
        """Whether the target has all that was selected."""
        return not (self.absent or self.damaged)


def open_or_create_store(address: Path | str) -> Store | RemoteStore:
    """Open the target store at a folder or fsspec URL, creating it if necessary."""
    if not is_remote(address):
        return Store(address, create=True)
    store_class = HubStore if str(address).startswith(HUB_PREFIX) else RemoteStore
    return store_class(str(address), create=True)


def select_artifacts(manifest: Manifest, name: str) -> Iterator[ArtifactId]:
    """Yield the artifacts that a name selects in a manifest: a dataset, some of its videos, or one kind.

    `plaza` selects everything, including models and scores. `plaza/test`, `plaza/flow`, `plaza/test/1/flow` and
    `plaza/lbrspr/scores` select subsets.
    """
    selection = select_by_names(manifest, [name])
    for keys_by_name in (*selection.features.values(), selection.named):
        for feature, keys in keys_by_name.items():
            yield from ((kind_of(feature), key) for key in keys.values())


def copy_named(
    library: Library,
    names: Sequence[str],
    target: Store | RemoteStore,
    progress: Callable[[CopyResult], None],
    only_named: bool = False,
) -> CopyResult:
    """Copy the artifacts that `names` select in a library to another store, calling `progress` after each.

    The `needed_tables` are copied too. With `only_named`, the names of all other videos are removed from the copied
    manifests and artifact metadata.

    Raises NotStored if a name matches nothing.
    """
    library.selection.load_manifests()
    names = [library.called(name) for name in names]
    readable = ReadableVideos(library.selection)
    roots, wanted = _select(library, names, target, readable)

    for whole_training in _last_finished_trainings(library, roots, names):
        training = readable.restrict(whole_training, names, kept=["model"])  # a read by name gives that model
        write_replaced(target, _shared_part(training, names, target) if only_named else training)
        for name in names:
            wanted |= dict.fromkeys(select_artifacts(training, name))
    wanted |= dict.fromkeys(needed_tables(library.store, wanted))
    if only_named:
        roots = [_shared_part(manifest, names, target) for manifest in roots]
    _write_manifests(library, roots, names, wanted, target)
    if isinstance(target, Hdf5Store):
        target.warn_of_zarr_files(wanted)

    with TemporaryDirectory(prefix="features-") as folder:
        if only_named:
            copied = _copy_renamed(library.store, wanted, roots, target, progress, Path(folder))
        else:
            copied = copy_all(library.store, wanted, target, progress)
        if isinstance(target, RemoteStore):
            target.finish()
    copied.projects = sorted({manifest.path for manifest in roots})
    return copied


def _select(
    library: Library, names: Sequence[str], target: Store | RemoteStore, readable: ReadableVideos
) -> tuple[list[Manifest], dict[ArtifactId, None]]:
    """Return the manifests that the names match, oldest first, and their selected artifacts."""
    restricted = [readable.restrict(manifest, names) for manifest in library.roots]
    current = [_with_current_videos(library, manifest, names, target) for manifest in restricted]
    matching: dict[int, Manifest] = {}
    wanted: dict[ArtifactId, None] = {}
    for name in names:
        selections = [dict.fromkeys(select_artifacts(manifest, name)) for manifest in current]
        if not any(selections):
            available = ", ".join(library.datasets()) or "none"
            hint = library.selection.project_hint(partial(_has_name, name))
            raise NotStored(f"{name!r} matches nothing in {library.store}; available: {available}{hint}")
        for manifest, artifacts in zip(current, selections, strict=True):
            if artifacts:
                matching[id(manifest)] = manifest
                wanted |= artifacts
    unread = unread_placeholders(library.selection)
    wanted = dict.fromkeys((kind, key) for kind, key in wanted if key not in unread)
    return sorted(matching.values(), key=lambda manifest: manifest.time), wanted


def _has_name(name: str, run: Manifest) -> bool:
    return any(select_artifacts(run, name))


def _write_manifests(
    library: Library,
    roots: Sequence[Manifest],
    names: Sequence[str],
    wanted: Collection[ArtifactId],
    target: Store | RemoteStore,
) -> None:
    """Add the manifests to the target, before the `wanted` artifacts are copied."""

    def is_stored(kind: str, key: str) -> bool:
        return target.has(kind, key) or ((kind, key) in wanted and library.store.has(kind, key))

    for manifest in roots:
        is_whole = manifest.datasets.keys() <= set(names)
        add_manifest(target, manifest if is_whole else replace(manifest, partial=True), is_stored)


def _copy_renamed(
    source: Store | RemoteStore,
    wanted: Collection[ArtifactId],
    roots: Sequence[Manifest],
    target: Store | RemoteStore,
    progress: Callable[[CopyResult], None],
    scratch: Path,
) -> CopyResult:
    """Copy artifacts with only the video names that these manifests have."""
    damaged: list[str] = []
    if not isinstance(source, Store):  # only local files can be rewritten
        fetched = Store(scratch / "fetched", create=True)
        missing = set(wanted) - existing(target, wanted)
        damaged = copy_all(source, missing, fetched, lambda _: None).damaged
        source = fetched

    # The Hub reads the files only when it commits them.
    renaming = RenamingStore(source, roots, scratch, keep=isinstance(target, HubStore))
    copied = copy_all(renaming, wanted, target, progress)
    copied.damaged += damaged
    copied.absent -= len(damaged)
    return copied


def _with_current_videos(
    library: Library, manifest: Manifest, names: Sequence[str], target: Store | RemoteStore
) -> Manifest:
    """Update an older config's videos and labels for a partial copy, where no later run can decide them.

    Its models and scores belong to its own list, as does an earlier copy in the target. Those cases get a warning.
    """
    parts = [
        each for each in manifest.datasets if each not in names and any(name.startswith(f"{each}/") for name in names)
    ]
    listings = (
        each for dataset in parts for each in find_listings(dataset, [manifest], library.selection.listing_runs)
    )
    outdated = next((each for each in listings if each.change), None)
    if outdated is None:
        return manifest
    selection = select_by_names(manifest, names)
    with suppress(StoreError):  # the latest run has sampled other frames
        current = outdated.updated_manifest()
        existing = read_current(target, manifest.name) or current
        copied = existing.datasets.get(outdated.dataset, {})
        if not selection.named and copied.keys() <= current.datasets[outdated.dataset].keys():
            return current
    if selection:
        LOGGER.warning("the copy has an earlier list: %s", outdated.outdated_message(outdated.change))
    return manifest


def _last_finished_trainings(library: Library, roots: Sequence[Manifest], names: Sequence[str]) -> Iterator[Manifest]:
    """Yield the trainings that are in use in place of selected models which are not stored yet."""
    for manifest in roots:
        if "model" in select_by_names(manifest, names).named:
            finished = library.selection.last_finished_training(manifest)
            if is_training(manifest) and finished and finished is not manifest:
                yield finished


def _shared_part(manifest: Manifest, names: Sequence[str], target: Store | RemoteStore) -> Manifest:
    """Restrict a manifest to the named videos and those that the target already lists.

    A dataset whose models, scores or evaluations are selected keeps all its videos.
    """
    selection = select_by_names(manifest, names)
    hidden = _with_hidden_overrides(manifest)
    known = read_current(target, manifest.name) or read_current(target, hidden.name)
    in_target = known.datasets if known else {}
    videos: dict[str, Collection[str]] = {}
    for dataset, all_videos in manifest.datasets.items():
        if selection.results_of(dataset) or dataset in names:
            videos[dataset] = all_videos
        elif dataset in selection.videos or dataset in in_target:
            videos[dataset] = {*selection.videos.get(dataset, ()), *in_target.get(dataset, ())}
    if all(set(listed) <= set(videos.get(dataset, ())) for dataset, listed in manifest.datasets.items()):
        return restrict_to_videos(manifest, videos)
    return restrict_to_videos(manifest if known and known.name == manifest.name else hidden, videos)


def _with_hidden_overrides(manifest: Manifest) -> Manifest:
    """Replace a run's overrides with a digest if they hold marks, which name videos."""
    overrides = " ".join(manifest.overrides)
    if not re.search("[{ ]camera: ", overrides):
        return manifest
    return replace(manifest, overrides=(digest("overrides", [overrides])[:12],))


def copy_all(
    source: Store | RemoteStore,
    wanted: Collection[ArtifactId],
    target: Store | RemoteStore,
    progress: Callable[[CopyResult], None],
) -> CopyResult:
    """Copy the artifacts that the target lacks, without manifests, calling `progress` after each."""
    copied = CopyResult()
    in_source, in_target = existing(source, wanted), existing(target, wanted)
    copied.there = sum(artifact in in_target for artifact in wanted)
    absent = [kind for kind, key in wanted if (kind, key) not in in_target and (kind, key) not in in_source]
    copied.absent = len(absent)
    copied.absent_kinds = sorted(set(absent))
    for kind, key in wanted:
        if (kind, key) in in_source and (kind, key) not in in_target:
            _copy(source, kind, key, target, copied)
            progress(copied)
    return copied


def add_manifest(store: Store | RemoteStore, root: Manifest, is_stored: IsStored) -> None:
    """Add a manifest from another store. Of two manifests for the same config, the newer one stays current.

    If that is a part of a dataset, the other's stored results keep their names. The older one is kept as superseded,
    unless the newer one lists all its artifacts. It may be another machine's: a project's ID depends only on its path,
    which containers often have in common.
    """
    root = replace(root, config_digest="")  # so that a later run of an equal config keeps this one too
    existing = read_current(store, root.name) or root
    current = replace(joined(existing, root, is_stored), config_digest="")
    keep_if_superseded(store, existing, current)
    keep_if_superseded(store, root, current)
    store.write_manifest(root.name, current)
    if root.partial and existing.recipes != root.recipes:
        _warn_of_other_settings(existing, current, is_stored)


def _warn_of_other_settings(former: Manifest, current: Manifest, is_stored: IsStored) -> None:
    """Say which results have no name after a partial copy from a run with other settings."""
    dataset = ", ".join(current.datasets)
    if current.recipes == former.recipes:
        LOGGER.warning(
            "the target's names of %s still refer to a run with other settings, so read the copied features by recipe; "
            "copying all of the later run moves the names to it",
            dataset,
        )
    elif displaced := list(displaced_names(former, current, is_stored)):
        LOGGER.warning(
            "the names of %s now refer to a later run with other settings, and no longer to its earlier %s; "
            "copy all of %s to get the later results",
            dataset,
            ", ".join(displaced),
            dataset,
        )


def existing(store: Store | RemoteStore, wanted: Collection[ArtifactId]) -> set[ArtifactId]:
    """Return the stored artifacts in the folders that `wanted` maps to. Each folder is listed once."""
    return {artifact for prefix in {key[:2] for _, key in wanted} for artifact in store.matching(prefix)}


def _copy(source: Store | RemoteStore, kind: str, key: str, target: Store | RemoteStore, copied: CopyResult) -> None:
    """Copy one artifact and record the outcome in `copied`."""
    try:
        with source.open(kind, key) as artifact:  # rejects a file whose content does not match its name
            # A conversion checks every value instead, and the directory of a long video takes more memory than it does.
            if str(artifact.address).endswith(SUFFIXES["zarr"]) and not isinstance(target, Hdf5Store):
                artifact.reader.names()  # checks the whole zip directory, which opening a long video does not
            copied.bytes += target.take(artifact.address)
            copied.copied += 1
    except (Damaged, NotStored) as error:  # a published store may list a file that was never uploaded
        copied.damaged.append(str(error))
