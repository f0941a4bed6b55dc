"""Provenance: the recipes and inputs of an artifact, traced back to the source videos."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from features.errors import StoreError
from features.store.layout import kind_of
from features.store.store import Store


def read_metadata(store: Store, kind: str, key: str) -> dict[str, Any]:
    """Read an artifact's metadata. Raises Damaged if the file is corrupt."""
    with store.open(kind, key) as artifact:
        return artifact.meta


def metadata_if_stored(store: Store, kind: str, key: str) -> dict[str, Any]:
    """Read an artifact's metadata; {} if the key is empty, or the artifact is missing or unreadable."""
    with suppress(StoreError):
        return read_metadata(store, kind, key) if key else {}
    return {}


# Metadata fields that record provenance. The others describe the content. The last two are optional.
PROVENANCE_FIELDS = (
    "kind",
    "names",
    "recipe",
    "recipe_digest",
    "inputs",
    "software",
    "device",
    "precision",
    "user_code",
)


def trace_provenance(store: Store, kind: str, key: str, everything: bool = True) -> dict[str, dict[str, Any]]:
    """Return key -> provenance record for an artifact and, transitively, all its inputs.

    Unless `everything` is set, only the first input of each role is followed, since a model may have thousands.
    All members of a fusion are followed.
    """
    records: dict[str, dict[str, Any]] = {}
    stack = [(kind, key)]
    while stack:
        kind, key = stack.pop()
        if key not in records:
            meta = read_metadata(store, kind, key)
            records[key] = {name: meta[name] for name in PROVENANCE_FIELDS if name in meta}
            stack += _stored_inputs(store, meta["inputs"], everything or "members" in meta["inputs"])
    return records


def _stored_inputs(store: Store, inputs: Mapping[str, str | list[str]], everything: bool) -> Iterator[tuple[str, str]]:
    """Yield (kind, key) of the inputs that are stored artifacts, not digests of videos, files or labels."""
    for role, entry in inputs.items():
        keys = input_digests(entry) if everything else input_digests(entry)[:1]
        kind = kind_of(role)
        yield from ((kind, key) for key, exists in zip(keys, store.present(kind, keys), strict=True) if exists)


def input_digests(entry: str | list[str]) -> list[str]:
    """Return the digests or keys of one input role as a list. Metadata stores either a string or a list."""
    return [entry] if isinstance(entry, str) else entry


def iter_weights(recipe: Any) -> Iterator[tuple[str, str]]:
    """Yield (name, SHA-256) of every weights file in a recipe."""
    if isinstance(recipe, Mapping):
        if recipe.keys() == {"name", "sha256"}:
            yield recipe["name"], recipe["sha256"]
        else:
            for entry in recipe.values():
                yield from iter_weights(entry)


def describe_software(meta: Mapping[str, Any]) -> dict[str, str]:
    """Return topic -> text: an artifact's precision and software, and the commit and options of the user's code."""
    versions = dict(meta["software"])
    facts = {"precision": meta.get("precision", "")}
    for name, record in meta.get("user_code", {}).items():
        changes = ", with uncommitted changes" if record.get("modified") else ""
        facts["code"] = f"{name} at commit {record['commit']}{changes}" if "commit" in record else f"{name}, not in Git"
        facts["options"] = ", ".join(f"{option}={json.dumps(value)}" for option, value in record["options"].items())
        versions = record.get("libraries", {}) | versions
    facts["software"] = ", ".join(f"{name} {version}" for name, version in sorted(versions.items()))
    return {topic: text for topic, text in facts.items() if text}
