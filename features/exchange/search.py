"""Searches videos in words: compares a sentence with the vectors of stored `things`."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from features.config.stages import unfrozen, with_weights
from features.errors import ConfigError, NotStored
from features.extract.clips.network import NetworkRecipe
from features.extract.clips.segments import unit_length
from features.extract.things.recipe import LOOK, PICTURE, THINGS
from features.recipe import recipe_digest
from features.store.facts import VideoFacts
from features.store.library import Library

# A moment goes on where a detector misses the thing for one step.
MISSED = 2.5


@dataclass(frozen=True)
class Moment:
    """A stretch of a video that shows what a sentence says, more or less.

    value        the cosine between the sentence and the nearest picture
    seconds      when that is shown
    first, last  from when to when there are pictures at least half as near, counted from the usual value
    kind         what the detector calls the thing, e.g. `person`
    box          x1, y1, x2, y2 in pixels of the frames that features see
    picture      a small JPEG file
    """

    dataset: str
    video: str
    value: float
    seconds: float
    first: float
    last: float
    kind: str
    box: tuple[float, ...]
    picture: bytes = field(repr=False)


@dataclass(frozen=True)
class Found:
    """What a search has found.

    moments   the nearest first. There are always some, whether a video shows it or not
    usual     the median value of all pictures
    pictures  their number
    left_out  videos without stored `things`
    """

    moments: list[Moment]
    usual: float
    pictures: int
    left_out: list[str]


@dataclass(frozen=True)
class _Values:
    """The values (n,) of the n things of a video, and when each is shown. `step` is the time between two looks."""

    dataset: str
    video: str
    key: str
    step: float
    values: np.ndarray
    seconds: np.ndarray


def searchable(library: Library, datasets: Iterable[str] = ()) -> list[tuple[str, str]]:
    """(data set, video) for each video of these data sets, or of all that have `things`."""
    chosen = [*datasets] or [name for name in library.datasets() if THINGS in library.kinds(name)]
    return [(dataset, video) for dataset in chosen for video in library.videos(dataset)]


def search(
    library: Library,
    sentence: str,
    videos: Sequence[tuple[str, str]] | None = None,
    most: int = 10,
    weights: Sequence[Path] = (Path("weights"),),
) -> Found:
    """The `most` moments that are nearest to a sentence.

    videos   (data set, video) for each; None: all that are `searchable`
    weights  folders with the network that described the pictures, if it is not where it was then

    Raises NotStored if no video has `things`, ConfigError if several networks described them, MissingWeights.
    """
    asked = searchable(library) if videos is None else videos
    there, left_out = dict[str, tuple[str, str]](), list[str]()
    for dataset, video in asked:
        key = library.key(dataset, video, THINGS)
        if key and library.store.has(THINGS, key):
            there.setdefault(key, (dataset, video))  # a video may have several names
        else:
            left_out.append(f"{dataset}/{video}")
    if not there:
        raise NotStored(
            "no video here can be searched yet; say features run VIDEOS --search, or write things: siglip below "
            "'features' in the config"
        )
    network = _network(library, next(iter(there)), weights)
    words = unit_length(network.sentence_vectors([sentence], "cpu"))[0]
    facts = {dataset: library.dataset(dataset) for dataset, _ in there.values()}
    found = [
        _values(library, key, facts[dataset][video], dataset, network, words) for key, (dataset, video) in there.items()
    ]
    values = np.concatenate([each.values for each in found])
    usual = float(np.median(values)) if len(values) else 0.0
    return Found([*_moments(library, found, usual, most)], usual, len(values), left_out)


def _network(library: Library, key: str, weights: Sequence[Path]) -> NetworkRecipe:
    """The network that described the things of an artifact, with the place of its files."""
    with library.store.open(THINGS, key) as artifact:
        look = artifact.meta["recipe"]["parameters"][LOOK]
    places = (known for known in _known_networks(library) if unfrozen(known).digest == recipe_digest(look))
    network: NetworkRecipe = unfrozen(with_weights(next(places, look), weights))
    return network


def _known_networks(library: Library) -> Iterator[Any]:
    """The networks that configs name for `things`, with the places where their runs found them."""
    for recipe in (recipe for root in library.roots for recipe in root.frozen.get("features", ())):
        if recipe["kind"] == THINGS:
            yield recipe["parameters"][LOOK]


def _values(
    library: Library, key: str, video: VideoFacts, dataset: str, network: NetworkRecipe, words: np.ndarray
) -> _Values:
    """How near each thing of a video is to a sentence's vector.

    Raises ConfigError if another network has described them.
    """
    with library.store.open(THINGS, key) as artifact:
        parameters, table = artifact.meta["recipe"]["parameters"], artifact.table(THINGS)
        if recipe_digest(parameters[LOOK]) != network.digest:
            raise ConfigError(f"another network has described {dataset}/{video.id}; search it by itself")
        looks = artifact[LOOK][:].astype(np.float32) if len(table) else np.zeros((0, len(words)), np.float32)
    seconds = video.seconds[table.frame_numbers()]
    return _Values(dataset, video.id, key, 1 / parameters["fps"], looks @ words, seconds)


def _moments(library: Library, found: Sequence[_Values], usual: float, most: int) -> Iterator[Moment]:
    """The best moments: the nearest picture, and all that are at least half as near, without a break.

    What is beside a moment is no other one.
    """
    left = [each.values.astype(np.float64) for each in found]
    for _ in range(most):
        tops = [values.max(initial=-np.inf) for values in left]
        if max(tops) < usual or np.isneginf(max(tops)):
            return
        place = int(np.argmax(tops))
        each, best, apart = found[place], int(np.argmax(left[place])), MISSED * found[place].step
        near = np.unique(each.seconds[left[place] >= (tops[place] + usual) / 2])
        parts = np.split(near, np.flatnonzero(np.diff(near) > apart) + 1)
        first, last = next((float(part[0]), float(part[-1])) for part in parts if each.seconds[best] in part)
        yield _moment(library, each, best, first, last)
        left[place][(each.seconds >= first - apart) & (each.seconds <= last + apart)] = -np.inf


def _moment(library: Library, each: _Values, row: int, first: float, last: float) -> Moment:
    with library.store.open(THINGS, each.key) as artifact:
        thing, picture = artifact[THINGS][row], artifact[PICTURE][row]
        kind = artifact.meta["statistics"]["classes"].get(str(int(thing[5])), "")
    return Moment(
        each.dataset,
        each.video,
        float(each.values[row]),
        float(each.seconds[row]),
        first,
        last,
        kind,
        tuple(thing[:4].tolist()),
        picture.tobytes().rstrip(b"\0"),
    )
