"""Which videos one camera made enters the keys of models that ask for it, and of no others."""

from typing import ClassVar

import pytest

from features.config.stages import ModelStage
from features.datasets.base import Video
from features.datasets.benchmarks.shanghaitech import camera_of
from features.models.folds import FoldsRecipe
from features.pipeline.run import Run
from tests.pipeline.planning.models import AnyModel, video, with_clips


class Asks(AnyModel):
    backend: ClassVar[str] = "asks"
    by_camera: ClassVar[bool] = True


ASKS = ModelStage("any", Asks())


def made_by(*cameras: str, scored: int = 1) -> Run:
    """Videos of these cameras, of which the last ones are scored."""
    splits = ["train"] * (len(cameras) - scored) + ["test"] * scored
    return with_clips(*(Video(f"{n}", video("x").path, split, camera=camera)  # type: ignore[arg-type]
                   for n, (camera, split) in enumerate(zip(cameras, splits, strict=True))))  # fmt: skip


def keys(found: Run, stage: ModelStage = ASKS) -> tuple[str, str]:
    return found.model_key(stage), found.scores_key(stage)


def test_names_of_cameras_change_no_key() -> None:
    assert keys(made_by("01", "01", "02", "01")) == keys(made_by("gate", "gate", "01", "gate"))


def test_which_videos_share_one_changes_the_keys() -> None:
    before = keys(made_by("01", "01", "02", "01"))
    model, scores = keys(made_by("01", "01", "02", "02"))
    assert model == before[0] and scores != before[1]
    model, scores = keys(made_by("01", "02", "02", "01"))
    assert model != before[0] and scores != before[1]
    assert keys(made_by("", "", "", "")) != before


def test_a_model_that_does_not_ask_is_not_told_and_keeps_its_keys() -> None:
    stage = ModelStage("any", AnyModel())
    assert keys(made_by("01", "02"), stage) == keys(made_by("", ""), stage)
    assert made_by("01", "02").cameras(stage) == {}


def test_a_camera_of_another_data_set_is_none_that_the_model_knows() -> None:
    found = made_by("01", "02", "01")
    other = ModelStage("any", Asks(), learned="of another data set")
    assert set(found.cameras(other)) == {2}
    assert found.cameras(other)[2] not in found.cameras(ASKS).values()


def test_folds_ask_if_their_model_does() -> None:
    assert FoldsRecipe(model=Asks(told="videos"), folds=2).by_camera
    assert not FoldsRecipe(model=AnyModel(told="videos"), folds=2).by_camera


@pytest.mark.parametrize(
    ("clip", "camera"), [("training/01_001", "01"), ("12_0152", "12"), ("test/run_01", ""), ("test/101_0014", "")]
)
def test_a_clip_of_shanghaitech_tells_its_camera(clip: str, camera: str) -> None:
    assert camera_of(clip) == camera
