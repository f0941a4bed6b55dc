"""Downscaling by an integer factor with the same result as OpenCV's INTER_AREA, in half to three quarters of the time.

OpenCV vectorises only the factor 2, but 1080p and 4K become 640 pixels wide by the factors 3 and 6.
"""

import cv2
import numpy as np

# Powers of two are left to OpenCV, which may round them differently on some platforms.
FACTORS = (3, 5, 6)
STRIP_ROWS = 48  # of the result; the intermediate sums of a strip stay in the CPU cache


def box_factor(frame: np.ndarray, height: int, width: int) -> int | None:
    """Return the factor by which `box_downscale` gives a frame this size, or None if OpenCV should resize it."""
    factor = len(frame) // height
    is_supported = factor in FACTORS and frame.shape == (factor * height, factor * width, 3) and frame.dtype == np.uint8
    return factor if is_supported and cv2.getNumThreads() == 1 else None  # OpenCV is faster on several threads


def box_downscale(frame: np.ndarray, factor: int) -> np.ndarray:
    """Average each square of `factor` x `factor` pixels of a frame, uint8 (height, width, 3)."""
    rows = STRIP_ROWS * factor
    return np.concatenate([_downscale_strip(frame[top : top + rows], factor) for top in range(0, len(frame), rows)])


def _downscale_strip(strip: np.ndarray, factor: int) -> np.ndarray:
    columns = strip[::factor].astype(np.uint16, order="C")
    for row in range(1, factor):
        columns += strip[row::factor]

    # Summing at every pixel and then picking is faster than strided sums, which NumPy does not vectorise.
    flat = columns.reshape(-1)
    sums = flat[:-3] + flat[3:]
    for shift in range(6, 3 * factor, 3):
        sums[: 3 - shift] += flat[shift:]

    # One 64-bit copy picks a pixel's three sums. The fourth value that comes with them is dropped as alpha.
    height, width = len(columns), columns.shape[1] // factor
    picked = np.ndarray(height * width, np.uint64, sums, strides=(3 * factor * sums.itemsize,)).copy()
    means = cv2.convertScaleAbs(picked.view(np.uint16).reshape(height, width, 4), alpha=1 / factor**2)
    return np.asarray(cv2.cvtColor(means, cv2.COLOR_RGBA2RGB))
