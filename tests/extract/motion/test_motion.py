"""The `motion` feature on frames with known motion."""

from collections.abc import Iterable, Iterator, Sequence

import cv2
import numpy as np
import pytest

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, flow_geometry
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import DIS_DEFAULTS, MotionRecipe, VelocityEstimator, motion_grid
from tests.extract.conformance import ArrayVideo
from tests.extract.motion.extraction import extract_arrays

HEIGHT, WIDTH = 160, 240
TENTHS = [number / 10 for number in range(20)]
OBJECT_CELLS = (slice(14, 18), slice(23, 27))  # cells at the centre of the object


@pytest.fixture
def last() -> VelocityEstimator:
    recipe = DisRecipe(frames=FramesRecipe(), **DIS_DEFAULTS)
    backend = recipe.load(Machine())
    assert isinstance(backend, PairBackend)
    size = flow_geometry(HEIGHT, WIDTH, recipe.seen(HEIGHT, WIDTH), backend.min_side, backend.multiple)
    return VelocityEstimator(backend, size, motion_grid(HEIGHT, WIDTH))


def moving_frames(last: VelocityEstimator, steps: list[int], light: int = 0) -> Iterator[np.ndarray]:
    """Yield flow-ready frames of an object in front of a wall, moving right by `steps` pixels."""
    random = np.random.default_rng(0)
    wall, patch = (
        cv2.GaussianBlur(random.integers(20, 200, shape).astype(np.uint8), (0, 0), 2)
        for shape in ((HEIGHT, WIDTH), (40, 40))
    )
    for number, x in enumerate(np.cumsum(steps).tolist()):
        frame = wall.copy()
        frame[60:100, 100 + x : 140 + x] = patch
        rgb = np.repeat(frame[..., None], 3, axis=2) + np.uint8(light * number)
        yield last.size.frames(rgb[None])[0]


def velocities(
    last: VelocityEstimator, frames: Iterable[np.ndarray], seconds: Sequence[float] = TENTHS
) -> list[np.ndarray]:
    """Return the velocity field of each frame, given their timestamps."""
    fields: list[np.ndarray] = []
    for frame, time in zip(frames, seconds, strict=False):
        new = last.to(frame, time)()
        fields.append(fields[-1] if new is None else new)
    return fields


def test_speed_matches_the_object(last: VelocityEstimator) -> None:
    velocity = velocities(last, moving_frames(last, [0, 4, 4]))[-1]
    assert np.median(velocity[0][OBJECT_CELLS]) == pytest.approx(4 / HEIGHT * 10, rel=0.1)
    assert abs(np.median(velocity[1][OBJECT_CELLS])) < 0.02 and abs(velocity[:, :6]).max() < 0.02


def test_duplicated_frames_do_not_change_the_speed(last: VelocityEstimator) -> None:
    speeds = [velocity[0][OBJECT_CELLS].mean() for velocity in velocities(last, moving_frames(last, [0, 0, 4, 0, 4]))]
    assert speeds[2:] == pytest.approx([2 / HEIGHT * 10] * 3, rel=0.15)


def test_frozen_video_has_zero_speed_and_resumes_without_a_spike(last: VelocityEstimator) -> None:
    speeds = [abs(velocity).max() for velocity in velocities(last, moving_frames(last, [0, 4, *[0] * 9, 8, 4]))]
    assert speeds[9] == 0 and speeds[11] < speeds[1] and speeds[12] == pytest.approx(speeds[1], rel=0.3)


def test_brightening_is_not_motion(last: VelocityEstimator) -> None:
    for velocity in velocities(last, moving_frames(last, [0, 0, 0], light=20)):
        assert abs(velocity).max() < 0.03


def test_recording_gap_has_zero_velocity(last: VelocityEstimator) -> None:
    assert not velocities(last, moving_frames(last, [0, 4, 4]), (0.0, 0.1, 60.0))[-1].any()


def test_cells_are_square_for_any_aspect_ratio() -> None:
    assert motion_grid(480, 640) == (32, 43) and motion_grid(640, 480) == (43, 32)


def test_sudden_darkening_is_not_motion(last: VelocityEstimator) -> None:
    frames = [
        (frame * 0.4 ** (number == 2)).astype(np.uint8) for number, frame in enumerate(moving_frames(last, [0] * 3))
    ]
    for velocity in velocities(last, frames):
        assert abs(velocity).max() < 0.06


def test_thread_count_does_not_affect_results(last: VelocityEstimator, monkeypatch: pytest.MonkeyPatch) -> None:
    steps = [0, 4, 0, 4, *[0] * 10, 8, 4, 4]
    video = ArrayVideo(np.stack([*moving_frames(last, steps, light=3)]))
    video.numbers = np.arange(video.frames)
    recipe = MotionRecipe(frames=FramesRecipe(), flow=DisRecipe(frames=FramesRecipe(), **DIS_DEFAULTS))
    monkeypatch.setattr(cv2, "getNumThreads", lambda: 1)
    one = extract_arrays(recipe.load(Machine(batch=3)), video)
    monkeypatch.setattr(cv2, "getNumThreads", lambda: 4)
    other = extract_arrays(recipe.load(Machine(batch=3)), video)
    assert len(one["motion"]) == len(steps) and one["view"].shape == (72, 96)
    assert all(np.array_equal(one[name], other[name]) for name in one)
