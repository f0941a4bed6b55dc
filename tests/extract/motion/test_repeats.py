"""The rhythm of repeated frames gives a camera's rate, and other pauses give none."""

import numpy as np
import pytest

from features.extract.motion._repeats import estimate_camera_rate


def rate_of(speeds, fps=10, seconds=None):
    velocities = np.zeros((len(speeds), 2, 3, 4), np.float32)
    velocities[:, 0, 1, 2] = speeds
    return estimate_camera_rate([(velocities, np.arange(len(speeds)) / fps if seconds is None else seconds)])


def walking(frames):
    return np.random.default_rng(0).uniform(0.8, 1.2, frames)


@pytest.mark.parametrize("fps, camera", [(10, 2), (10, 3), (10, 5), (10, 7.5), (10, 8), (25, 6), (30, 5), (30, 24)])
@pytest.mark.parametrize("noise", [0, 0.1])
def test_rate_of_a_slow_camera(fps, camera, noise):
    is_new = np.diff(np.arange(6 * fps + 1) * camera // fps) > 0
    assert rate_of(np.where(is_new, 1, noise) * walking(6 * fps), fps) == pytest.approx(camera, abs=0.2)


@pytest.mark.parametrize("pattern", [
    pytest.param([0], id="still"),
    pytest.param([0.01], id="slow"),
    pytest.param([1] * 8 + [0] * 8, id="stop and go"),
    pytest.param([1] * 30 + [0], id="rare hiccup"),
    pytest.param([1] + [0] * 9, id="clock"),
    pytest.param([1, 0, -1, 0], id="swaying"),
])  # fmt: skip
def test_other_pauses_are_no_repeats(pattern):
    assert rate_of(np.resize(pattern, 64) * walking(64)) is None


def test_recognised_repeats_distort_nothing():
    assert rate_of(np.repeat(walking(32), 2)) is None
    assert rate_of(np.repeat(walking(32), 2), seconds=np.repeat(np.arange(32) / 5, 2)) is None


def test_rate_when_only_some_repeats_are_recognised():
    assert rate_of(np.outer(walking(20), [1, 1, 0.02, 0.02, 0.01, 0.03]).ravel(), 30) == pytest.approx(5, abs=0.2)
