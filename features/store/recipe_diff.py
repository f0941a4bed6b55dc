"""Compares how artifacts were made: which parameters and inputs differ."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from features.errors import StoreError
from features.store.layout import Stored
from features.store.store import Store

# Only so many artifacts are compared, the newest ones: to read the metadata of one takes 3 ms.
COMPARED = 2000
_ABSENT = "(absent)"


@dataclass(frozen=True)
class Difference:
    """A recipe field or an input that differs, e.g. `parameters.iterations: 12 -> 20`."""

    path: str
    kin: Any
    this: Any

    def __str__(self) -> str:
        return f"{self.path}: {shown(self.kin)} -> {shown(self.this)}"


@dataclass(frozen=True)
class Comparison:
    """An artifact, compared with its kin: the most similar artifact of the same kind.

    meta, kin_meta  the metadata of both. There is no kin if no other artifact of the kind can be read
    differences     from the kin to this artifact
    compared        the number of other artifacts of this kind that were compared
    others          the number of other artifacts of this kind in the store
    """

    meta: Mapping[str, Any]
    kin: Stored | None
    kin_meta: Mapping[str, Any] | None
    differences: tuple[Difference, ...]
    compared: int
    others: int


def why(store: Store, kind: str, key: str) -> Comparison:
    """Compare an artifact with its kin: the one of the same kind with the fewest different recipe fields and inputs.

    Of several such artifacts, one of the same video is preferred, then the newest. Raises Damaged if the artifact
    cannot be read. Other damaged artifacts are ignored; `features verify` names them.
    """
    meta = metadata(store, kind, key)
    everything = (stored for each in (store, *store.others) for stored in each.artifacts())
    others = {stored.key: stored for stored in everything if stored.kind == kind and stored.key != key}
    newest = sorted(others.values(), key=lambda stored: stored.path.stat().st_mtime, reverse=True)[:COMPARED]
    found = []
    for stored in newest:
        with suppress(StoreError):
            found.append((stored, metadata(store, kind, stored.key)))
    if not found:
        return Comparison(meta, None, None, (), 0, len(others))
    kin, kin_meta = min(found, key=lambda pair: _distance(pair[1], meta))
    return Comparison(meta, kin, kin_meta, differences(kin_meta, meta), len(found), len(others))


def differences(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[Difference, ...]:
    """The differences between the recipes and inputs in the metadata of two artifacts."""
    return changes(_identity(kin), _identity(this))


def changes(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[Difference, ...]:
    """What differs between two nested mappings."""
    before, after = dict(_leaves(kin)), dict(_leaves(this))
    paths = list(dict.fromkeys([*before, *after]))
    pairs = ((path, before.get(path, _ABSENT), after.get(path, _ABSENT)) for path in paths)
    return tuple(Difference(*pair) for pair in pairs if pair[1] != pair[2])


def _distance(kin: Mapping[str, Any], this: Mapping[str, Any]) -> tuple[int, bool]:
    return len(differences(kin, this)), kin.get("names") != this.get("names")


def _identity(meta: Mapping[str, Any]) -> dict[str, Any]:
    """The metadata that determines the key: the fields of the recipe, and the inputs by role."""
    recipe = {name: value for name, value in meta["recipe"].items() if name != "kind"}
    return {**recipe, "inputs": meta["inputs"]}


def _leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """(path, value) of everything that is not a mapping. Each entry of a list of inputs has its own path."""
    if isinstance(value, Mapping) and value:
        for name, entry in value.items():
            yield from _leaves(entry, f"{path}.{name}" if path else str(name))
    elif isinstance(value, list) and path.startswith("inputs."):
        # The order of inputs does not change a key, so the path names the entry, not its position.
        yield from ((f"{path}[{entry[:12]}]", entry) for entry in value)
    else:
        yield path, value


def metadata(store: Store, kind: str, key: str) -> dict[str, Any]:
    """The metadata of an artifact. Raises Damaged if it cannot be read."""
    with store.open(kind, key) as artifact:
        return artifact.meta


def shown(value: Any) -> str:
    """A value on one line. Of a digest, only the first 12 digits."""
    if isinstance(value, str) and len(value) == 64 and set(value) <= set("0123456789abcdef"):
        return value[:12]
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


# From what an artifact was made, and how that was made, back to the videos.

# What is told of each artifact. The rest of its metadata describes its content.
FIELDS = ("kind", "names", "recipe", "recipe_digest", "inputs", "software", "device")


def chain(store: Store, kind: str, key: str, everything: bool = True) -> dict[str, dict[str, Any]]:
    """Key -> how this artifact was made; for the given one, and all that it was made from.

    Without `everything`, only the first input of each role is followed. A model may have thousands.
    """
    found: dict[str, dict[str, Any]] = {}
    waiting = [(kind, key)]
    while waiting:
        kind, key = waiting.pop()
        if key not in found:
            meta = metadata(store, kind, key)
            found[key] = {name: meta[name] for name in FIELDS}
            waiting += _stored(store, meta["inputs"], everything)
    return found


def _stored(store: Store, inputs: Mapping[str, str | list[str]], everything: bool) -> Iterator[tuple[str, str]]:
    """(kind, key) of the inputs that are artifacts in the store. The others are digests of videos, files or labels."""
    for role, entry in inputs.items():
        keys = digests(entry) if everything else digests(entry)[:1]
        yield from ((role, key) for key, there in zip(keys, store.present(role, keys), strict=True) if there)


def digests(entry: str | list[str]) -> list[str]:
    """The digests or keys of one role: metadata has one, or a list."""
    return [entry] if isinstance(entry, str) else entry


def weights(recipe: Any) -> Iterator[tuple[str, str]]:
    """(name, sha256) of all weights files in a recipe."""
    if isinstance(recipe, Mapping):
        if recipe.keys() == {"name", "sha256"}:
            yield recipe["name"], recipe["sha256"]
        else:
            for entry in recipe.values():
                yield from weights(entry)
