"""The AI-VAD object scorer: a GMM for velocity, and nearest-neighbour distance for pose and appearance."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from features.models.attributes.density import (
    ScoreScaler,
    VelocityGmm,
    nearest_distance,
    nearest_distance_across_groups,
)
from features.models.attributes.memory import MemoryBank
from features.models.attributes.recipe import AttributesRecipe


@dataclass(frozen=True)
class AttributeScorer:
    """Scores objects against the memory banks, on a scale that is shared by all attributes.

    known    attribute -> memory bank
    scales   attribute -> score scaling
    mixture  GMM of the normal velocities; None without velocity
    """

    recipe: AttributesRecipe
    known: Mapping[str, MemoryBank]
    scales: Mapping[str, ScoreScaler]
    mixture: VelocityGmm | None

    @classmethod
    def of(cls, recipe: AttributesRecipe, known: Mapping[str, MemoryBank]) -> AttributeScorer:
        """Fit a scorer. The scales come from the scores of the bank's own objects; see `score_bank`."""
        mixture = _fit_velocity_gmm(recipe, known)
        own = score_bank(known, mixture)
        if mixture is not None:
            own["velocity"] = cls(recipe, known, {}, mixture).raw("velocity", known["velocity"].values)
        scales = {name: ScoreScaler.of(own[name], recipe.percentiles.get(name, 99.9)) for name in known}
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
            if not self.recipe.slow:
                speed, score = self._velocity_medians
                scores = np.where(values.sum(axis=1) < speed, np.minimum(scores, score), scores)
        else:
            scores[valid] = nearest_distance(values[valid], self.known[name].values)
        return scores

    @cached_property
    def _velocity_medians(self) -> tuple[float, float]:
        """The median speed and the median raw score of the bank's objects."""
        assert self.mixture is not None
        velocities = self.known["velocity"].values
        return float(np.median(velocities.sum(axis=1))), float(np.median(self.mixture.unlikely(velocities)))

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

    def leaving_out(self, group: int) -> AttributeScorer:
        """Return a scorer with one group removed from the memory banks, and the same scales."""
        others = {
            name: MemoryBank(k.values[k.groups != group], k.groups[k.groups != group]) for name, k in self.known.items()
        }
        return AttributeScorer(self.recipe, others, self.scales, _fit_velocity_gmm(self.recipe, others))


def score_bank(known: Mapping[str, MemoryBank], mixture: VelocityGmm | None) -> dict[str, np.ndarray]:
    """Compute the raw scores (m,) of the bank's own objects by attribute, ignoring neighbours in the same group."""
    own = {
        name: nearest_distance_across_groups(each.values, each.groups)
        for name, each in known.items()
        if name != "velocity"
    }
    return own if mixture is None else own | {"velocity": mixture.unlikely(known["velocity"].values)}


def _fit_velocity_gmm(recipe: AttributesRecipe, banks: Mapping[str, MemoryBank]) -> VelocityGmm | None:
    """Fit a Gaussian mixture to the training velocities; return None if velocity is not used."""
    if "velocity" not in banks:
        return None
    return VelocityGmm.of(banks["velocity"].values, recipe.components, recipe.regularisation, recipe.seed)
