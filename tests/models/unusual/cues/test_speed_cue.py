"""The speed cue and its perspective model, on motion fields with known speeds."""

import numpy as np
import pytest

from features.models.base import Features
from features.models.unusual.blocks import Block
from features.models.unusual.cue import CueContext
from features.models.unusual.cues.speed_cue import CAMERA_MOVES_REMARK, NO_MOTION_REMARK, SpeedCue
from features.models.unusual.smoothing import smooth_measurements

ROWS, COLUMNS, FPS = 32, 48, 10


def block(motion: np.ndarray, gated: bool = True) -> Block:
    return Block(0, np.arange(len(motion)) / FPS, FPS, (240, 360), motion=motion.astype(np.float32), gated=gated)


def walkers(frames: int, factor: float = 1.0) -> np.ndarray:
    """Return the motion of three objects whose speed grows by a factor of e from the top to the bottom."""
    motion = np.zeros((frames, 2, ROWS, COLUMNS))
    for row in (3, 15, 27):
        speed = factor * 0.1 * np.exp((row + 1.5) / ROWS - 0.5)
        for frame, field in enumerate(motion):
            field[0, row : row + 3, (row + round(frame * speed * ROWS / FPS)) % (COLUMNS - 3) :][:, :3] = speed
    return motion


@pytest.fixture
def cue() -> SpeedCue:
    return SpeedCue(SpeedCue.learn([block(walkers(300))], normal=True), CueContext(60))


def test_the_usual_speed_follows_the_perspective(cue: SpeedCue) -> None:
    assert cue.usual[[4, 16, 28], 0] == pytest.approx(0.1 * np.exp(np.array([4.5, 16.5, 28.5]) / ROWS - 0.5), rel=0.12)


def test_a_clip_in_which_everyone_runs_is_not_its_own_reference(cue: SpeedCue) -> None:
    assert cue.measure(block(walkers(150, factor=3))).amounts == pytest.approx(np.full(150, 3.0), rel=0.15)


def test_learning_does_not_depend_on_cuts() -> None:
    whole = block(walkers(25))
    parts = SpeedCue.learn([whole.part(0, 7), whole.part(7, 25)], normal=True)
    for name, values in SpeedCue.learn([whole], normal=True).items():
        assert values.any() and np.allclose(values, parts[name])


def passing(speed: float, frames: int) -> Block:
    """Return four seconds in which one object is in view for some frames."""
    motion = np.zeros((40, 2, ROWS, COLUMNS))
    motion[10 : 10 + frames, 0, 10:20, 20:25] = speed
    return block(motion)


def test_a_brief_fast_pass_survives_smoothing_but_a_spike_does_not(cue: SpeedCue) -> None:
    walk, run, spike = (
        smooth_measurements(cue.measure(passing(*each)).amounts, FPS).max() for each in ((0.8, 12), (3.2, 3), (3.2, 2))
    )
    assert run / walk == pytest.approx(4, rel=0.1) and spike == 0


@pytest.mark.parametrize("cut", [11, 15])
def test_a_fast_pass_does_not_depend_on_cuts(cue: SpeedCue, cut: int) -> None:
    video = passing(3.2, 3)
    whole, parts = cue.measure(video), [cue.measure(video.part(0, cut)), cue.measure(video.part(cut, 40))]
    assert np.array_equal(whole.amounts, np.concatenate([part.amounts for part in parts]))
    assert np.array_equal(whole.objects.boxes, np.concatenate([part.objects.boxes for part in parts]))
    assert whole.objects.frames.tolist() == list(range(10, 23)) and np.ptp(whole.objects.boxes, axis=0).max() == 0


def test_opposite_motions_cancel(cue: SpeedCue) -> None:
    motion = walkers(2, factor=3)
    motion[:, :, ::2] *= -1
    assert cue.measure(block(motion)).amounts.max() < 1.3


@pytest.mark.parametrize("gated", [False, True])
def test_remarks_are_true(cue: SpeedCue, gated: bool) -> None:
    def remarks(motion: np.ndarray) -> list[str]:
        video = Features("0" * 64, len(motion), 240, 360, "test", pytest.fail)
        return SpeedCue.summarise(video, cue.measure(block(motion, gated)).series).get("remarks", [])

    still = np.zeros((5, 2, ROWS, COLUMNS))
    assert remarks(still) == [NO_MOTION_REMARK] and remarks(walkers(5, factor=0.5)) == []
    assert remarks(still + 0.05) == [CAMERA_MOVES_REMARK]
    water = np.random.default_rng(0).normal(0.02, 0.1, still.shape)
    assert CAMERA_MOVES_REMARK not in remarks(water)
