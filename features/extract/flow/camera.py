"""The camera's share of a flow field, as a homography. Subtracting it gives the "warped flow" of action recognition.

A similarity, as in `motion.camera`, does not describe a flight over ground that is seen at an angle.

Fields are float32 (2, rows, columns), in pixels of frames of `shape` (height, width), which may be another size.
"""

import cv2
import numpy as np

GRID_POINTS = 16  # along the shorter side
MIN_POINTS = 8  # any four fit a homography exactly, so the median error of fewer than twice that is 0
MIN_SHIFT = 2e-4  # in shorter sides: if the median vector is shorter, the camera is still
MAX_ZOOM = 2.0  # a fit whose perspective scales a corner by more than this comes from a scene cut or from noise
MAX_UNEXPLAINED = 0.5  # a moving camera leaves at most this fraction of the median vector after the fit


def stabilise(flow: np.ndarray, shape: tuple[int, int]) -> np.ndarray:
    """Subtract the camera's motion from a field. Return the field itself if the camera is still, or the fit fails."""
    homography = _fit_homography(*_sample_grid(flow, shape), shape)
    if homography is None:
        return flow
    x, y = _pixel_centres(flow, shape)
    return np.asarray(flow - _displacements(homography, x, y[:, None]))


def camera_shift(flow: np.ndarray, shape: tuple[int, int]) -> float:
    """Return how far the camera moves the median point, in pixels. Incoherent motion, as of leaves, gives 0."""
    points, vectors = _sample_grid(flow, shape)
    homography = _fit_homography(points, vectors, shape)
    if homography is None:
        return 0.0
    camera = _displacements(homography, *points.T).T
    shift = _median_length(camera)
    return shift if _median_length(vectors - camera) < MAX_UNEXPLAINED * shift else 0.0


def _pixel_centres(flow: np.ndarray, shape: tuple[int, int]) -> tuple[np.ndarray, np.ndarray]:
    """Return the x of a field's columns and the y of its rows, in frame pixels from the frame's centre."""
    y, x = (
        (np.arange(count, dtype=np.float32) - (count - 1) / 2) * (side / count)
        for count, side in zip(flow.shape[1:], shape, strict=True)
    )
    return x, y


def _sample_grid(flow: np.ndarray, shape: tuple[int, int]) -> tuple[np.ndarray, np.ndarray]:
    """Return the grid points that have a vector, and their vectors, (n, 2) each."""
    step = max(1, min(flow.shape[1:]) // GRID_POINTS)
    inner = slice(step, -step, step)  # what leaves the frame at its border has no match
    x, y = _pixel_centres(flow, shape)
    points = np.dstack(np.meshgrid(x[inner], y[inner]))
    vectors = flow[:, inner, inner].transpose(1, 2, 0)
    known = np.isfinite(vectors).all(axis=2)
    return points[known], vectors[known]


def _fit_homography(points: np.ndarray, vectors: np.ndarray, shape: tuple[int, int]) -> np.ndarray | None:
    """Fit the motion of most points, by least median of squares. OpenCV seeds each fit alike."""
    if len(points) < MIN_POINTS or _median_length(vectors) < MIN_SHIFT * min(shape):
        return None
    homography: np.ndarray | None = cv2.findHomography(points, points + vectors, cv2.LMEDS)[0]
    if homography is None:
        return None
    smallest_divisor = homography[2, 2] - np.abs(homography[2, :2]) @ np.array(shape[::-1]) / 2
    return homography if smallest_divisor > 1 / MAX_ZOOM else None


def _displacements(homography: np.ndarray, x: np.ndarray, y: np.ndarray) -> np.ndarray:
    """Return how far a homography moves the points (x, y), float32 (2, ...)."""
    new_x, new_y, divisor = (a * x + (b * y + c) for a, b, c in homography.tolist())
    return np.stack([new_x / divisor - x, new_y / divisor - y])


def _median_length(vectors: np.ndarray) -> float:
    return float(np.median(np.hypot(*vectors.T)))
