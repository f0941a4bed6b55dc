"""The feature `motion` on pictures whose way is known."""

from collections.abc import Iterable, Iterator, Sequence

import cv2
import numpy as np
import pytest

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, flow_geometry
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import DIS_DEFAULTS, MotionExtractor, MotionRecipe, VelocityEstimator, motion_grid
from features.store.arrays import ArraySpec
from tests.extract.conformance import ArrayVideo

HEIGHT, WIDTH = 160, 240
TENTHS = [number / 10 for number in range(20)]
THING = (slice(14, 18), slice(23, 27))  # cells in the middle of the thing


@pytest.fixture
def last() -> VelocityEstimator:
    recipe = DisRecipe(frames=FramesRecipe(), **DIS_DEFAULTS)
    backend = recipe.load(Machine())
    assert isinstance(backend, PairBackend)
    size = flow_geometry(HEIGHT, WIDTH, recipe.seen(HEIGHT, WIDTH), backend.min_side, backend.multiple)
    return VelocityEstimator(backend, size, motion_grid(HEIGHT, WIDTH))


def pictures(last: VelocityEstimator, steps: list[int], light: int = 0) -> Iterator[np.ndarray]:
    """As the flow sees them: a thing before a wall. It goes so many pixels to the right each time."""
    random = np.random.default_rng(0)
    wall, thing = (
        cv2.GaussianBlur(random.integers(20, 200, shape).astype(np.uint8), (0, 0), 2)
        for shape in ((HEIGHT, WIDTH), (40, 40))
    )
    for number, x in enumerate(np.cumsum(steps).tolist()):
        picture = wall.copy()
        picture[60:100, 100 + x : 140 + x] = thing
        shown = np.repeat(picture[..., None], 3, axis=2) + np.uint8(light * number)
        yield last.size.frames(shown[None])[0]


def velocities(
    last: VelocityEstimator, shown: Iterable[np.ndarray], seconds: Sequence[float] = TENTHS
) -> list[np.ndarray]:
    """Those of each picture, shown at these times."""
    found: list[np.ndarray] = []
    for picture, time in zip(shown, seconds, strict=False):
        new = last.to(picture, time)()
        found.append(found[-1] if new is None else new)
    return found


def test_speed_is_that_of_the_thing(last: VelocityEstimator) -> None:
    found = velocities(last, pictures(last, [0, 4, 4]))[-1]
    assert np.median(found[0][THING]) == pytest.approx(4 / HEIGHT * 10, rel=0.1)
    assert abs(np.median(found[1][THING])) < 0.02 and abs(found[:, :6]).max() < 0.02


def test_a_camera_that_writes_each_picture_twice_moves_as_fast(last: VelocityEstimator) -> None:
    speeds = [found[0][THING].mean() for found in velocities(last, pictures(last, [0, 0, 4, 0, 4]))]
    assert speeds[2:] == pytest.approx([2 / HEIGHT * 10] * 3, rel=0.15)


def test_a_picture_that_freezes_has_come_to_rest_and_goes_on_without_a_leap(last: VelocityEstimator) -> None:
    speeds = [abs(found).max() for found in velocities(last, pictures(last, [0, 4, *[0] * 9, 8, 4]))]
    assert speeds[9] == 0 and speeds[11] < speeds[1] and speeds[12] == pytest.approx(speeds[1], rel=0.3)


def test_light_moves_nothing(last: VelocityEstimator) -> None:
    for found in velocities(last, pictures(last, [0, 0, 0], light=20)):
        assert abs(found).max() < 0.03


def test_nothing_is_known_of_what_happens_in_a_gap(last: VelocityEstimator) -> None:
    assert not velocities(last, pictures(last, [0, 4, 4]), (0.0, 0.1, 60.0))[-1].any()


def test_cells_are_squares_in_any_shape_of_picture() -> None:
    assert motion_grid(480, 640) == (32, 43) and motion_grid(640, 480) == (43, 32)


def test_a_light_that_goes_out_moves_nothing(last: VelocityEstimator) -> None:
    shown = [
        (picture * 0.4 ** (number == 2)).astype(np.uint8) for number, picture in enumerate(pictures(last, [0] * 3))
    ]
    for found in velocities(last, shown):
        assert abs(found).max() < 0.06


def test_threads_change_nothing(last: VelocityEstimator, monkeypatch: pytest.MonkeyPatch) -> None:
    steps = [0, 4, 0, 4, *[0] * 10, 8, 4, 4]
    video = ArrayVideo(np.stack([*pictures(last, steps, light=3)]))
    video.numbers = np.arange(video.frames)
    recipe = MotionRecipe(frames=FramesRecipe(), flow=DisRecipe(frames=FramesRecipe(), **DIS_DEFAULTS))
    monkeypatch.setattr(cv2, "getNumThreads", lambda: 1)
    one = written(recipe.load(Machine(batch=3)), video)
    monkeypatch.setattr(cv2, "getNumThreads", lambda: 4)
    other = written(recipe.load(Machine(batch=3)), video)
    assert len(one["motion"]) == len(steps) and one["view"].shape == (72, 96)
    assert all(np.array_equal(one[name], other[name]) for name in one)


def written(motion: MotionExtractor, video: ArrayVideo) -> dict[str, np.ndarray]:
    """What is written for a video."""
    parts: dict[str, list[np.ndarray]] = {}

    class Out:
        def add(self, spec: ArraySpec) -> None:
            parts[spec.name] = []

        def append(self, name: str, rows: np.ndarray) -> None:
            parts[name].append(rows)

    motion.extract(video, Out(), lambda done: None)
    return {name: np.concatenate(rows) for name, rows in parts.items()}
