"""The `unusual` model on synthetic motion, with and without normal videos."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from features.errors import ConfigError
from features.evaluate.scores import Scores
from features.models.base import Features
from features.models.unusual.recipe import UnusualRecipe
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.store import Store
from tests.models.training import score, train

pytestmark = pytest.mark.integration

ROWS, COLUMNS, FPS = 32, 48, 10
RECIPE = UnusualRecipe(use=("speed",))
VideoFactory = Callable[..., Features]


@pytest.fixture
def video(store: Store) -> VideoFactory:
    """A video of a person crossing the frame, four times as fast during the seconds in `fast`."""

    def make(
        number: int,
        split: str = "test",
        seconds: int = 20,
        fast: range = range(0),
        camera: int = 0,
        pace: float = 0.1,
        leap: int | None = None,
    ) -> Features:
        motion = np.random.default_rng(number).normal(0, 0.001, (seconds * FPS, 2, ROWS, COLUMNS))
        for frame, field in enumerate(motion):
            column = int(frame * min(2, 20 * pace)) % (COLUMNS - 4)
            field[0, 12:20, column : column + 4] += pace * (4 if frame // FPS in fast else 1)
        if leap is not None:
            motion[leap, :, 5:25, 5:40] = 3
        key = f"{number:02x}" * 32
        with store.create("motion", key, recipe=RECIPE, inputs={}) as out:
            out.add(ArraySpec("motion", "float32", (2, ROWS, COLUMNS), 64))
            out.append("motion", motion.astype(np.float32))
            out.add(ArraySpec("view", "uint8", (96,), 72))
            out.append("view", np.random.default_rng(camera).integers(0, 255, (72, 96)).astype(np.uint8))
        clock = partial(np.linspace, 0, seconds, seconds * FPS, endpoint=False)
        return Features(key, len(motion), 320, 480, split, partial(store.open, key=key), id=f"{number}", clock=clock)

    return make


def train_and_score(store: Store, folder: Path, normal: list[Features], new: list[Features]) -> Scores:
    """Train on `normal`, or on `new` if there are no normal videos, and score `new`."""
    trained = train(store, "a", RECIPE, normal or new, folder / "resume")
    return Scores(score(store, "b", trained, RECIPE, new))


def test_with_normal_videos_there_are_alarms(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    new = video(9, fast=range(8, 12))
    scores = train_and_score(store, tmp_path, [video(number, "train") for number in range(4)], [new])
    assert scores.threshold is not None and scores.threshold.value == pytest.approx(np.log(3600))
    alarms = scores.frames(new.source) > scores.threshold.value
    assert alarms[85:115].all() and not alarms[:70].any() and not alarms[130:].any()
    objects = scores.objects(new.source)
    frame, x1, y1, x2, y2, _ = objects[objects[:, 5].argmax()]
    column = frame * 2 % (COLUMNS - 4) * 10
    assert x1 < column + 20 < x2 and y1 < 160 < y2  # the box covers the fast person


@pytest.mark.parametrize(("bottom", "alarm"), [(20, True), (70, False)])
def test_an_ignored_region_raises_no_alarm(
    store: Store, tmp_path: Path, video: VideoFactory, bottom: int, alarm: bool
) -> None:
    recipe = UnusualRecipe(use=("speed",), ignore=(f"0%,0% 100%,0% 100%,{bottom}% 0%,{bottom}%",))
    new = video(9, fast=range(8, 12))
    trained = train(store, "a", recipe, [video(number, "train") for number in range(3)], tmp_path / "resume")
    scores = Scores(score(store, "b", trained, recipe, [new]))
    assert (scores.frames(new.source).max() > np.log(3600)) == alarm


def test_a_slow_walker_calibrates_a_short_video(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    """They do not get far enough within any one fold of the cross-validation."""
    new = video(9)
    scores = train_and_score(store, tmp_path, [video(1, "train", seconds=8, pace=0.03)], [new])
    assert scores.threshold is not None and not scores.threshold.uncalibrated and not scores.outages(new.source)


def test_without_normal_videos_events_are_ranked(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    new = [video(number, fast=range(8, 10) if number == 2 else range(0)) for number in range(4)]
    scores = train_and_score(store, tmp_path, [], new)
    assert scores.threshold is None and "no normal videos" in scores.remarks[0]
    highest = [scores.frames(each.source).max() for each in new]
    assert int(np.argmax(highest)) == 2 and highest[2] > 2 * sorted(highest)[-2]


def test_a_fast_camera_does_not_hide_a_slow_one(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    """In pixels, a runner seen by a distant camera is slower than a walker seen by a near one."""
    new = [video(1, camera=1, pace=0.02, fast=range(8, 10)), video(2, camera=2, pace=0.4)]
    scores = train_and_score(store, tmp_path, [], new)
    assert scores.frames(new[0].source).max() > 1.5 * scores.frames(new[1].source).max()


def test_unseen_camera_is_scored_against_itself(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    new = video(9, camera=5, pace=0.5)
    scores = train_and_score(store, tmp_path, [video(number, "train") for number in range(4)], [new])
    assert scores.frames(new.source).max() < np.log(3600)


def test_a_still_video_has_nothing_unusual(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    new = [video(1, pace=0), video(2)]
    scores = train_and_score(store, tmp_path, [], new)
    assert scores.frames(new[0].source).max() < 0.5 and not len(scores.objects(new[0].source))


def test_missing_motion_feature_is_named() -> None:
    with pytest.raises(ConfigError, match=r"motion: \{backend: dis, noise_gate: true"):
        UnusualRecipe.resolve({"name": "unusual"}, Context("folder", (), {}))


def test_scene_cut_is_not_an_event(store: Store, tmp_path: Path, video: VideoFactory) -> None:
    """At a scene cut, everything appears to jump for one frame."""
    cut = video(9, leap=100)
    scores = train_and_score(store, tmp_path, [video(number, "train") for number in range(4)], [cut])
    assert scores.frames(cut.source).max() < np.log(3600)
    assert not (scores.objects(cut.source)[:, 0] == 100).any()
