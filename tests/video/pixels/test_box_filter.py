"""The box filter replaces OpenCV's INTER_AREA under the same keys, so it must give the same bits."""

import cv2
import numpy as np
import pytest

from features.video.decoding.readers import resize_frame
from features.video.pixels.box_filter import FACTORS, STRIP_ROWS, box_downscale, box_factor


@pytest.fixture(autouse=True)
def one_thread(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cv2, "getNumThreads", lambda: 1)


def by_opencv(frame: np.ndarray, height: int, width: int) -> np.ndarray:
    return cv2.resize(np.ascontiguousarray(frame), (width, height), interpolation=cv2.INTER_AREA)


@pytest.mark.parametrize("factor", FACTORS)
def test_every_possible_sum_is_rounded_as_by_opencv(factor: int) -> None:
    area = factor**2
    sums = np.arange(255 * area + 1)
    squares = (sums[:, None] + np.arange(area)) // area
    assert np.array_equal(squares.sum(axis=1), sums)
    row = squares.reshape(-1, factor, factor).transpose(1, 0, 2).reshape(factor, -1)
    frame = np.dstack([row] * 3).astype(np.uint8)
    assert np.array_equal(box_downscale(frame, factor), by_opencv(frame, 1, len(sums)))


@pytest.mark.integration
@pytest.mark.parametrize("factor", FACTORS)
@pytest.mark.parametrize("size", [(1, 1), (STRIP_ROWS + 1, 7), (360, 640)])
def test_upright_rotated_and_mirrored_frames_equal_opencvs(factor: int, size: tuple[int, int]) -> None:
    stored = np.random.default_rng(0).integers(256, size=(factor * size[0], factor * size[1], 3), dtype=np.uint8)
    for frame in (stored, np.rot90(stored), stored[:, ::-1]):
        height, width = len(frame) // factor, frame.shape[1] // factor
        assert box_factor(frame, height, width) == factor
        assert np.array_equal(resize_frame(frame, height, width), by_opencv(frame, height, width))


@pytest.mark.parametrize("shape", [(31, 60, 3), (30, 61, 3), (30, 120, 3), (40, 80, 3), (30, 60), (5, 10, 3)])
def test_other_sizes_are_left_to_opencv(shape: tuple[int, ...]) -> None:
    assert box_factor(np.zeros(shape, np.uint8), 10, 20) is None
