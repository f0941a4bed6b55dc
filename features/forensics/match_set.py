"""By which recipes a published set was made. They travel with it, so nothing is computed. A sample is checked."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any

from features.errors import NotStored
from features.recipe import recipe_digest
from features.store.artifact import Artifact
from features.store.digest import artifact_key
from features.store.layout import kind_of
from features.store.library import Library
from features.store.ranges import is_remote
from features.store.recipe_diff import digests
from features.store.remote import RemoteStore
from features.store.store import Store
from features.store.verify import differences

# So many artifacts of each kind are checked, and this share of their rows, at least one block of each array.
SAMPLE, SHARE = 2, 0.01


@dataclass(frozen=True)
class Made:
    """How one kind of features in a set was made.

    name      data set and kind, e.g. `plaza/flow`
    videos    the number of videos that have it
    recipe    all parameters
    asked     the entry of the publisher's config; None if it is not known
    checked   the number of artifacts that were checked
    problems  what does not fit in these; empty if all does
    """

    name: str
    videos: int
    recipe: Mapping[str, Any]
    asked: Any
    checked: int
    problems: tuple[str, ...]


def is_set(place: Path | str) -> bool:
    """True if a store lies there: an address is taken for one."""
    return is_remote(place) or (Path(place) / "format").is_file()


def made(library: Library) -> Iterator[Made]:
    """The recipe of each kind of features in each data set. Recipes that several configs share are told once."""
    told = set()
    for root in library.roots:
        for dataset, features in root.features.items():
            for feature, keys in features.items():
                found = list(islice(_sample(library.store, kind_of(feature), keys), SAMPLE))
                name = f"{dataset}/{feature}"
                if found and (name, found[0][0]["recipe_digest"]) not in told:
                    told.add((name, found[0][0]["recipe_digest"]))
                    problems = tuple(problem for _, each in found for problem in each)
                    asked = root.asked.get("features", {}).get(kind_of(feature))
                    yield Made(name, len(keys), found[0][0]["recipe"], asked, len(found), problems)


def _sample(
    store: Store | RemoteStore, kind: str, keys: Mapping[str, str]
) -> Iterator[tuple[Mapping[str, Any], list[str]]]:
    """The metadata of each artifact that is there, and what does not fit in it."""
    for key in keys.values():
        try:
            with store.open(kind, key) as artifact:
                yield artifact.meta, list(_misfits(artifact, key))
        except NotStored:
            continue


def _misfits(artifact: Artifact, key: str) -> Iterator[str]:
    """What shows that an artifact is not what its metadata says."""
    meta, name = artifact.meta, f"{artifact.kind} {key[:12]}"
    inputs = [digest for entry in meta["inputs"].values() for digest in digests(entry)]
    if artifact_key(recipe_digest(meta["recipe"]), inputs) != key:
        yield f"{name}: recipe and inputs do not give this key"
    yield from (f"{name}: {where}: {what}" for where, what in differences(artifact, SHARE))
