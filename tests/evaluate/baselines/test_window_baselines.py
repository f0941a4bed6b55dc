"""The "mean flow in a window" baselines on synthetic motion."""

import numpy as np
import pytest

from features.errors import DatasetError
from features.evaluate.baselines import catalogue as baselines
from features.evaluate.baselines.catalogue import BASELINES, available_baselines, baseline_scores

SPEED, BY_PLACE = BASELINES["mean flow in a window"], BASELINES["mean flow in a window, by place"]
NEAR, FAR = 26, 4  # rows of the motion grid


def passing(*things: tuple[int, float]) -> np.ndarray:
    """Return motion with one window-sized object per frame, given as (row, speed)."""
    motion = np.zeros((len(things), 2, 32, 40), np.float32)
    for frame, (row, speed) in enumerate(things):
        motion[frame, 0, row : row + 4, frame % 36 : frame % 36 + 4] = speed
    return motion


def scores(baseline: baselines.Baseline, motion: np.ndarray) -> np.ndarray:
    return baseline.compute({"motion": {"motion": motion}}, len(motion))


def test_window_score_is_the_mean_speed() -> None:
    result = scores(SPEED, passing((NEAR, 0.5), (FAR, 0.25), (FAR, 0)))
    np.testing.assert_allclose(result, [0.5, 0.25, 0], atol=1e-6)


def test_location_normalisation_boosts_distant_motion() -> None:
    usual = [(NEAR, 0.6), (FAR, 0.2)] * 200
    motion = passing(*usual, (FAR, 0.5))
    assert scores(SPEED, motion).argmax() == 0
    assert scores(BY_PLACE, motion).argmax() == len(usual)


@pytest.mark.parametrize("baseline", [SPEED, BY_PLACE], ids=lambda baseline: baseline.name)
@pytest.mark.parametrize("frames", [0, 3])
def test_where_nothing_moves_all_frames_score_zero(baseline: baselines.Baseline, frames: int) -> None:
    assert scores(baseline, passing(*[(0, 0)] * frames)).tolist() == [0] * frames


class Long:
    """A long mock motion array whose chunks are generated on access."""

    shape = (5000, 2, 32, 40)

    def __init__(self) -> None:
        self.longest = 0

    def __getitem__(self, rows: slice) -> np.ndarray:
        stretch = range(*rows.indices(self.shape[0]))
        self.longest = max(self.longest, len(stretch))
        return passing(*[(NEAR, 0.5)] * len(stretch))


@pytest.mark.integration
@pytest.mark.parametrize("baseline", [SPEED, BY_PLACE], ids=lambda baseline: baseline.name)
def test_long_video_is_read_in_chunks(baseline: baselines.Baseline) -> None:
    motion = Long()
    assert len(baseline.compute({"motion": {"motion": motion}}, 5000)) == 5000
    assert motion.longest == baselines.MOTION_CHUNK_FRAMES


def test_baselines_are_available_only_with_motion() -> None:
    assert [baseline for baseline in available_baselines(["motion"]) if baseline.reads] == [SPEED, BY_PLACE]
    assert {SPEED, BY_PLACE}.isdisjoint(available_baselines(["flow", "boxes", "poses", "tracks"]))


def test_motion_of_another_length_is_named() -> None:
    artifact = {"motion": passing((NEAR, 1))}
    with pytest.raises(DatasetError, match="video 'v' has 2 frames, but the stored feature 'motion' covers 1"):
        baseline_scores(SPEED, {"v": 2}, lambda video, kind: artifact)
