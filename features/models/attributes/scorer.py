"""The AI-VAD object scorer: a GMM for velocity, and nearest-neighbour distance for pose and appearance."""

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

PART_SECONDS = 60.0
LEAST_PARTS = 4
PERSON, MOTION = 0, 1  # values of the `label` and `origin` columns of a boxes table


@dataclass(frozen=True)
class Objects:
    """Objects of one or more videos, with their attributes.

    frames  int64 (n,): the frame of each object
    boxes   float32 (n, 7): rows of the boxes table
    values  attribute -> float32 (n, d), with a row of NaN where the attribute is missing
    """

    frames: np.ndarray
    boxes: np.ndarray
    values: Mapping[str, np.ndarray]


@dataclass(frozen=True)
class Groups:
    """Assigns objects to leave-one-out groups. Objects of one video are too similar to serve as mutual references.

    Each video is one group. A single video is split into parts, so that it can be scored against itself.

    sources  SHA-256 of each video in the memory bank
    part     frames per part; 0 if videos are not split
    first    first frame of the first part
    """

    sources: tuple[str, ...]
    part: int = 0
    first: int = 0

    @classmethod
    def of(cls, videos: Sequence[Features]) -> "Groups":
        """Make one group per video with objects. A single video is split between its first and last object.

        There are at least 4 parts, each at most one minute long.
        """
        spans: dict[str, tuple[int, int, float]] = {}
        for video in videos:
            with video.open("objects") as objects:
                occupied = np.flatnonzero(np.diff(objects.table("boxes").frame_offsets)).tolist()
                if occupied:
                    spans[video.source] = occupied[0], occupied[-1], objects.meta["statistics"]["frames_per_second"]
        if len(spans) != 1:
            return cls(tuple(spans))
        first, last, fps = next(iter(spans.values()))
        part = min(round(PART_SECONDS * fps), -(-(last + 1 - first) // LEAST_PARTS))
        return cls(tuple(spans), max(1, part), first)

    def __call__(self, source: str, frames: np.ndarray) -> np.ndarray:
        """Return the group of a video's objects in `frames` (n,), int64 (n,); -1 if the video is not in the bank."""
        if source not in self.sources:
            return np.full(len(frames), -1)
        return (frames - self.first) // self.part if self.part else np.full(len(frames), self.sources.index(source))


def read(objects: Artifact, recipe: AttributesRecipe, rows: np.ndarray) -> Objects:
    """Read the objects at the increasing indices `rows`, int64 (n,), from one video."""
    table = objects.table("boxes")
    boxes = table.values[rows]
    # A video without objects has no appearance array.
    values = {name: np.asarray(objects[name][rows]) for name in recipe.use if name in objects.names and len(rows)}
    if "velocity" in values:
        rate = float(objects.meta["statistics"]["frames_per_second"])
        values["velocity"] = speeds(values["velocity"], boxes, rate, recipe)
    return Objects(table.frame_numbers()[rows], boxes, values)


def speeds(velocity: np.ndarray, boxes: np.ndarray, rate: float, recipe: AttributesRecipe) -> np.ndarray:
    """Convert velocity histograms (n, 8) in pixels per frame to the recipe's bins and unit, float32 (n, directions).

    boxes  (n, 7): rows of the boxes table
    rate   frames per second
    """
    binned = velocity.reshape(len(velocity), recipe.directions, -1).sum(axis=2)
    if recipe.speed == "pixels":
        return np.asarray(binned)
    heights = np.maximum(boxes[:, 3] - boxes[:, 1], 1)
    if recipe.speed == "heights":
        return np.asarray(binned * np.float32(rate) / heights[:, None])
    # As in the reference code, boxes that come from motion, not from the detector, count as people.
    person = (boxes[:, 5] == PERSON) | (boxes[:, 6] == MOTION)
    return np.asarray(binned / np.where(person, heights, 1)[:, None])


def drawn(videos: Sequence[Features], recipe: AttributesRecipe) -> list[np.ndarray]:
    """Select each video's objects for the memory bank: all, or those of random frames up to `recipe.memory`."""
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
    return [
        np.flatnonzero(np.repeat(frame_mask, np.diff(each))) for frame_mask, each in zip(frames, offsets, strict=True)
    ]


@dataclass(frozen=True)
class Mixture:
    """A Gaussian mixture model (GMM): float64 weights (k,), means (k, d) and covariances (k, d, d)."""

    weights: np.ndarray
    means: np.ndarray
    covariances: np.ndarray

    @classmethod
    def of(cls, values: np.ndarray, components: int, regularisation: float, seed: int) -> "Mixture":
        """Fit a GMM to values (n, d), with at most one component per distinct value.

        `regularisation` is added to each variance.
        """
        values = values.astype(np.float64)
        if len(values) == 1:  # scikit-learn requires two samples
            values = np.repeat(values, 2, axis=0)
        count = min(components, len(np.unique(values, axis=0)))
        gmm = GaussianMixture(count, random_state=seed, reg_covar=regularisation).fit(values)
        return cls(gmm.weights_, gmm.means_, gmm.covariances_)

    def unlikely(self, values: np.ndarray) -> np.ndarray:
        """Compute the negative log-likelihood of values (n, d), float64 (n,)."""
        log_densities = []
        for weight, mean, covariance in zip(self.weights, self.means, self.covariances, strict=True):
            cholesky = np.linalg.cholesky(covariance)
            distance = (solve_triangular(cholesky, (values - mean).T, lower=True) ** 2).sum(axis=0)
            log_normaliser = len(mean) * np.log(2 * np.pi) / 2 + np.log(np.diag(cholesky)).sum()
            log_densities.append(np.log(weight) - log_normaliser - distance / 2)
        return -np.asarray(logsumexp(log_densities, axis=0))


def nearest(values: np.ndarray, memory: np.ndarray) -> np.ndarray:
    """Return the squared distance from each of values (n, d) to its nearest neighbour in memory (m, d), float64."""
    if not len(values):
        return np.empty(0)
    return np.asarray(pairwise_distances_argmin_min(values, memory, metric="sqeuclidean")[1], np.float64)


def nearest_elsewhere(values: np.ndarray, groups: np.ndarray) -> np.ndarray:
    """Return the squared distance from each of values (n, d) to its nearest neighbour in another group, float64.

    `groups` is (n,). An object barely changes between frames, so distances within a video would be close to 0.
    """
    distances = np.empty(len(values))
    for group in np.unique(groups):
        own = groups == group
        distances[own] = nearest(values[own], values[~own])
    return distances


@dataclass(frozen=True)
class Scale:
    """Min-max scaling that makes attributes comparable: 0 is the most typical normal object, 1 a very unusual one."""

    low: float
    high: float

    @classmethod
    def of(cls, scores: np.ndarray, percentile: float) -> "Scale":
        """Fit the range from the minimum of the normal scores (n,) to the given percentile."""
        low, high = float(scores.min()), float(np.percentile(scores, percentile))
        return cls(low, high if high > low else low + 1)

    def __call__(self, scores: np.ndarray) -> np.ndarray:
        """Scale scores, returning float64 of the same shape."""
        return (scores - self.low) / (self.high - self.low)


def highest(scores: np.ndarray, frames: np.ndarray, count: int, without: float) -> np.ndarray:
    """Reduce the scores (n,) of objects in `frames` (n,) to each frame's maximum, float64 (count,).

    NaN is ignored. Frames without a score get `without`.
    """
    maxima = np.full(count, -np.inf)
    valid = ~np.isnan(scores)
    np.maximum.at(maxima, frames[valid], scores[valid])
    return np.where(np.isneginf(maxima), without, maxima)


def summed(parts: Sequence[np.ndarray]) -> np.ndarray:
    """Sum several arrays (n,), treating NaN as 0. Returns float64 (n,)."""
    return np.asarray(np.nansum(np.stack(parts), axis=0))


@dataclass(frozen=True)
class Known:
    """The memory bank of one attribute.

    values  float32 (m, d)
    groups  int64 (m,): the leave-one-out group of each object
    """

    values: np.ndarray
    groups: np.ndarray


@dataclass(frozen=True)
class Judge:
    """Scores objects against the memory banks, on a scale that is shared by all attributes.

    known    attribute -> memory bank
    scales   attribute -> score scaling
    mixture  GMM of the normal velocities; None without velocity
    """

    recipe: AttributesRecipe
    known: Mapping[str, Known]
    scales: Mapping[str, Scale]
    mixture: Mixture | None

    @classmethod
    def of(cls, recipe: AttributesRecipe, known: Mapping[str, Known]) -> "Judge":
        """Fit a scorer. The scales come from the scores of the bank's own objects; see `own_scores`."""
        mixture = _fit_velocity_gmm(recipe, known)
        own = own_scores(known, mixture)
        scales = {name: Scale.of(own[name], recipe.percentiles.get(name, 99.9)) for name in known}
        return cls(recipe, known, scales, mixture)

    def raw(self, name: str, values: np.ndarray) -> np.ndarray:
        """Compute unscaled scores, float64 (n,), for the values (n, d) of one attribute. Rows of NaN give NaN.

        Velocity uses the GMM's negative log-likelihood; the others use the squared nearest-neighbour distance.
        """
        valid = ~np.isnan(values[:, 0])
        scores = np.full(len(values), np.nan)
        if name == "velocity":
            assert self.mixture is not None
            scores[valid] = self.mixture.unlikely(values[valid])
        else:
            scores[valid] = nearest(values[valid], self.known[name].values)
        return scores

    def scaled(self, name: str, raw: np.ndarray) -> np.ndarray:
        """Scale raw scores (n,) so that 0 is the most typical normal object and 1 a very unusual one."""
        scores = self.scales[name](raw)
        return np.maximum(scores, 0) if self.recipe.clipped else scores

    @property
    def without(self) -> Mapping[str, float]:
        """For each attribute, the score of a frame in which no object has it.

        Without clipping, as in the reference code, this is the scaled value of a raw score of 0.
        """
        return {
            name: 0.0 if self.recipe.clipped else float(scale(np.zeros(1))[0]) for name, scale in self.scales.items()
        }

    def leaving_out(self, group: int) -> "Judge":
        """Return a scorer with one group removed from the memory banks, and the same scales."""
        others = {
            name: Known(k.values[k.groups != group], k.groups[k.groups != group]) for name, k in self.known.items()
        }
        return Judge(self.recipe, others, self.scales, _fit_velocity_gmm(self.recipe, others))


def own_scores(known: Mapping[str, Known], mixture: Mixture | None) -> dict[str, np.ndarray]:
    """Compute the raw scores (m,) of the bank's own objects by attribute, ignoring neighbours in the same group."""
    own = {name: nearest_elsewhere(each.values, each.groups) for name, each in known.items() if name != "velocity"}
    return own if mixture is None else own | {"velocity": mixture.unlikely(known["velocity"].values)}


def _fit_velocity_gmm(recipe: AttributesRecipe, banks: Mapping[str, Known]) -> Mixture | None:
    if "velocity" not in banks:
        return None
    return Mixture.of(banks["velocity"].values, recipe.components, recipe.regularisation, recipe.seed)
