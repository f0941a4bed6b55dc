"""The base classes of a model that needs the whole run, and not only its videos' features."""

from abc import abstractmethod

from features.config.stages import ModelStage
from features.models.base import Model, ModelRecipe, ModelRecipeT
from features.pipeline._state.run import Run


class RunRecipe(ModelRecipe):
    """The recipe of a model that another program trains. It says before the queue what would stop that program."""

    @abstractmethod
    def _software_problem(self) -> str:
        """Explain which program or packages its environment lacks; "" if none are known to be missing."""

    @abstractmethod
    def _dataset_problem(self, run: Run, stage: ModelStage) -> str:
        """Explain why it cannot take the run's videos or features; "" if no reason is known yet."""


class RunModel(Model[ModelRecipeT]):
    """The step sets `run` and `stage` before it calls `train` or `score`."""

    run: Run
    stage: ModelStage
