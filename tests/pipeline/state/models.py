"""A mock model and videos for the tests of model keys."""

from pathlib import Path
from typing import Any

from features.config.stages import Stages
from features.datasets.base import Annotation, Video
from features.extract.feature import Machine
from features.models.base import Model, ModelRecipe, Supervision
from features.pipeline.state.run import Run
from tests.pipeline.state.runs import run_of, videos_of


class AnyModel(ModelRecipe):
    """A model whose supervision and training splits are set by its parameters."""

    backend = "any"
    told: Supervision = ""
    splits: tuple[str, ...] = ("train",)
    second: tuple[str, ...] = ()

    @property
    def reads(self) -> tuple[str, ...]:
        return ("clips",)

    @property
    def trains_on(self) -> tuple[str, ...]:
        return self.splits

    @property
    def else_trains_on(self) -> tuple[str, ...]:
        return self.second

    @property
    def taught(self) -> Supervision:
        return self.told

    def load(self, machine: Machine) -> Model[Any]:
        raise NotImplementedError


def video(name: str, split: str = "train", annotation: Annotation | None = None) -> Video:
    return Video(name, Path(name), split, annotation=annotation)  # type: ignore[arg-type]


def with_clips(*videos: Video, sources: str = "abcdef") -> Run:
    digests = sources[: len(videos)]
    keys = {"clips": [f"clips of {source}" for source in digests]}
    return run_of(videos_of(videos, digests), keys, stages=Stages({"clips": None}, ()))
