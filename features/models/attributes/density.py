"""Density estimation for AI-VAD: a Gaussian mixture, nearest-neighbour (kNN) distances and score scaling."""

from dataclasses import dataclass

import numpy as np
from scipy.linalg import solve_triangular
from scipy.special import logsumexp
from sklearn.metrics import pairwise_distances_argmin_min
from sklearn.mixture import GaussianMixture


@dataclass(frozen=True)
class VelocityGmm:
    """A Gaussian mixture model (GMM): float64 weights (k,), means (k, d) and covariances (k, d, d)."""

    weights: np.ndarray
    means: np.ndarray
    covariances: np.ndarray

    @classmethod
    def of(cls, values: np.ndarray, components: int, regularisation: float, seed: int) -> VelocityGmm:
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


def nearest_distance(values: np.ndarray, memory: np.ndarray) -> np.ndarray:
    """Return the squared distance from each of values (n, d) to its nearest neighbour in memory (m, d), float64."""
    if not len(values):
        return np.empty(0)
    return np.asarray(pairwise_distances_argmin_min(values, memory, metric="sqeuclidean")[1], np.float64)


def nearest_distance_across_groups(values: np.ndarray, groups: np.ndarray) -> np.ndarray:
    """Return the squared distance from each of values (n, d) to its nearest neighbour in another group, float64.

    `groups` is (n,). An object barely changes between frames, so distances within a video would be close to 0.
    """
    distances = np.empty(len(values))
    for group in np.unique(groups):
        own = groups == group
        distances[own] = nearest_distance(values[own], values[~own])
    return distances


@dataclass(frozen=True)
class ScoreScaler:
    """Min-max scaling that makes attributes comparable: 0 is the most typical normal object, 1 a very unusual one."""

    low: float
    high: float

    @classmethod
    def of(cls, scores: np.ndarray, percentile: float) -> ScoreScaler:
        """Fit the range from the minimum of the normal scores (n,) to the given percentile."""
        low, high = float(scores.min()), float(np.percentile(scores, percentile))
        return cls(low, high if high > low else low + 1)

    def __call__(self, scores: np.ndarray) -> np.ndarray:
        """Scale scores, returning float64 of the same shape."""
        return np.asarray((scores - self.low) / (self.high - self.low))


def max_per_frame(scores: np.ndarray, frames: np.ndarray, count: int, without: float) -> np.ndarray:
    """Reduce the scores (n,) of objects in `frames` (n,) to each frame's maximum, float64 (count,).

    NaN is ignored. Frames without a score get `without`.
    """
    maxima = np.full(count, -np.inf)
    valid = ~np.isnan(scores)
    np.maximum.at(maxima, frames[valid], scores[valid])
    return np.where(np.isneginf(maxima), without, maxima)
