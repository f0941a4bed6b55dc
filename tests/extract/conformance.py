"""Conformance tests for `flow` backends. `test_flow_backends.py` runs them on every registered backend.

A backend that needs a weights file has its own test class, which inherits from `FlowAccuracyConformance` and creates
the file.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import cv2
import numpy as np
import pytest

from features.extract.flow.backend import PairBackend, flow_geometry
from features.video.index import VideoIndex


@dataclass
class ArrayVideo:
    """An in-memory video backed by a uint8 array (n, h, w, 3)."""

    pixels: np.ndarray
    names: Sequence[str] = ("test/Test001",)
    upstream: Mapping[str, Any] = field(default_factory=dict)

    def __post_init__(self):
        self.frames, self.height, self.width = self.pixels.shape[:3]
        seconds = tuple(np.arange(self.frames) / 25)
        self.index = VideoIndex("0" * 64, "pyav", self.frames, self.height, self.width, 0, seconds, (0,))
        self.digest = self.index.digest
        self.numbers, self.segment = np.arange(self.frames), None

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        for start in range(0, self.frames, rows):
            yield self.pixels[start : start + rows]


def texture(height: int, width: int, seed: int = 0) -> np.ndarray:
    """Return uint8 (height, width, 3) smooth noise, which is trackable everywhere."""
    noise = np.random.default_rng(seed).random((height, width, 3), dtype=np.float32)
    smooth = cv2.GaussianBlur(noise, (0, 0), 3)
    return cv2.normalize(smooth, None, 0, 255, cv2.NORM_MINMAX).astype(np.uint8)


def panned(frames: int, height: int, width: int, step: tuple[int, int]) -> np.ndarray:
    """Return uint8 (frames, height, width, 3): a texture that moves by `step` (x, y) pixels per frame."""
    x, y = step
    margin = frames * max(abs(x), abs(y))
    sheet = texture(height + 2 * margin, width + 2 * margin)
    corners = [(margin - y * number, margin - x * number) for number in range(frames)]
    return np.stack([sheet[top : top + height, left : left + width] for top, left in corners])


class FlowConformance:
    """Tests that hold for any weights. Subclasses provide the `backend` fixture."""

    tolerance = 1e-4  # px between batch sizes

    @pytest.fixture
    def backend(self) -> PairBackend:
        raise NotImplementedError

    def flow(self, backend: PairBackend, first: np.ndarray, second: np.ndarray) -> np.ndarray:
        size = flow_geometry(*first.shape[1:3], None, backend.min_side, backend.multiple)
        return size.vectors(backend.pairs(size.frames(first), size.frames(second)))

    @pytest.mark.parametrize("size", [(128, 160), (131, 165), (40, 200), (9, 7), (1, 1)])
    def test_output_is_finite_float32_for_any_frame_size(self, backend, size):
        frames = panned(3, *size, (1, 0))
        flow = self.flow(backend, frames[:-1], frames[1:])
        assert flow.shape == (2, 2, *size)
        assert flow.dtype == np.float32
        assert np.isfinite(flow).all()

    def test_is_deterministic(self, backend):
        frames = panned(3, 128, 160, (2, 1))
        once, again = (self.flow(backend, frames[:-1], frames[1:]) for _ in range(2))
        assert np.array_equal(once, again)

    def test_pairs_in_a_batch_are_independent(self, backend):
        frames = panned(4, 128, 160, (2, 1))
        batched = self.flow(backend, frames[:-1], frames[1:])
        unbatched = [self.flow(backend, frames[i : i + 1], frames[i + 1 : i + 2])[0] for i in range(3)]
        np.testing.assert_allclose(batched, np.stack(unbatched), atol=self.tolerance)

    def test_input_is_not_modified(self, backend):
        frames = panned(2, 128, 160, (2, 1))
        before = frames.copy()
        self.flow(backend, frames[:1], frames[1:])
        assert np.array_equal(frames, before)

    def test_accepts_gray_frames(self, backend):
        gray = np.repeat(panned(2, 128, 160, (2, 1))[..., :1], 3, axis=-1)
        assert np.isfinite(self.flow(backend, gray[:1], gray[1:])).all()


class FlowAccuracyConformance(FlowConformance):
    """Additional accuracy tests for classical and pretrained backends."""

    def test_static_frames_have_almost_no_flow(self, backend):
        still = panned(1, 128, 160, (0, 0))
        assert np.abs(self.flow(backend, still, still)).mean() < 0.1

    @pytest.mark.parametrize("step", [(3, 0), (0, 3), (-4, 2)])
    def test_a_shift_is_found_with_its_direction_and_length(self, backend, step):
        frames = panned(2, 160, 192, step)
        inner = self.flow(backend, frames[:1], frames[1:])[0, :, 24:-24, 24:-24]
        description = "the median vector (x, y) in pixels, borders left out"
        np.testing.assert_allclose(np.median(inner, axis=(1, 2)), step, atol=0.25, err_msg=description)
