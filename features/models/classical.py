"""The base recipe of the built-in models without a network."""

from typing import ClassVar

from features.models.base import ModelRecipe, Workload

# Frames per second on one core, until a run has measured them.
DEFAULT_RATES = {"train": 300.0, "score": 1000.0}


class ClassicalModelRecipe(ModelRecipe):
    """Base recipe for models that run on a CPU, in a time that is proportional to the frames."""

    uses_gpu: ClassVar[bool] = False

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds from the number of frames."""
        return int(workload.frames.sum()) / DEFAULT_RATES["train"]

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds from the number of frames."""
        return int(workload.frames.sum()) / DEFAULT_RATES["score"]
