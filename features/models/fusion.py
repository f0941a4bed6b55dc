"""Late fusion: a weighted sum of the frame scores of other models."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import FiniteFloat

from features.errors import ConfigError
from features.extract.parameters import validate_options
from features.models.base import Features, ModelRecipe, Workload, entry_parameters
from features.models.user_model.scores import write_scores
from features.store.artifact import ArtifactWriter

STANDARDISED_CAVEAT = "standardised on test videos"
# Returns the frame scores of the video with a digest.
type MemberScores = Callable[[str], np.ndarray]


class FusionRecipe(ModelRecipe):
    """A weighted sum of other models' scores.

    of           the label of each member, with its weight
    standardise  first scale each member's scores to mean 0 and standard deviation 1 over all scored frames
    seed         set automatically: the seed of the members
    """

    backend: ClassVar[str] = "fusion"
    worker: ClassVar[str] = "features.pipeline.steps.fused_scores:Fusion"
    reads: ClassVar[tuple[str, ...]] = ()
    trains_on: ClassVar[tuple[str, ...]] = ()
    uses_gpu: ClassVar[bool] = False
    _gets_model_data: ClassVar[bool] = True
    _retries_cheaply: ClassVar[bool] = True

    of: dict[str, FiniteFloat]
    standardise: bool = True
    seed: str | None = None

    @classmethod
    def from_entry(cls, what: str, entry: Mapping[str, Any]) -> Self:
        """Validate a config entry. Its members are still the names that the user wrote."""
        if inherited := {"seed", "seeds", "folds"} & entry.keys():
            raise ConfigError(f"{what}: a fusion is not trained; set {min(inherited)!r} on its members")
        weights = entry.get("of")
        if not isinstance(weights, Mapping) or not weights or any(isinstance(each, bool) for each in weights.values()):
            raise ConfigError(
                f"{what}: 'of' is {weights!r}, expected models' labels with weights, e.g. of: {{look: 1, speed: 0.5}}"
            )
        by_label = {str(label): weight for label, weight in weights.items()}  # YAML reads the label 2024 as a number
        recipe = validate_options(cls, what, {**entry_parameters(entry), "of": by_label})
        if not any(recipe.of.values()):
            raise ConfigError(f"{what}: all weights in 'of' are 0; give a member another weight")
        return recipe

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Return 0, since a fusion is not trained."""
        return 0.0

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds to read and add the members' scores."""
        return len(self.of) * (1e-3 * len(workload.frames) + 1e-7 * int(workload.frames.sum()))


def write_sum(
    recipe: FusionRecipe, members: Mapping[str, MemberScores], videos: Sequence[Features], out: ArtifactWriter
) -> None:
    """Write the weighted sum of each frame's scores."""
    # Rounding depends on the order of videos and members, which the key ignores.
    videos = sorted(videos, key=lambda video: video.source)
    ends = np.cumsum([video.frames for video in videos])
    total = np.zeros(ends[-1])
    for label, weight in sorted(recipe.of.items()):
        scores = np.concatenate([members[label](video.source) for video in videos], dtype=np.float64)
        total += weight * (_standardise(scores) if recipe.standardise else scores)
    write_scores(out, videos, np.split(total, ends[:-1]))


def _standardise(scores: np.ndarray) -> np.ndarray:
    """Return z-scores. Constant scores give zeros, although rounding can make their deviation positive."""
    return (scores - scores.mean()) / scores.std() if np.ptp(scores) else np.zeros_like(scores)
