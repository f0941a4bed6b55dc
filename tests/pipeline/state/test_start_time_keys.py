"""Start times enter the keys of only those models that use them."""

from typing import ClassVar

from features.config.stages import ModelStage
from features.datasets.base import Video
from features.models.folds import FoldsRecipe
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from tests.pipeline.state.models import AnyModel, video, with_clips

MORNING, NOON = "2026-12-24T08:53:00", "2026-12-24T12:00:00"


class HourlyModel(AnyModel):
    backend: ClassVar[str] = "any"
    by_hour: ClassVar[bool] = True


BY_HOUR, NOT_BY_HOUR = ModelStage("any", HourlyModel()), ModelStage("any", AnyModel())


def began(train: str, test: str) -> Run:
    return with_clips(
        Video("a", video("x").path, "train", began=train), Video("b", video("x").path, "test", began=test)
    )


def keys(run: Run, stage: ModelStage = BY_HOUR) -> tuple[str, str]:
    return ModelData(run, stage).model_key, ModelData(run, stage).scores_key


def test_another_time_gives_another_key() -> None:
    model, scores = keys(began(MORNING, MORNING))
    assert keys(began(MORNING, NOON))[0] == model
    assert keys(began(MORNING, NOON))[1] != scores
    assert keys(began(NOON, MORNING))[0] != model


def test_unknown_start_times_change_no_key() -> None:
    assert keys(began("", "")) == keys(began("", ""), NOT_BY_HOUR)


def test_time_agnostic_model_gets_no_start_times_and_keeps_its_keys() -> None:
    timed = began(MORNING, NOON)
    assert keys(timed, NOT_BY_HOUR) == keys(began("", ""), NOT_BY_HOUR)
    assert [ModelData(timed, stage).began(0) for stage in (NOT_BY_HOUR, BY_HOUR)] == ["", MORNING]


def test_folds_inherit_by_hour() -> None:
    assert FoldsRecipe(model=HourlyModel(told="videos"), folds=2).by_hour
    assert not FoldsRecipe(model=AnyModel(told="videos"), folds=2).by_hour
