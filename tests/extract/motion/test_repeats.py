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


@pytest.mark.parametrize("fps, camera", [(30, 5), (30, 10), (30, 12), (25, 6.25), (25, 8)])
@pytest.mark.parametrize("seed", range(3))
def test_repeats_that_pass_for_new_images_do_not_raise_the_rate(fps, camera, seed):
    is_new = np.diff(np.arange(4 * fps + 1) * camera // fps) > 0
    speeds = np.where(is_new, 1, 0.02) * walking(4 * fps)
    speeds[np.random.default_rng(seed).choice(np.flatnonzero(~is_new), is_new.sum() // 3, replace=False)] *= 30
    assert rate_of(speeds, fps) == camera


def test_recognised_repeats_count_towards_the_rhythm():
    speeds = walking(24)[np.arange(30) * 8 // 10]
    speeds[[6, 26]] = 0
    assert rate_of(speeds) == 8


def test_an_unsteady_camera_gets_the_rate_of_its_longer_intervals():
    images = np.cumsum(np.random.default_rng(0).integers(4, 7, 36))
    assert rate_of(np.isin(np.arange(180), images) * walking(180), 30) == 5
