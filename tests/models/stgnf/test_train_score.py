"""Training and scoring STG-NF on poses and tracks."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.errors import DatasetError, FeaturesError, SourceError
from features.evaluate.scores import Scores
from features.extract.feature import Machine
from features.extract.poses.table import JOINTS, PosesWriter, write_tracks
from features.extract.pretrained.weights import find_weights
from features.models.base import Features
from features.models.stgnf.model import fill_empty_frames
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.train import iter_batches, learning_rate
from features.store.store import Store
from tests.models import training
from tests.models.stgnf.checkpoints import parameters, prior, write
from tests.models.training import Stop, assert_equal
from tests.support.stored_poses import SyntheticRecipe

pytestmark = pytest.mark.integration

VideoFactory = Callable[..., Features]
TINY: dict[str, Any] = {"seg_len": 8, "epochs": 2, "batch_size": 16, "K": 3}


train, score = training.train, training.score


@pytest.mark.parametrize("windows", ["published", "sound"])
def test_resumed_training_is_bit_identical(store: Store, video: VideoFactory, tmp_path: Path, windows: Any) -> None:
    recipe, videos = StgnfRecipe(windows=windows, **TINY), [video("a", {1: range(60)}), video("b", {1: range(40)})]
    whole = train(store, "a", recipe, videos, tmp_path / "one")
    with pytest.raises(Stop):
        train(store, "b", recipe, videos, tmp_path / "two", stop_after=1)
    resumed = train(store, "b", recipe, videos, tmp_path / "two")
    assert_equal(whole, resumed)
    assert whole.meta["statistics"]["losses"] == resumed.meta["statistics"]["losses"]


def test_training_is_independent_of_video_order(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    recipe, videos = StgnfRecipe(**TINY), [video("a", {1: range(60)}), video("b", {1: range(40)})]
    forwards = train(store, "a", recipe, videos, tmp_path / "one")
    assert_equal(forwards, train(store, "b", recipe, videos[::-1], tmp_path / "two"))


def test_another_seed_gives_another_model(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    videos = [video("a", {1: range(60)})]
    one = train(store, "a", StgnfRecipe(**TINY), videos, tmp_path / "one")
    other = train(store, "b", StgnfRecipe(**TINY, seed=1), videos, tmp_path / "two")
    name = "flow.layers.0.block.0.tcn.2.weight"
    assert not np.array_equal(one[name][:], other[name][:])


def test_training_lowers_the_loss(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    recipe = StgnfRecipe(**{**TINY, "epochs": 6})
    losses = train(store, "a", recipe, [video("a", {1: range(60), 2: range(60)})], tmp_path).meta["statistics"][
        "losses"
    ]
    assert len(losses) == 6 and losses == sorted(losses, reverse=True)


def test_checkpoint_of_another_training_is_rejected(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    videos = [video("a", {1: range(60)})]
    with pytest.raises(Stop):
        train(store, "a", StgnfRecipe(**TINY), videos, tmp_path / "one", stop_after=1)
    with pytest.raises(FeaturesError, match="belongs to another training"):
        train(store, "a", StgnfRecipe(**TINY, seed=1), videos, tmp_path / "one")


def test_corrupt_checkpoint_is_rejected(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    (tmp_path / "stgnf.safetensors").write_bytes(b"no tensors")
    with pytest.raises(FeaturesError, match="damaged"):
        train(store, "a", StgnfRecipe(**TINY), [video("a", {1: range(60)})], tmp_path)


@pytest.mark.parametrize("tracks", [{}, {1: range(7)}], ids=["nobody", "too short"])
def test_videos_without_windows_are_rejected(store: Store, video: VideoFactory, tmp_path: Path, tracks: Any) -> None:
    with pytest.raises(DatasetError, match="no person in 1 video is tracked for 8 frames"):
        train(store, "a", StgnfRecipe(**TINY), [video("a", tracks)], tmp_path)


def test_supervised_training_counts_abnormal_windows_and_calibrates_without_them(
    store: Store, video: VideoFactory, tmp_path: Path
) -> None:
    normal, abnormal = video("a", {1: range(60)}), video("b", {1: range(40), 2: range(60)}, abnormal=[2])
    recipe = StgnfRecipe(supervised=True, **TINY)
    model = train(store, "a", recipe, [normal, abnormal], tmp_path / "one")
    statistics = model.meta["statistics"]
    assert (statistics["windows"], statistics["abnormal_windows"]) == (9 + 6 + 9, 9)
    scored = Scores(score(store, "b", model, recipe, [normal]))
    assert statistics["threshold"]["value"] == pytest.approx(np.quantile(scored.frames(normal.source), 0.99), rel=1e-6)


def test_supervised_training_without_abnormal_windows_is_rejected(
    store: Store, video: VideoFactory, tmp_path: Path
) -> None:
    with pytest.raises(
        DatasetError, match=r"abnormal windows, but found none in 1 video.*\(dataset option supervised\)"
    ):
        train(store, "a", StgnfRecipe(supervised=True, **TINY), [video("a", {1: range(60)})], tmp_path)


@pytest.mark.parametrize(
    ("windows", "value"),
    [("published", np.nan), ("published", np.inf), ("published", 1e30), ("sound", np.nan), ("sound", np.inf)],
)
def test_invalid_joints_are_reported_with_their_video_before_training(
    store: Store, video: VideoFactory, tmp_path: Path, windows: Any, value: float
) -> None:
    fine, odd = video("a", {1: range(60)}), video("b", {1: range(60)})
    displaced = with_moved_joint(store, odd, value)
    with pytest.raises(DatasetError, match=f"video {odd.source[:12]} has windows with values that are not finite or"):
        train(store, "a", StgnfRecipe(windows=windows, **TINY), [fine, displaced], tmp_path)
    model = train(store, "b", StgnfRecipe(windows=windows, **TINY), [fine], tmp_path / "fine")
    if not np.isfinite(value):
        with pytest.raises(SourceError, match=f"video {odd.source[:12]}: scores of person 1 are not finite"):
            score(store, "c", model, StgnfRecipe(windows=windows, **TINY), [fine, displaced])


def with_moved_joint(store: Store, video: Features, x: float) -> Features:
    """Return the video with one joint of its first person moved to `x` in one frame."""
    key = video.source[::-1]
    with video.open("poses") as poses:
        table = poses.table("poses")
    values = table.values.copy()
    values[20, JOINTS.start] = x
    with store.create("poses", key, recipe=SyntheticRecipe(), inputs={"source": video.source}) as out:
        writer = PosesWriter(out)
        for rows in np.split(values, table.frame_offsets[1:-1]):
            writer.frame(rows)
        writer.close()
    with (
        video.open("tracks") as tracks,
        store.create("tracks", key, recipe=SyntheticRecipe(), inputs={"source": video.source, "poses": key}) as out,
    ):
        write_tracks(out, tracks["ids"][:], table.frame_offsets)
    return replace(video, open=lambda kind: store.open(kind, key))


def test_threshold_is_a_quantile_of_training_frames_with_persons(
    store: Store, video: VideoFactory, tmp_path: Path
) -> None:
    recipe, trained = StgnfRecipe(quantile=0.9, **TINY), video("a", {1: range(10, 40)})
    model = train(store, "a", recipe, [trained], tmp_path)
    scored = Scores(score(store, "b", model, recipe, [trained]))
    with_somebody = scored.frames(trained.source)[10:40]
    assert scored.threshold is not None and scored.threshold.quantile == 0.9
    assert scored.threshold.value == pytest.approx(np.quantile(with_somebody, 0.9), rel=1e-6)


def test_every_epoch_sees_every_window_once_and_keeps_the_short_batch() -> None:
    first, second = (list(iter_batches(11, StgnfRecipe(batch_size=4), epoch)) for epoch in (0, 1))
    assert [len(batch) for batch in first] == [4, 4, 3]
    assert sorted(np.concatenate(first)) == sorted(np.concatenate(second)) == list(range(11))
    assert not np.array_equal(np.concatenate(first), np.concatenate(second))


def test_learning_rate_decays_from_the_third_epoch() -> None:
    rates = [learning_rate(StgnfRecipe(), epoch) for epoch in range(8)]
    assert rates[:3] == [5e-4, 5e-4, 5e-4 * 0.99]
    assert rates[7] * 0.99 == pytest.approx(4.6603e-4, rel=1e-4)
    assert rates[7] == pytest.approx(4.707400747e-4)


@pytest.mark.parametrize(("windows", "scored"), [("published", range(9, 31)), ("sound", range(5, 35))])
def test_frame_score_is_the_maximum_and_empty_frames_get_the_minimum(
    store: Store, video: VideoFactory, tmp_path: Path, windows: Any, scored: range
) -> None:
    recipe = StgnfRecipe(windows=windows, **TINY)
    one, other = video("a", {1: range(5, 35), 2: range(5, 35)}), video("b", {})
    model = train(store, "a", recipe, [one], tmp_path)
    artifact = score(store, "b", model, recipe, [one, other])
    result = Scores(artifact)
    objects, frames = result.objects(one.source), result.frames(one.source)
    assert sorted(set(objects[:, 0].tolist())) == list(scored)
    for frame in scored:
        assert frames[frame] == objects[objects[:, 0] == frame, 5].max()
    lowest = artifact.meta["statistics"]["score_of_frames_without_persons"]
    assert frames.min() == pytest.approx(lowest) and (result.frames(other.source) == np.float32(lowest)).all()
    assert (frames[:5] == np.float32(lowest)).all()


def test_objects_are_persons_with_their_boxes_and_ids(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    recipe, one = StgnfRecipe(**TINY), video("a", {4: range(20), 9: range(30, 50)})
    model = train(store, "a", recipe, [one], tmp_path)
    artifact = score(store, "b", model, recipe, [one])
    objects = Scores(artifact).objects(one.source)
    assert artifact["object_ids"][:].tolist() == [4] * 20 + [9] * 20
    assert (objects[:, 3] > objects[:, 1]).all() and (objects[:, 4] > objects[:, 2]).all()


def test_all_frames_score_0_without_persons() -> None:
    filled, lowest = fill_empty_frames([np.full(3, np.nan), np.full(2, np.nan)])
    assert lowest == 0 and np.concatenate(filled).tolist() == [0] * 5


def test_poses_beyond_the_end_of_a_video_are_rejected(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    with pytest.raises(SourceError, match="poses reach frame 59, but there are only 50 frames"):
        train(store, "a", StgnfRecipe(**TINY), [shorter(video("a", {1: range(60)}))], tmp_path)


def shorter(video: Features) -> Features:
    return Features(video.source, 50, video.height, video.width, video.split, video.open)


def test_a_checkpoint_becomes_the_model_without_training(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    write(tmp_path / "some.tar", {**parameters(), **prior(3.0)})
    recipe = StgnfRecipe(windows="published", fill=False, weights=find_weights("some.tar", [tmp_path]))
    model = train(store, "a", recipe, [], tmp_path / "resume")
    for name, value in parameters().items():
        np.testing.assert_array_equal(model[name][:].reshape(value.shape), value.numpy())
    assert model.meta["statistics"]["trained"] is False
    scored = score(store, "b", model, recipe, [video("a", {1: range(60)})])
    assert Scores(scored).threshold is None


@pytest.mark.parametrize("windows", ["published", "sound"])
def test_model_records_its_window_rule_and_deviations(
    store: Store, video: VideoFactory, tmp_path: Path, windows: Any
) -> None:
    recipe = StgnfRecipe(windows=windows, **TINY)
    statistics = train(store, "a", recipe, [video("a", {1: range(60)})], tmp_path).meta["statistics"]
    assert statistics["rule"] == windows
    assert len(statistics["differences"]) > 5 and all("\n" not in line for line in statistics["differences"])


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="no CUDA device")
def test_a_gpu_trains_to_nearly_the_same_model(store: Store, video: VideoFactory, tmp_path: Path) -> None:
    recipe, videos = StgnfRecipe(**TINY), [video("a", {1: range(60), 2: range(60)})]
    with store.create("model", "b" * 64, recipe=recipe, inputs={}) as out:
        recipe.load(Machine("cuda:0")).train(videos, out, tmp_path, lambda line: None)
    actual = store.open("model", "b" * 64).meta["statistics"]["losses"]
    expected = train(store, "a", recipe, videos, tmp_path / "one").meta["statistics"]["losses"]
    np.testing.assert_allclose(actual, expected, rtol=0.01)
