"""Decoding of heatmap and SimCC outputs to keypoints in input pixels, following open-mmlab/mmpose 1.3.2."""

from typing import Literal

import cv2
import numpy as np

# The coordinate of a keypoint for which the network outputs no positive value.
MISSING_COORDINATE = -1.0
QUARTER_SHIFT = 0.25
LOG_EPSILON = 1e-10


def decode_simcc(x: np.ndarray, y: np.ndarray, split: float, score: Literal["min", "mean"]) -> np.ndarray:
    """Decode SimCC outputs (n, joints, bins), with `split` bins per pixel, to float32 (n, joints, 3): x, y, score.

    The score is the smaller of the two maxima, as in mmpose, or their mean, as in rtmlib 0.0.16. See Li et al., ECCV
    2022, and open-mmlab/mmpose 1.3.2, codecs/utils/post_processing.py.
    """
    positions = np.stack([x.argmax(axis=2), y.argmax(axis=2)], axis=2).astype(np.float32)
    maxima = np.stack([x.max(axis=2), y.max(axis=2)], axis=2)
    scores = maxima.min(axis=2) if score == "min" else maxima.mean(axis=2)
    positions[scores <= 0] = MISSING_COORDINATE
    return np.concatenate([positions / split, scores[..., None]], axis=2, dtype=np.float32)


def decode_msra(maps: np.ndarray, stride: tuple[float, float]) -> np.ndarray:
    """Decode heatmaps (n, joints, h, w) to float32 (n, joints, 3) by argmax and a quarter-cell shift.

    The peak moves towards its higher neighbour, as in `MSRAHeatmap` of mmpose 1.3.2 (Xiao et al., ECCV 2018). `stride`
    is the cell size in input pixels, (width, height). The score is the peak value.
    """
    cells, scores = heatmap_peaks(maps)
    around = _Neighbourhood(maps, cells)
    # As in the reference code, each axis has its own border rule.
    dx = np.where((around.x > 1) & (around.x < around.width - 1) & (around.y > 0), around(1, 0) - around(-1, 0), 0)
    dy = np.where((around.y > 1) & (around.y < around.height - 1) & (around.x > 0), around(0, 1) - around(0, -1), 0)
    return _to_keypoints(cells + QUARTER_SHIFT * np.sign(np.stack([dx, dy], axis=2)), scores, stride)


def decode_dark(maps: np.ndarray, stride: tuple[float, float], blur: int) -> np.ndarray:
    """Decode heatmaps (n, joints, h, w) to float32 (n, joints, 3) with DARK (Zhang et al., CVPR 2020).

    Takes one Newton step from the peak on the log of the heatmap, after smoothing with a kernel of `blur` cells (11 for
    heatmaps trained with sigma 2, 17 for sigma 3). The score is the unsmoothed peak value. Follows mmpose 1.3.2,
    codecs/utils/refinement.py and gaussian_heatmap.py.
    """
    cells, scores = heatmap_peaks(maps)
    around = _Neighbourhood(np.log(np.maximum(blur_heatmaps(maps, blur), LOG_EPSILON)), cells)
    gradient = np.stack([around(1, 0) - around(-1, 0), around(0, 1) - around(0, -1)], axis=2) / 2
    twice_peak = 2 * around(0, 0)
    xx = (around(2, 0) - twice_peak + around(-2, 0)) / 4
    yy = (around(0, 2) - twice_peak + around(0, -2)) / 4
    xy = (around(1, 1) - around(-1, 1) - around(1, -1) + around(-1, -1)) / 4
    determinant = xx * yy - xy**2
    inner = (around.x > 1) & (around.x < around.width - 2) & (around.y > 1) & (around.y < around.height - 2)
    usable = inner & (determinant != 0)
    solved = np.stack(
        [yy * gradient[..., 0] - xy * gradient[..., 1], xx * gradient[..., 1] - xy * gradient[..., 0]], axis=2
    )
    step = np.divide(-solved, determinant[..., None], out=np.zeros_like(solved), where=usable[..., None])
    return _to_keypoints(cells + step, scores, stride)


def heatmap_peaks(maps: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return each heatmap's argmax as float32 (n, joints, 2) column and row, and its value (n, joints).

    The position is (-1, -1) if no value is positive.
    """
    flat = maps.reshape(*maps.shape[:2], -1)
    rows, columns = np.divmod(flat.argmax(axis=2), maps.shape[3])
    scores = flat.max(axis=2)
    cells = np.stack([columns, rows], axis=2).astype(np.float32)
    cells[scores <= 0] = MISSING_COORDINATE
    return cells, scores


def blur_heatmaps(maps: np.ndarray, kernel: int) -> np.ndarray:
    """Gaussian-blur heatmaps with zero padding, then rescale each to its original maximum."""
    blurred = np.stack(
        [
            [cv2.GaussianBlur(heatmap, (kernel, kernel), 0, borderType=cv2.BORDER_CONSTANT) for heatmap in person]
            for person in maps.astype(np.float32)
        ]
    )
    maxima = np.maximum(blurred.max(axis=(2, 3), keepdims=True), np.finfo(np.float32).tiny)
    return np.asarray(blurred * (maps.max(axis=(2, 3), keepdims=True) / maxima))


class _Neighbourhood:
    """Samples heatmaps (n, joints, h, w) at an offset from cells (n, joints, 2), repeating the border."""

    def __init__(self, maps: np.ndarray, cells: np.ndarray) -> None:
        self.height, self.width = maps.shape[2:]
        self.x, self.y = np.moveaxis(cells.astype(int), 2, 0)
        self._maps = maps
        self._map, self._joint = np.indices(self.x.shape)

    def __call__(self, right: int, below: int) -> np.ndarray:
        rows = (self.y + below).clip(0, self.height - 1)
        columns = (self.x + right).clip(0, self.width - 1)
        values: np.ndarray = self._maps[self._map, self._joint, rows, columns]
        return values


def _to_keypoints(cells: np.ndarray, scores: np.ndarray, stride: tuple[float, float]) -> np.ndarray:
    """Convert peak positions in output cells, and their scores, to (x, y, score) in input pixels."""
    return np.concatenate([cells * np.array(stride, np.float32), scores[..., None]], axis=2, dtype=np.float32)
