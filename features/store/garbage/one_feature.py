"""Freeing one feature, as in `gc plaza/flow`. Its runs stay, so it keeps its name and can be computed again."""

from collections.abc import Collection
from dataclasses import dataclass

from features.errors import NotStored
from features.store.garbage.collection import UnusedFiles, old_files, require_idle
from features.store.garbage.references import References, Release, RunChooser
from features.store.lookup.naming import resolve_folder_alias
from features.store.lookup.selected_manifests import suggest_names
from features.store.lookup.selection import ManifestSelection, select_by_names
from features.store.manifest import Manifest, is_pin
from features.store.retention.trainings import is_training
from features.store.row_tables import ROW_TABLES, needed_tables
from features.store.segments import abandoned_segments


@dataclass(frozen=True)
class FreedFeature:
    """What freeing a feature deletes, and what it keeps.

    release  as if the manifests that give the feature up were released, to find the others that keep it
    keys     the keys of the feature
    tables   kind -> the keys that stay because stored artifacts of that kind refer to their rows
    shared   the keys that stay because the same runs list them under another name
    """

    unused: UnusedFiles
    release: Release
    keys: set[str]
    tables: dict[str, set[str]]
    shared: set[str]


def split_dataset(references: References, name: str) -> tuple[str, str]:
    """Split a name into its dataset and the rest, which may be "". Both may contain slashes."""
    name = resolve_folder_alias(list(references.own().values()), name)
    datasets = {dataset for manifest in references.manifests.values() for dataset in manifest.datasets}
    matches = [dataset for dataset in datasets if f"{name}/".startswith(f"{dataset}/")]
    dataset = max(matches, key=len, default=name)
    return dataset, name[len(dataset) + 1 :]


def collect_feature(
    references: References, dataset: str, part: str, grace: float, choose: RunChooser | None = None
) -> FreedFeature:
    """Find what is unused once this project, or the chosen run, gives up `flow` or `test/flow` of a dataset.

    Raises NotStored if `part` names no feature, and StoreError if a run is using the dataset.
    """
    require_idle(references, dataset)
    names = references.of_run(dataset, choose) if choose else references.of_dataset(dataset)
    selections = _select_feature(references, names, dataset, part)
    keys = {key for selection in selections.values() for key in _selected_keys(selection)}

    release = _release(references, {name for name in names if not is_pin(name)})
    others = {key for name in release.deleted for key in _other_keys(references.manifests[name], selections[name])}
    keys_to_free = keys - release.used - others
    tables = _tables_in_use(references, keys_to_free)
    keys_to_free = keys_to_free.difference(*tables.values())

    artifacts = [stored for stored in references.artifacts if stored.key in keys_to_free]
    segments = [folder for folder in abandoned_segments(references.store, grace) if folder.name in keys_to_free]
    files = old_files(references, artifacts, release, segments, grace)
    unused = UnusedFiles(files.artifacts, files.young, [], files.segments)
    return FreedFeature(unused, release, keys, tables, keys & others)


def _select_feature(
    references: References, names: Collection[str], dataset: str, part: str
) -> dict[str, ManifestSelection]:
    manifests = {name: references.manifests[name] for name in names}
    available = sorted({feature for each in manifests.values() for feature in each.features.get(dataset, ())})
    folder, _, feature = part.rpartition("/")
    if feature not in available:
        raise NotStored(
            f"{dataset} has no feature {feature!r}, so nothing is deleted{suggest_names(feature, available)}"
        )

    selections = {
        name: select_by_names(each, [f"{dataset}/{part}"] if feature in each.features.get(dataset, ()) else [])
        for name, each in manifests.items()
    }
    if folder and not any(selections.values()):
        raise NotStored(f"{dataset} has no video {folder!r}, so nothing is deleted; `features ls` lists its videos")
    return selections


def _selected_keys(selection: ManifestSelection) -> set[str]:
    return {key for features in selection.features.values() for keys in features.values() for key in keys.values()}


def _other_keys(manifest: Manifest, selection: ManifestSelection) -> set[str]:
    """Return the keys that a manifest lists for other features or videos. Copies of a video share theirs."""
    others = set()
    for dataset, features in manifest.features.items():
        videos = selection.videos.get(dataset, ())
        other_sources = {source for video, source in manifest.datasets[dataset].items() if video not in videos}
        for name, keys in features.items():
            is_selected = name in selection.features.get(dataset, ())
            others |= {key for source, key in keys.items() if not is_selected or source in other_sources}
    return others


def _release(references: References, names: set[str]) -> Release:
    """Plan as for a dataset. But these runs stay, so those with `learned` still need their trainings."""
    with_own_models = {name for name in names if is_training(references.manifests[name])}
    users = references.release(with_own_models).users
    needed = set().union(*(trainings for _, trainings in users))
    release = references.release(names - needed)
    return Release(release.deleted, users, release.used)


def _tables_in_use(references: References, keys: set[str]) -> dict[str, set[str]]:
    """Return kind -> those of these keys without which a stored and listed artifact of that kind cannot be read."""
    kinds = {stored.kind for stored in references.artifacts if stored.key in keys}
    tables = {}
    listed = references.keys(references.manifests)
    for kind in (kind for kind, of_kind in ROW_TABLES.items() if kinds.intersection(of_kind)):
        artifacts = [(kind, each.key) for each in references.artifacts if each.kind == kind and each.key in listed]
        if needed := keys.intersection(key for _, key in needed_tables(references.store, artifacts)):
            tables[kind] = needed
    return tables
