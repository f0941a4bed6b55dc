"""Read the recipes of a published store from its metadata, and verify a sample of its artifacts."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any

from features.errors import NotStored
from features.recipe import recipe_digest
from features.store.artifact import Artifact
from features.store.digest import artifact_key
from features.store.formats.ranges import is_remote
from features.store.inspection.provenance import input_digests
from features.store.inspection.verify import find_mismatches
from features.store.layout import is_store_folder, kind_of
from features.store.library import Library
from features.store.sharing.remote import RemoteStore
from features.store.store import Store

# Artifacts checked per feature, and the fraction of their rows (at least one block of each array).
SAMPLE_ARTIFACTS, SAMPLE_FRACTION = 2, 0.01


@dataclass(frozen=True)
class PublishedRecipe:
    """The recipe of one feature in a published store.

    name      dataset and feature, such as `plaza/flow`
    videos    number of videos that have it
    recipe    all parameters
    asked     the entry in the publisher's config; None if unknown
    checked   number of artifacts verified
    problems  inconsistencies found in those artifacts
    """

    name: str
    videos: int
    recipe: Mapping[str, Any]
    asked: Any
    checked: int
    problems: tuple[str, ...]


def is_store(place: Path | str) -> bool:
    """Return whether a path is a store. Any URL is assumed to be one."""
    return is_remote(place) or is_store_folder(Path(place))


def published_recipes(library: Library) -> Iterator[PublishedRecipe]:
    """Yield the recipe of each feature in each dataset. Recipes shared by several configs are yielded once."""
    seen = set()
    for manifest in library.roots:
        for dataset, features in manifest.features.items():
            for feature, keys in features.items():
                samples = list(islice(_sample(library.store, kind_of(feature), keys), SAMPLE_ARTIFACTS))
                name = f"{dataset}/{feature}"
                if samples and (name, samples[0][0]["recipe_digest"]) not in seen:
                    seen.add((name, samples[0][0]["recipe_digest"]))
                    problems = tuple(problem for _, messages in samples for problem in messages)
                    asked = manifest.asked.get("features", {}).get(kind_of(feature))
                    yield PublishedRecipe(name, len(keys), samples[0][0]["recipe"], asked, len(samples), problems)


def _sample(
    store: Store | RemoteStore, kind: str, keys: Mapping[str, str]
) -> Iterator[tuple[Mapping[str, Any], list[str]]]:
    """Yield the metadata and inconsistencies of each stored artifact."""
    for key in keys.values():
        try:
            with store.open(kind, key) as artifact:
                yield artifact.meta, list(_inconsistencies(artifact, key))
        except NotStored:
            continue


def _inconsistencies(artifact: Artifact, key: str) -> Iterator[str]:
    """Yield the ways in which an artifact contradicts its metadata."""
    meta, name = artifact.meta, f"{artifact.kind} {key[:12]}"
    inputs = [digest for entry in meta["inputs"].values() for digest in input_digests(entry)]
    if artifact_key(recipe_digest(meta["recipe"]), inputs) != key:
        yield f"{name}: the key does not match the recipe and inputs"
    yield from (f"{name}: {location}: {problem}" for location, problem in find_mismatches(artifact, SAMPLE_FRACTION))
