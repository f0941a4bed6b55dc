"""Differences between the recipes and inputs of two artifacts, for `features why`."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from features.errors import StoreError
from features.store._omitted_defaults import Defaults, recorded_defaults, restore_defaults
from features.store.layout import ArtifactFile
from features.store.provenance import read_metadata
from features.store.store import Store

# Only this many of the newest artifacts are compared, because reading one's metadata takes 3 ms.
MAX_CANDIDATES = 2000
_ABSENT = "(absent)"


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
    newest = sorted(others.values(), key=lambda stored: stored.path.stat().st_mtime, reverse=True)[:MAX_CANDIDATES]
    candidates = []
    for stored in newest:
        with suppress(StoreError):
            candidates.append((stored, read_metadata(store, kind, stored.key)))
    if not candidates:
        return RecipeComparison(meta, None, None, (), 0, len(others))
    kin, kin_meta = min(candidates, key=lambda pair: _metadata_distance(pair[1], meta))
    return RecipeComparison(meta, kin, kin_meta, diff_metadata(kin_meta, meta), len(candidates), len(others))


def diff_metadata(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[RecipeDifference, ...]:
    """Return the recipe and input differences between the metadata of two artifacts."""
    plugins = recorded_defaults(kin, this)
    return diff_mappings(_identity(kin, plugins), _identity(this, plugins))


def diff_mappings(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[RecipeDifference, ...]:
    """Return the differences between two nested mappings."""
    before, after = dict(_flatten(kin)), dict(_flatten(this))
    paths = list(dict.fromkeys([*before, *after]))
    pairs = ((path, before.get(path, _ABSENT), after.get(path, _ABSENT)) for path in paths)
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
