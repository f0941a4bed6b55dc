"""Judges objects by a memory of normal ones."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from scipy.linalg import solve_triangular
from scipy.special import logsumexp
from sklearn.metrics import pairwise_distances_argmin_min
from sklearn.mixture import GaussianMixture

from features.models.attributes.recipe import AttributesRecipe
from features.models.base import Features
from features.store.artifact import Artifact

# The normal objects that are remembered, and what is known of each.

PART_SECONDS = 60.0
LEAST_PARTS = 4
PERSON, MOTION = 0, 1  # in the columns `label` and `origin` of a table of boxes


@dataclass(frozen=True)
class Objects:
    """Objects of one or more videos.

    frames  int64 (n,): the frame of each
    boxes   float32 (n, 7): rows of the table of boxes
    values  attribute -> float32 (n, d); a row of NaN where it is not known
    """

    frames: np.ndarray
    boxes: np.ndarray
    values: Mapping[str, np.ndarray]


@dataclass(frozen=True)
class Groups:
    """Which objects are too much alike to judge each other: those of one video.

    A single video is cut into parts, so that it can be judged by itself.

    sources  sha256 of the remembered videos
    part     frames of a part; 0: videos are whole
    first    the frame with which the first part begins
    """

    sources: tuple[str, ...]
    part: int = 0
    first: int = 0

    @classmethod
    def of(cls, videos: Sequence[Features]) -> "Groups":
        """The videos with objects. If there is only one, its parts from the first object to the last one.

        A part lasts a minute, or less: there are at least 4.
        """
        spans: dict[str, tuple[int, int, float]] = {}
        for video in videos:
            with video.open("objects") as objects:
                there = np.flatnonzero(np.diff(objects.table("boxes").frame_offsets)).tolist()
                if there:
                    spans[video.source] = there[0], there[-1], objects.meta["statistics"]["frames_per_second"]
        if len(spans) != 1:
            return cls(tuple(spans))
        first, last, fps = next(iter(spans.values()))
        part = min(round(PART_SECONDS * fps), -(-(last + 1 - first) // LEAST_PARTS))
        return cls(tuple(spans), max(1, part), first)

    def __call__(self, source: str, frames: np.ndarray) -> np.ndarray:
        """int64 (n,): the group of objects in `frames` (n,) of a video; -1 if it is not remembered."""
        if source not in self.sources:
            return np.full(len(frames), -1)
        return (frames - self.first) // self.part if self.part else np.full(len(frames), self.sources.index(source))


def read(objects: Artifact, recipe: AttributesRecipe, rows: np.ndarray) -> Objects:
    """Some objects of one video; `rows` int64 (n,), rising."""
    table = objects.table("boxes")
    boxes = table.values[rows]
    # A video without objects has no array of looks.
    values = {name: np.asarray(objects[name][rows]) for name in recipe.use if name in objects.names and len(rows)}
    if "velocity" in values:
        rate = float(objects.meta["statistics"]["frames_per_second"])
        values["velocity"] = speeds(values["velocity"], boxes, rate, recipe)
    return Objects(table.frame_numbers()[rows], boxes, values)


def speeds(velocity: np.ndarray, boxes: np.ndarray, rate: float, recipe: AttributesRecipe) -> np.ndarray:
    """float32 (n, directions) in the recipe's unit, from pixels per frame (n, 8) and boxes (n, 7).

    rate  frames per second
    """
    found = velocity.reshape(len(velocity), recipe.directions, -1).sum(axis=2)
    if recipe.speed == "pixels":
        return np.asarray(found)
    heights = np.maximum(boxes[:, 3] - boxes[:, 1], 1)
    if recipe.speed == "heights":
        return np.asarray(found * np.float32(rate) / heights[:, None])
    # As published, what moves without being detected counts as a person.
    person = (boxes[:, 5] == PERSON) | (boxes[:, 6] == MOTION)
    return np.asarray(found / np.where(person, heights, 1)[:, None])


def drawn(videos: Sequence[Features], recipe: AttributesRecipe) -> list[np.ndarray]:
    """For each video, the rows of the objects that are remembered: all, or those of whole frames drawn by chance."""
    offsets = []
    for video in videos:
        with video.open("objects") as objects:
            offsets.append(np.asarray(objects.table("boxes").frame_offsets))
    counts = np.concatenate([np.diff(each) for each in offsets])
    kept = np.ones(len(counts), bool)
    if recipe.memory is not None and counts.sum() > recipe.memory:
        order = np.random.default_rng(recipe.seed).permutation(len(counts))
        kept[order] = np.cumsum(counts[order]) <= recipe.memory
    frames = np.split(kept, np.cumsum([len(each) - 1 for each in offsets])[:-1])
    return [np.flatnonzero(np.repeat(some, np.diff(each))) for some, each in zip(frames, offsets, strict=True)]


# How unusual numbers are among normal ones. Functions of arrays.
#
# The method is that of AI-VAD (Reiss & Hoshen, "An Attribute-based Method for Video Anomaly Detection", TMLR 2025).


@dataclass(frozen=True)
class Mixture:
    """A mixture of Gaussians: weights float64 (k,), means (k, d), covariances (k, d, d)."""

    weights: np.ndarray
    means: np.ndarray
    covariances: np.ndarray

    @classmethod
    def of(cls, values: np.ndarray, components: int, regularisation: float, seed: int) -> "Mixture":
        """Fitted to values (n, d). There are fewer components than asked for if there are fewer values.

        `regularisation` is added to each variance.
        """
        values = values.astype(np.float64)
        if len(values) == 1:  # scikit-learn wants two
            values = np.repeat(values, 2, axis=0)
        count = min(components, len(np.unique(values, axis=0)))
        found = GaussianMixture(count, random_state=seed, reg_covar=regularisation).fit(values)
        return cls(found.weights_, found.means_, found.covariances_)

    def unlikely(self, values: np.ndarray) -> np.ndarray:
        """float64 (n,): the negative log-likelihood of values (n, d)."""
        likely = []
        for weight, mean, covariance in zip(self.weights, self.means, self.covariances, strict=True):
            lower = np.linalg.cholesky(covariance)
            distance = (solve_triangular(lower, (values - mean).T, lower=True) ** 2).sum(axis=0)
            volume = len(mean) * np.log(2 * np.pi) / 2 + np.log(np.diag(lower)).sum()
            likely.append(np.log(weight) - volume - distance / 2)
        return -np.asarray(logsumexp(likely, axis=0))


def nearest(values: np.ndarray, memory: np.ndarray) -> np.ndarray:
    """float64 (n,): the squared distance of each of values (n, d) to the nearest of memory (m, d)."""
    if not len(values):
        return np.empty(0)
    return np.asarray(pairwise_distances_argmin_min(values, memory, metric="sqeuclidean")[1], np.float64)


def nearest_elsewhere(values: np.ndarray, groups: np.ndarray) -> np.ndarray:
    """float64 (n,): the squared distance of each of values (n, d) to the nearest one of another group; `groups` (n,).

    The same object a frame later is almost equal. So distances within one video would be near 0.
    """
    found = np.empty(len(values))
    for group in np.unique(groups):
        own = groups == group
        found[own] = nearest(values[own], values[~own])
    return found


@dataclass(frozen=True)
class Scale:
    """Makes scores of different attributes comparable: 0 is the most usual normal object, 1 a very unusual one."""

    low: float
    high: float

    @classmethod
    def of(cls, scores: np.ndarray, percentile: float) -> "Scale":
        """From the smallest of the scores (n,) of normal objects to a percentile of them."""
        low, high = float(scores.min()), float(np.percentile(scores, percentile))
        return cls(low, high if high > low else low + 1)

    def __call__(self, scores: np.ndarray) -> np.ndarray:
        """float64, of the same shape."""
        return (scores - self.low) / (self.high - self.low)


def highest(scores: np.ndarray, frames: np.ndarray, count: int, without: float) -> np.ndarray:
    """float64 (count,): the highest score of each frame, from scores (n,) of objects in `frames` (n,).

    A frame without a score gets `without`. NaN is no score.
    """
    found = np.full(count, -np.inf)
    known = ~np.isnan(scores)
    np.maximum.at(found, frames[known], scores[known])
    return np.where(np.isneginf(found), without, found)


def summed(parts: Sequence[np.ndarray]) -> np.ndarray:
    """float64 (n,): the sum of the known numbers of several arrays (n,); NaN counts as 0."""
    return np.asarray(np.nansum(np.stack(parts), axis=0))


@dataclass(frozen=True)
class Known:
    """One attribute of the remembered objects of which it is known.

    values  float32 (m, d)
    groups  int64 (m,): objects of one group do not judge each other
    """

    values: np.ndarray
    groups: np.ndarray


@dataclass(frozen=True)
class Judge:
    """A memory, and what makes its scores comparable.

    known    attribute -> the remembered objects
    scales   attribute -> scale
    mixture  of their velocities; None without velocity
    """

    recipe: AttributesRecipe
    known: Mapping[str, Known]
    scales: Mapping[str, Scale]
    mixture: Mixture | None

    @classmethod
    def of(cls, recipe: AttributesRecipe, known: Mapping[str, Known]) -> "Judge":
        """A judge. Its scales come from the scores of the remembered objects, each judged by other groups."""
        mixture = _mixture(recipe, known)
        own = own_scores(known, mixture)
        scales = {name: Scale.of(own[name], recipe.percentiles.get(name, 99.9)) for name in known}
        return cls(recipe, known, scales, mixture)

    def raw(self, name: str, values: np.ndarray) -> np.ndarray:
        """float64 (n,): negative log-likelihood of velocities (n, d), squared distance to the nearest of others.

        NaN for a row of NaN.
        """
        there = ~np.isnan(values[:, 0])
        found = np.full(len(values), np.nan)
        if name == "velocity":
            assert self.mixture is not None
            found[there] = self.mixture.unlikely(values[there])
        else:
            found[there] = nearest(values[there], self.known[name].values)
        return found

    def scaled(self, name: str, raw: np.ndarray) -> np.ndarray:
        """float64 (n,): 0 for the most usual normal object, 1 for a very unusual one; more for what is beyond."""
        found = self.scales[name](raw)
        return np.maximum(found, 0) if self.recipe.clipped else found

    @property
    def without(self) -> Mapping[str, float]:
        """Attribute -> the score of a frame in which it is not known of any object.

        By the published rules it is that of a distance of 0.
        """
        return {
            name: 0.0 if self.recipe.clipped else float(scale(np.zeros(1))[0]) for name, scale in self.scales.items()
        }

    def leaving_out(self, group: int) -> "Judge":
        """The same without what is remembered of a group. The scales stay."""
        others = {
            name: Known(k.values[k.groups != group], k.groups[k.groups != group]) for name, k in self.known.items()
        }
        return Judge(self.recipe, others, self.scales, _mixture(self.recipe, others))


def own_scores(known: Mapping[str, Known], mixture: Mixture | None) -> dict[str, np.ndarray]:
    """Attribute -> raw scores (m,) of the remembered objects. Neighbours of an object's own group do not count."""
    own = {name: nearest_elsewhere(each.values, each.groups) for name, each in known.items() if name != "velocity"}
    return own if mixture is None else own | {"velocity": mixture.unlikely(known["velocity"].values)}


def _mixture(recipe: AttributesRecipe, known: Mapping[str, Known]) -> Mixture | None:
    if "velocity" not in known:
        return None
    return Mixture.of(known["velocity"].values, recipe.components, recipe.regularisation, recipe.seed)
