"""When videos began enters the keys of models that ask for it, and of no others."""

from typing import ClassVar

from features.config.stages import ModelStage
from features.datasets.base import Video
from features.models.folds import FoldsRecipe
from features.pipeline.run import Run
from tests.pipeline.planning.models import AnyModel, video, with_clips

MORNING, NOON = "2026-12-24T08:53:00", "2026-12-24T12:00:00"


class Asks(AnyModel):
    backend: ClassVar[str] = "any"
    by_hour: ClassVar[bool] = True


ASKS, ASKS_NOT = ModelStage("any", Asks()), ModelStage("any", AnyModel())


def began(train: str, test: str) -> Run:
    return with_clips(
        Video("a", video("x").path, "train", began=train), Video("b", video("x").path, "test", began=test)
    )


def keys(found: Run, stage: ModelStage = ASKS) -> tuple[str, str]:
    return found.model_key(stage), found.scores_key(stage)


def test_another_time_gives_another_key() -> None:
    model, scores = keys(began(MORNING, MORNING))
    assert keys(began(MORNING, NOON))[0] == model
    assert keys(began(MORNING, NOON))[1] != scores
    assert keys(began(NOON, MORNING))[0] != model


def test_where_no_time_is_known_keys_stay() -> None:
    assert keys(began("", "")) == keys(began("", ""), ASKS_NOT)


def test_a_model_that_does_not_ask_is_not_told_and_keeps_its_keys() -> None:
    known = began(MORNING, NOON)
    assert keys(known, ASKS_NOT) == keys(began("", ""), ASKS_NOT)
    assert [known.began(ASKS_NOT, 0), known.began(ASKS, 0)] == ["", MORNING]


def test_folds_ask_if_their_model_does() -> None:
    assert FoldsRecipe(model=Asks(told="videos"), folds=2).by_hour
    assert not FoldsRecipe(model=AnyModel(told="videos"), folds=2).by_hour
