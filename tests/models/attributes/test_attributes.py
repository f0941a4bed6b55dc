"""The `attributes` model on synthetic objects: detections, reasons and reported limitations."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.errors import ConfigError, DatasetError
from features.evaluate.scores import Scores
from features.extract.boxes.backend import COLUMNS
from features.extract.objects.recipe import to_box_rows
from features.models.attributes.density import VelocityGmm
from features.models.attributes.recipe import AttributesRecipe
from features.models.base import Features
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.store import Store
from tests.models.training import assert_equal, score, score_arrays, train
from tests.support.parts import assert_same_in_parts

pytestmark = pytest.mark.integration

FRAMES, PERSONS = 40, 3
ALL = ("velocity", "posture", "look")
REASONS = ("too fast", "too slow", "unusual direction", "unusual posture", "unfamiliar thing")
Change = Callable[[dict[str, np.ndarray]], None]


def recipe(use: Sequence[str] = ALL, **parameters: Any) -> AttributesRecipe:
    return AttributesRecipe(use=tuple(use), **parameters)


def outlier(name: str, values: Any) -> Change:
    """Return a function that modifies the first object of frame 20."""

    def change(arrays: dict[str, np.ndarray]) -> None:
        arrays[name][20 * PERSONS] = values

    return change


@pytest.fixture
def video(store: Store) -> Callable[..., Features]:
    """A video of three walkers, 100 px tall, moving right at half their height per second."""

    def make(
        number: int,
        split: str = "train",
        change: Change | None = None,
        use: Sequence[str] = ALL,
        seen: range = range(FRAMES),
    ) -> Features:
        random = np.random.default_rng(number)
        count = len(seen) * PERSONS
        arrays = {
            "velocity": np.abs(random.normal(0, 0.1, (count, 8))) + np.eye(8)[0] * random.normal(5, 0.5, (count, 1)),
            "posture": random.normal(0.5, 0.05, (count, 34)),
            "look": random.normal(1, 0.1, (count, 16)),
        }
        if change:
            change(arrays)
        key = f"{number:02x}" * 32
        with store.create("objects", key, recipe=recipe(), inputs={}) as out:
            table = TableWriter(out, "boxes", COLUMNS)
            for frame in range(FRAMES + 1):  # the last frame is empty
                table.frame(to_box_rows(np.tile([10, 10, 40, 110], (PERSONS if frame in seen else 0, 1))))
            table.close()
            for name in use if count else ():
                out.add(ArraySpec(name, "float32", arrays[name].shape[1:]))
                out.append(name, arrays[name])
            out.note(frames_per_second=10.0)
        return Features(key, FRAMES + 1, 120, 160, split, partial(store.open, key=key), id=f"clip {number}")

    return make


def train_and_score(
    store: Store, tmp_path: Path, chosen: AttributesRecipe, normal: list[Features], new: list[Features]
) -> Scores:
    return Scores(score(store, "b", train(store, "a", chosen, normal, tmp_path / "resume"), chosen, new))


@pytest.mark.parametrize(
    ("name", "values", "reason"),
    [
        ("velocity", [20, *[0.1] * 7], "too fast"),
        ("velocity", [0.3, *[0.1] * 7], "too slow"),
        ("velocity", [0.1, 0.1, 0.1, 0.1, 5, 0.1, 0.1, 0.1], "unusual direction"),
        ("posture", np.linspace(0, 1, 34), "unusual posture"),
        ("look", np.full(16, 3), "unfamiliar thing"),
    ],
)
def test_outlier_is_detected_with_its_reason(
    store: Store, tmp_path: Path, video: Callable[..., Features], name: str, values: Any, reason: str
) -> None:
    new = video(9, "test", outlier(name, values))
    result = train_and_score(store, tmp_path, recipe(), [video(number) for number in range(4)], [new])
    frames, objects = result.frames(new.source), result.objects(new.source)
    assert result.reasons == REASONS and result.remarks == ()
    assert frames.argmax() == 20 and frames[20] > 2 * np.sort(frames)[-2]
    assert objects[:, 5].argmax() == 20 * PERSONS
    assert REASONS[result.object_reasons(new.source)[20 * PERSONS].argmax()] == reason
    np.testing.assert_allclose(result.object_reasons(new.source).sum(axis=1), objects[:, 5], rtol=1e-5)
    assert frames[-1] == 0  # empty frame
    assert result.threshold is not None and frames[20] > result.threshold.value


def test_scores_do_not_depend_on_the_batches(store, tmp_path, video):
    normal = video(0)  # each of its parts is scored against the others
    new = video(9, "test", seen=range(3, FRAMES, 2))
    model = train(store, "a", recipe(), [normal], tmp_path / "resume")
    sizes = {"models.attributes.model.BATCH_SIZE": 7}
    assert_same_in_parts(lambda: score_arrays(model, recipe(), [normal, new]), sizes, tolerance=1e-4)


def test_missing_attributes_are_reported(store: Store, tmp_path: Path, video: Callable[..., Features]) -> None:
    new = video(9, "test", outlier("look", np.full(16, 3)), use=("look",))
    normal = [video(number, use=("look",)) for number in range(3)]
    result = train_and_score(store, tmp_path, recipe(["look"]), normal, [new])
    assert result.reasons == ("unfamiliar thing",) and result.frames(new.source).argmax() == 20
    assert "cannot detect 'too fast' or 'too slow' or 'unusual direction'" in result.remarks[0]
    assert "detect 'unusual posture': the training objects have no posture; this needs poses" in result.remarks[1]


def test_posture_is_not_scored_without_detected_poses(
    store: Store, tmp_path: Path, video: Callable[..., Features]
) -> None:
    def nobody(arrays: dict[str, np.ndarray]) -> None:
        arrays["posture"][:] = np.nan

    result = train_and_score(store, tmp_path, recipe(), [video(n, change=nobody) for n in range(3)], [video(9, "test")])
    assert "unusual posture" not in result.reasons and "unusual posture" in result.remarks[0]


@pytest.mark.parametrize("count", [1, 4])
def test_without_normal_videos_scoring_is_leave_one_out(
    store: Store, tmp_path: Path, video: Callable[..., Features], count: int
) -> None:
    """If a video were in its own memory bank, its outlier would be at distance zero."""
    videos = [
        video(number, "test", outlier("look", np.full(16, 3)) if number == 0 else None) for number in range(count)
    ]
    result = train_and_score(store, tmp_path, recipe(percentiles={"look": 99}), videos, videos)
    assert result.frames(videos[0].source).argmax() == 20
    assert result.remarks[0].startswith("only one training video" if count == 1 else "no normal videos")
    assert result.threshold is None


def test_single_video_with_objects_is_split_into_parts(
    store: Store, tmp_path: Path, video: Callable[..., Features]
) -> None:
    videos = [video(0, "test", seen=range(25, 35)), *(video(number, "test", seen=range(0)) for number in (1, 2))]
    result = train_and_score(store, tmp_path, recipe(), videos, videos)
    assert result.remarks[0].startswith("only one training video: it was split into parts of 3 frames")
    assert np.flatnonzero(result.frames(videos[0].source)).tolist() == list(range(25, 35))


def test_gmm_fits_a_single_velocity() -> None:
    one = VelocityGmm.of(np.ones((1, 8), np.float32), components=5, regularisation=0.001, seed=0)
    assert one.unlikely(np.ones((1, 8))) < one.unlikely(np.zeros((1, 8)))


def test_memory_bank_is_bounded_and_order_independent(
    store: Store, tmp_path: Path, video: Callable[..., Features]
) -> None:
    chosen, videos = recipe(memory=100), [video(number) for number in range(4)]
    model = train(store, "a", chosen, videos, tmp_path / "resume")
    assert 90 < len(model["look"]) <= 100
    assert_equal(model, train(store, "b", chosen, videos[::-1], tmp_path / "resume"))


def test_videos_without_objects(store: Store, tmp_path: Path, video: Callable[..., Features]) -> None:
    with pytest.raises(DatasetError, match="too few objects with attributes in 2 videos to train on; add more videos"):
        train_and_score(store, tmp_path, recipe(["look"]), [video(n, use=()) for n in range(2)], [])


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        ({}, "needs the feature 'objects'; add 'objects: corrected'"),
        ({"preset": "publisht"}, "needs the feature 'objects'"),
    ],
)
def test_it_needs_objects(choice: dict[str, Any], message: str) -> None:
    with pytest.raises(ConfigError) as error:
        AttributesRecipe.resolve({"name": "attributes", **choice}, Context("folder", (), {}))
    assert message in str(error.value)
