"""Differences between the recipes and inputs of two artifacts, for `features why`."""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from features.errors import StoreError
from features.store.inspection.provenance import read_metadata
from features.store.layout import ArtifactFile
from features.store.lookup.omitted_defaults import Defaults, recorded_defaults, restore_defaults
from features.store.manifest import Manifest, distinct_columns, read_manifests
from features.store.store import Store

# Unrelated artifacts are compared only up to this total, because reading one's metadata takes 3 ms.
MAX_CANDIDATES = 2000
ABSENT = "(absent)"


@dataclass(frozen=True)
class RecipeDifference:
    """A recipe field or input that changed from `kin` to `this`, such as `parameters.iterations: 12 -> 20`."""

    path: str
    kin: Any
    this: Any

    def __str__(self) -> str:
        return f"{self.path}: {format_value(self.kin)} -> {format_value(self.this)}"


@dataclass(frozen=True)
class RecipeComparison:
    """A comparison of an artifact with the most similar artifact of the same kind.

    meta         metadata of the artifact
    kin          the most similar artifact; None if no other artifact of this kind is readable
    kin_meta     its metadata
    differences  changes from `kin` to this artifact
    compared     number of other artifacts of this kind that were compared
    others       number of other artifacts of this kind in the store
    """

    meta: Mapping[str, Any]
    kin: ArtifactFile | None
    kin_meta: Mapping[str, Any] | None
    differences: tuple[RecipeDifference, ...]
    compared: int
    others: int


def compare_with_nearest(store: Store, kind: str, key: str) -> RecipeComparison:
    """Compare an artifact with the one of the same kind that differs in the fewest recipe fields and inputs.

    Ties go to an artifact of the same video, then to the newest. Raises Damaged if the artifact cannot be read. Other
    damaged artifacts are skipped; `features verify` reports them.
    """
    meta = read_metadata(store, kind, key)
    all_artifacts = (stored for each in (store, *store.others) for stored in each.artifacts())
    others = {stored.key: stored for stored in all_artifacts if stored.kind == kind and stored.key != key}

    distances = {}
    for stored in _candidates(store, kind, key, others.values()):
        with suppress(StoreError):
            distances[stored] = _metadata_distance(read_metadata(store, kind, stored.key), meta)
    if not distances:
        return RecipeComparison(meta, None, None, (), 0, len(others))

    kin = min(distances, key=distances.__getitem__)
    kin_meta = read_metadata(store, kind, kin.key)
    return RecipeComparison(meta, kin, kin_meta, diff_metadata(kin_meta, meta), len(distances), len(others))


def _candidates(store: Store, kind: str, key: str, others: Collection[ArtifactFile]) -> list[ArtifactFile]:
    """Select all artifacts of the same video or model, and fill up with the newest of the others. Newest first."""
    newest = sorted(others, key=lambda stored: stored.path.stat().st_mtime, reverse=True)
    if len(newest) <= MAX_CANDIDATES:
        return newest

    manifests = [
        manifest
        for each in (store, *store.others)
        for manifest in read_manifests(each.read_manifest, each.manifest_names())
    ]
    related = _related_keys(manifests, kind, key) & {stored.key for stored in others}
    unrelated = [stored.key for stored in newest if stored.key not in related]
    selected = related.union(unrelated[: max(0, MAX_CANDIDATES - len(related))])
    return [stored for stored in newest if stored.key in selected]


def _related_keys(manifests: Sequence[Manifest], kind: str, key: str) -> set[str]:
    """Return the keys of a kind that manifests list for the same video or model as `key`."""
    columns = [column for column_kind, column in distinct_columns(manifests) if column_kind == kind]
    subjects = _names_of(columns, {key})  # the digests of videos, or the names of models

    # A video that was replaced has had another digest under its name.
    video_lists = {id(videos): videos for manifest in manifests for videos in manifest.datasets.values()}.values()
    subjects |= _digests_of(video_lists, _names_of(video_lists, subjects))
    return _digests_of(columns, subjects)


def _names_of(columns: Collection[Mapping[str, str]], digests: set[str]) -> set[str]:
    return {name for column in columns for name, digest in column.items() if digest in digests}


def _digests_of(columns: Collection[Mapping[str, str]], names: set[str]) -> set[str]:
    return {column[name] for column in columns for name in names if name in column}


def diff_metadata(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[RecipeDifference, ...]:
    """Return the recipe and input differences between the metadata of two artifacts."""
    plugins = recorded_defaults(kin, this)
    return diff_mappings(_identity(kin, plugins), _identity(this, plugins))


def diff_mappings(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[RecipeDifference, ...]:
    """Return the differences between two nested mappings."""
    before, after = dict(_flatten(kin)), dict(_flatten(this))
    paths = list(dict.fromkeys([*before, *after]))
    pairs = ((path, before.get(path, ABSENT), after.get(path, ABSENT)) for path in paths)
    return tuple(RecipeDifference(*pair) for pair in pairs if pair[1] != pair[2])


def _metadata_distance(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[int, bool]:
    """Return a sort key for similarity: the number of differences, then whether the names differ."""
    return len(diff_metadata(kin, this)), kin.get("names") != this.get("names")


def _identity(meta: Mapping[str, Any], plugins: Defaults) -> dict[str, Any]:
    """Return the metadata that determines the key: the recipe's fields, with defaults, and the inputs by role."""
    recipe = {name: value for name, value in restore_defaults(meta["recipe"], plugins).items() if name != "kind"}
    return {**recipe, "inputs": meta["inputs"]}


def _flatten(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Flatten nested mappings into (path, value) pairs. Each entry of an input list gets its own path."""
    if isinstance(value, Mapping) and value:
        for name, entry in value.items():
            yield from _flatten(entry, f"{path}.{name}" if path else str(name))
    elif isinstance(value, list) and path.startswith("inputs."):
        # Input order does not affect the key, so the path holds the entry rather than its position.
        yield from ((f"{path}[{entry[:12]}]", entry) for entry in value)
    else:
        yield path, value


def format_value(value: Any) -> str:
    """Format a value on one line, shortening digests to 12 digits."""
    if isinstance(value, str) and len(value) == 64 and set(value) <= set("0123456789abcdef"):
        return value[:12]
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
