"""The noise gate of the `motion` feature, on frames with known motion and noise."""

from collections.abc import Sequence

import cv2
import numpy as np
import pytest

from features.extract.feature import Machine
from features.extract.flow.dis import DisBackend
from features.models.unusual.measurements.camera_motion import camera_moves
from features.models.unusual.measurements.speeds import gated_window_speeds
from tests.extract.conformance import ArrayVideo, texture
from tests.extract.motion.extraction import FPS, extract_arrays, resolve

HEIGHT, WIDTH = 240, 320
STEP = 4  # pixels per frame
SPEED = STEP * FPS / HEIGHT


def scene(objects: Sequence[int] = (0,) * 4, camera: Sequence[int] = (0,) * 4, side: int = 40) -> np.ndarray:
    """Return frames of a square in front of a half blank wall, given the x offsets of the square and the camera."""
    wall, frames = texture(HEIGHT, WIDTH + 40), []
    wall[: HEIGHT // 2] = 128
    for x, pan in zip(objects, camera, strict=True):
        frames.append(wall[:, pan : pan + WIDTH].copy())
        frames[-1][40 : 40 + side, 60 + x : 60 + x + side] = texture(side, side, seed=1)
    return np.stack(frames)


def with_noise(frames: np.ndarray, contrast: float, sigma: float) -> np.ndarray:
    noise = np.random.default_rng(0).normal(0, sigma, (*frames.shape[:3], 1))
    return np.clip(40 + frames * contrast + noise, 0, 255).astype(np.uint8)


def gated(frames: np.ndarray) -> np.ndarray:
    return extract_arrays(resolve(noise_gate=True).load(Machine()), ArrayVideo(frames))["motion"]


@pytest.mark.parametrize(("contrast", "sigma"), [(0.8, 0), (0.2, 1.5), (0.8, 6)], ids=["day", "dusk", "infrared"])
def test_an_object_has_its_speed_and_noise_has_none(contrast: float, sigma: float) -> None:
    speeds, camera = gated_window_speeds(gated(with_noise(scene(range(0, 4 * STEP, STEP)), contrast, sigma)))
    assert speeds.max(axis=(1, 2)) == pytest.approx([SPEED] * 4, rel=0.15) and not camera.any()
    assert speeds[..., 20:].max() < SPEED / 10
    assert gated_window_speeds(gated(with_noise(scene(), contrast, sigma)))[0].max() < SPEED / 10


def test_blank_cells_move_with_a_panning_camera() -> None:
    motion = gated(scene(range(0, -4 * STEP, -STEP), range(0, 4 * STEP, STEP)))
    speeds, camera = gated_window_speeds(motion)
    assert camera == pytest.approx([SPEED] * 4, rel=0.1) and camera_moves(motion, camera).all()
    assert speeds.max() < SPEED / 4


def test_a_large_object_is_not_a_moving_camera() -> None:
    speeds, camera = gated_window_speeds(gated(scene(range(0, 4 * STEP, STEP), side=130)))
    assert not camera.any() and speeds.max() == pytest.approx(SPEED, rel=0.2)


def test_a_frame_pair_gives_the_same_values_wherever_the_video_starts() -> None:
    frames = with_noise(scene(range(0, 4 * STEP, STEP)), 0.5, 3)
    assert np.allclose(gated(frames)[3], gated(frames[2:])[1], atol=1e-6)


def test_flow_is_skipped_if_no_cell_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(DisBackend, "match", lambda *arguments: pytest.fail("flow was computed"))
    assert not gated(with_noise(scene(), 0.2, 1.5)).any()


def test_frames_that_need_padding_are_gated() -> None:
    frames = np.stack([cv2.resize(frame, (32, 24)) for frame in scene(range(0, 40, 10), side=120)])
    motion = extract_arrays(resolve(noise_gate=True, size=24).load(Machine()), ArrayVideo(frames))["motion"]
    assert motion.shape == (4, 2, 32, 43) and motion[:, 0].max() > 0


def test_the_gate_counts_in_the_key_only_if_set() -> None:
    assert resolve(noise_gate=False).model_dump() == resolve().model_dump()
    assert "noise_gate" not in resolve().model_dump() and "finest_scale" not in resolve().flow.model_dump()
