"""The base class of a model that needs the whole run, and not only its videos' features."""

from features.config.stages import ModelStage
from features.models.base import Model, ModelRecipeT
from features.pipeline._state.run import Run


class RunModel(Model[ModelRecipeT]):
    """The step sets `run` and `stage` before it calls `train` or `score`."""

    run: Run
    stage: ModelStage
