"""Supervision: the labels that a model receives enter its key and determine its training videos."""

import pytest

from features.config.stages import ModelStage
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Video
from features.models.base import Supervision
from features.pipeline.state.training.model_data import ModelData
from tests.pipeline.state.models import AnyModel, video, with_clips


def stage(taught: Supervision = "", trains_on: tuple[str, ...] = ("train",)) -> ModelStage:
    return ModelStage("any", AnyModel(told=taught, splits=trains_on))


FIGHT, CALM = Annotation("Fighting"), Annotation(NORMAL)


@pytest.mark.parametrize(("taught", "rows"), [("", [1, 2]), ("videos", [0, 1, 2]), ("frames", [0, 1, 2])])
def test_only_supervised_models_get_abnormal_training_videos(taught: Supervision, rows: list[int]) -> None:
    run = with_clips(video("a", annotation=FIGHT), video("b", annotation=CALM), video("c"), video("d", "test", FIGHT))
    assert ModelData(run, stage(taught)).trained_on.used == rows


def test_unsupervised_model_trained_on_test_videos_gets_them_all() -> None:
    run = with_clips(video("a", annotation=FIGHT), video("b", "test", FIGHT), video("c", "test", CALM))
    assert ModelData(run, stage(trains_on=("train", "test"))).trained_on.used == [1, 2]


@pytest.mark.parametrize(
    ("videos", "rows"),
    [
        ([video("a"), video("b", "test")], [0]),
        ([video("a", "test"), video("b", "test")], [0, 1]),
        ([video("a", annotation=FIGHT), video("b", "test")], [1]),
    ],
)
def test_fallback_split_is_used_only_without_normal_training_videos(videos: list[Video], rows: list[int]) -> None:
    model = ModelStage("any", AnyModel(second=("test",)))
    assert ModelData(with_clips(*videos), model).trained_on.used == rows


def key(taught: Supervision, *annotations: Annotation | None) -> str:
    videos = [video(str(number), annotation=each) for number, each in enumerate(annotations)]
    return ModelData(with_clips(*videos), stage(taught)).model_key


@pytest.mark.parametrize(
    ("taught", "other", "same"),
    [
        ("", Annotation(NORMAL, ()), True),
        ("videos", Annotation(ABNORMAL), False),
        ("videos", Annotation(NORMAL, ()), True),
        ("frames", Annotation(NORMAL, ()), False),
    ],
)
def test_only_labels_that_the_model_receives_enter_its_key(taught: Supervision, other: Annotation, same: bool) -> None:
    assert (key(taught, CALM, FIGHT) == key(taught, other, FIGHT)) is same


@pytest.mark.parametrize(
    ("taught", "told"), [("", None), ("videos", FIGHT), ("frames", Annotation("Fighting", ((3, 7),)))]
)
def test_frame_intervals_reach_only_frame_supervised_models(taught: Supervision, told: Annotation | None) -> None:
    run = with_clips(video("a", annotation=Annotation("Fighting", ((3, 7),))))
    assert ModelData(run, stage(taught)).annotation(0) == told


def test_video_names_and_order_change_no_key() -> None:
    one = with_clips(video("a", annotation=FIGHT), video("b", annotation=CALM), sources="xy")
    other = with_clips(video("of calm", annotation=CALM), video("of a fight", annotation=FIGHT), sources="yx")
    assert ModelData(one, stage("videos")).model_key == ModelData(other, stage("videos")).model_key


@pytest.mark.parametrize(
    ("annotation", "labels"),
    [
        (Annotation(NORMAL), [0, 0, 0, 0]),
        (Annotation("Fighting"), [-1, -1, -1, -1]),
        (Annotation("Fighting", ((1, 2), (3, 9))), [0, 1, 0, 1]),
    ],
)
def test_an_abnormal_video_without_times_has_unknown_frames(annotation: Annotation, labels: list[int]) -> None:
    assert annotation.labels(4).tolist() == labels
