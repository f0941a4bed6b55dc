"""Decoding heatmaps and SimCC outputs with known keypoints."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.extra.numpy import arrays

from features.extract.poses.decode import decode_dark, decode_msra, decode_simcc, heatmap_peaks
from features.extract.poses.top_down import crop_regions, crop_to_frame

STRIDE = (4.0, 4.0)


def gaussians(
    centres: np.ndarray, sigma: float = 2.0, height: int = 64, width: int = 48, tilt: float = 0.0
) -> np.ndarray:
    """Return float32 (n, 1, height, width) Gaussians with peak 1 at `centres` (n, 2), in cells.

    With a `tilt`, from -1 to 1, they are elongated along a diagonal.
    """
    rows, columns = np.indices((height, width))
    x, y = columns - centres[:, 0, None, None], rows - centres[:, 1, None, None]
    squared = x**2 + y**2 - 2 * tilt * x * y
    return np.exp(-squared / (2 * sigma**2)).astype(np.float32)[:, None]


def errors(decode, centres: np.ndarray) -> np.ndarray:
    """Return the absolute decoding error per axis, (n, 2), in cells."""
    return np.abs(decode(gaussians(centres))[:, 0, :2] / 4 - centres)


@pytest.fixture
def centres() -> np.ndarray:
    return np.random.default_rng(0).uniform([8, 8], [39, 55], (500, 2))


class TestGaussians:
    def test_a_quarter_shift_is_within_a_quarter_cell(self, centres):
        assert errors(lambda maps: decode_msra(maps, STRIDE), centres).max() <= 0.25 + 1e-4

    def test_dark_is_within_a_thousandth_of_a_cell(self, centres):
        assert errors(lambda maps: decode_dark(maps, STRIDE, 11), centres).max() <= 0.001

    @pytest.mark.parametrize("tilt", [-0.4, 0.4])
    def test_dark_finds_the_centre_of_a_tilted_peak(self, centres, tilt):
        joints = decode_dark(gaussians(centres, tilt=tilt), STRIDE, 11)
        np.testing.assert_allclose(joints[:, 0, :2] / 4, centres, atol=0.01)

    def test_dark_is_a_hundred_times_more_accurate(self, centres):
        plain, fine = (errors(decode, centres).mean() for decode in (quarter, newton))
        assert fine < plain / 100

    def test_scores_are_the_heatmap_maxima(self, centres):
        maps = 0.6 * gaussians(centres)
        for decode in (quarter, newton):
            np.testing.assert_allclose(decode(maps)[:, 0, 2], maps.max(axis=(1, 2, 3)), rtol=1e-6)

    def test_each_axis_has_its_own_stride(self):
        joints = decode_msra(gaussians(np.array([[10.0, 20.0]])), (2.0, 8.0))
        np.testing.assert_allclose(joints[0, 0, :2], [20, 160])


def quarter(maps: np.ndarray) -> np.ndarray:
    return decode_msra(maps, STRIDE)


def newton(maps: np.ndarray) -> np.ndarray:
    return decode_dark(maps, STRIDE, 11)


def reference_quarter_shift(maps: np.ndarray) -> np.ndarray:
    """Apply the reference quarter-cell shift literally, one joint at a time."""
    joints = np.empty((*maps.shape[:2], 3))
    for n, k in np.ndindex(*maps.shape[:2]):
        heatmap = maps[n, k]
        height, width = heatmap.shape
        y, x = np.unravel_index(heatmap.argmax(), heatmap.shape)
        score = heatmap.max()
        if score <= 0:
            joints[n, k] = -4, -4, score
            continue
        dx = heatmap[y, x + 1] - heatmap[y, x - 1] if 1 < x < width - 1 and 0 < y < height else 0
        dy = heatmap[y + 1, x] - heatmap[y - 1, x] if 1 < y < height - 1 and 0 < x < width else 0
        joints[n, k] = 4 * (x + 0.25 * np.sign(dx)), 4 * (y + 0.25 * np.sign(dy)), score
    return joints


@pytest.mark.integration
@given(arrays(np.float32, (2, 2, 5, 4), elements=st.integers(-3, 9).map(float)))
def test_vectorised_decoding_matches_the_loop(maps):
    np.testing.assert_allclose(quarter(maps), reference_quarter_shift(maps), atol=1e-6)


@settings(max_examples=30)
@given(arrays(np.float32, (2, 1, 9, 8), elements=st.floats(-1, 1, width=16)))
def test_dark_is_finite_for_any_map(maps):
    assert np.isfinite(decode_dark(maps, STRIDE, 11)).all()


@pytest.mark.parametrize("decode", [quarter, newton])
def test_joint_without_a_positive_value_is_marked_missing(decode):
    joints = decode(np.full((1, 1, 12, 10), -0.5, np.float32))
    np.testing.assert_allclose(joints[0, 0], [-4, -4, -0.5])


@pytest.mark.parametrize("cell", [(0, 0), (1, 5), (9, 11), (8, 10)])
def test_dark_does_not_shift_border_peaks(cell):
    maps = np.zeros((1, 1, 12, 10), np.float32)
    maps[0, 0, cell[1], cell[0]] = 1
    np.testing.assert_allclose(newton(maps)[0, 0, :2], np.multiply(cell, 4))


def test_peaks_are_column_and_row():
    maps = np.zeros((1, 1, 12, 10), np.float32)
    maps[0, 0, 7, 3] = 0.5
    cells, scores = heatmap_peaks(maps)
    assert cells.tolist() == [[[3, 7]]] and scores.tolist() == [[0.5]]


class TestSimcc:
    def decoded(self, x: list[float], y: list[float], **options) -> list[float]:
        rows = np.float32([[x]]), np.float32([[y]])
        return decode_simcc(*rows, **{"split": 2, "score": "min"} | options)[0, 0].tolist()

    def test_bins_are_divided_by_the_split_ratio(self):
        assert self.decoded([0, 0, 0, 0.9], [0, 0.8, 0, 0])[:2] == [1.5, 0.5]

    @pytest.mark.parametrize(("score", "value"), [("min", 0.25), ("mean", 0.5)])
    def test_score_is_the_min_or_mean_of_the_axis_maxima(self, score, value):
        assert self.decoded([0, 0.75], [0.25, 0], score=score)[2] == value

    def test_joint_without_a_positive_value_is_marked_missing(self):
        assert self.decoded([0, -0.5], [-1, -0.5]) == [-0.5, -0.5, -0.5]


def test_a_peak_is_mapped_from_its_crop_to_the_frame():
    region = crop_regions(np.array([[100.0, 50.0, 196.0, 178.0]]), 48 / 64, 1.25)  # 120 x 160 pixels, from (88, 34)
    joints = crop_to_frame(quarter(gaussians(np.array([[12.0, 48.0]]))), region, 256, 192)
    np.testing.assert_allclose(joints[0, 0], [88 + 120 / 4, 34 + 160 * 3 / 4, 1], atol=1e-3)


@pytest.mark.shared
@pytest.mark.parametrize("frame", [100, 300, 1100])
def test_matches_golden_keypoints(shared, frame):
    golden = np.load(shared / "golden/onnx/outputs.npz")
    region = crop_regions(golden[f"{frame}_pose_box"][None], 48 / 64, 1.25)
    joints = crop_to_frame(quarter(golden[f"{frame}_pose_heatmap"][None]), region, 256, 192)[0]
    np.testing.assert_allclose(joints[:, :2], golden[f"{frame}_pose_kpts"][:, :2], atol=1e-3)
    np.testing.assert_allclose(joints[:, 2], golden[f"{frame}_pose_kpts"][:, 2], atol=1e-6)
