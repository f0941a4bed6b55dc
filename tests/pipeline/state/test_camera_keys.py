"""The grouping of videos by camera enters the keys of only those models that use it."""

from typing import ClassVar

import pytest

from features.config.stages import ModelStage
from features.datasets.base import Video
from features.datasets.benchmarks.shanghaitech import camera_of
from features.models.folds import FoldsRecipe
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from tests.pipeline.state.models import AnyModel, video, with_clips


class CameraModel(AnyModel):
    backend: ClassVar[str] = "asks"
    by_camera: ClassVar[bool] = True


BY_CAMERA = ModelStage("any", CameraModel())


def with_cameras(*cameras: str, scored: int = 1) -> Run:
    """Return a run on videos from these cameras, of which the last `scored` are test videos."""
    splits = ["train"] * (len(cameras) - scored) + ["test"] * scored
    return with_clips(*(Video(f"{n}", video("x").path, split, camera=camera)  # type: ignore[arg-type]
                   for n, (camera, split) in enumerate(zip(cameras, splits, strict=True))))  # fmt: skip


def keys(run: Run, stage: ModelStage = BY_CAMERA) -> tuple[str, str]:
    return ModelData(run, stage).model_key, ModelData(run, stage).scores_key


def test_names_of_cameras_change_no_key() -> None:
    assert keys(with_cameras("01", "01", "02", "01")) == keys(with_cameras("gate", "gate", "01", "gate"))


def test_camera_grouping_changes_the_keys() -> None:
    before = keys(with_cameras("01", "01", "02", "01"))
    model, scores = keys(with_cameras("01", "01", "02", "02"))
    assert model == before[0] and scores != before[1]
    model, scores = keys(with_cameras("01", "02", "02", "01"))
    assert model != before[0] and scores != before[1]
    assert keys(with_cameras("", "", "", "")) != before


def test_camera_agnostic_model_gets_no_cameras_and_keeps_its_keys() -> None:
    stage = ModelStage("any", AnyModel())
    assert keys(with_cameras("01", "02"), stage) == keys(with_cameras("", ""), stage)
    assert ModelData(with_cameras("01", "02"), stage).cameras == {}


def test_camera_of_another_dataset_is_unseen() -> None:
    run = with_cameras("01", "02", "01")
    other = ModelStage("any", CameraModel(), learned="of another data set")
    assert set(ModelData(run, other).cameras) == {2}
    assert ModelData(run, other).cameras[2] not in ModelData(run, BY_CAMERA).cameras.values()


def test_folds_inherit_by_camera() -> None:
    assert FoldsRecipe(model=CameraModel(told="videos"), folds=2).by_camera
    assert not FoldsRecipe(model=AnyModel(told="videos"), folds=2).by_camera


@pytest.mark.parametrize(
    ("clip", "camera"), [("training/01_001", "01"), ("12_0152", "12"), ("test/run_01", ""), ("test/101_0014", "")]
)
def test_camera_is_parsed_from_a_shanghaitech_clip_name(clip: str, camera: str) -> None:
    assert camera_of(clip) == camera
