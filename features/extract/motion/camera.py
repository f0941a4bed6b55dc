"""Robust estimation of the camera's own pan, rotation and zoom from the velocities of grid cells."""

import numpy as np

MIN_CAMERA_SPEED = 0.01  # a camera whose median motion exceeds this, in shorter frame sides per second, is moving


def estimate_camera_motion(motion: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Fit a similarity transform to the velocities of each frame, float32 (n, 2, rows, columns).

    It is estimated with medians. Most of a frame is static background, so people walking through it cause no bias.

    Returns the velocities that the camera causes, with the same shape, and their median speed, (n,).
    """
    rows, columns = motion.shape[2:]
    step = max(1, min(rows, columns) // 3)
    (xx, yx), (xy, yy) = (
        _differences(motion, step, axis) for axis in (3, 2)
    )  # differences of (vx, vy) along x, along y
    zoom = _median_over_last_axis(np.concatenate([xx, yy], axis=1)) / step
    rotation = _median_over_last_axis(np.concatenate([yx, -xy], axis=1)) / step
    y, x = np.mgrid[:rows, :columns] - np.array([rows - 1, columns - 1])[:, None, None] / 2
    linear = np.stack(
        [_scale_plane(zoom, x) - _scale_plane(rotation, y), _scale_plane(rotation, x) + _scale_plane(zoom, y)], axis=1
    )
    shift = _median_over_last_axis((motion - linear).reshape(len(motion), 2, -1))
    camera = (linear + shift[..., None, None]).astype(np.float32)
    return camera, _median_over_last_axis(np.hypot(camera[:, 0], camera[:, 1]).reshape(len(camera), -1))


def _differences(motion: np.ndarray, step: int, axis: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the differences in x and in y velocity between cells `step` apart along `axis`, (n, pairs) each."""
    count = motion.shape[axis] - step
    change = np.take(motion, range(step, step + count), axis) - np.take(motion, range(count), axis)
    return change[:, 0].reshape(len(change), -1), change[:, 1].reshape(len(change), -1)


def _scale_plane(factor: np.ndarray, plane: np.ndarray) -> np.ndarray:
    """Multiply a 2-D array by each factor, giving (factors, height, width)."""
    return np.asarray(factor[:, None, None] * plane)


def _median_over_last_axis(values: np.ndarray) -> np.ndarray:
    return np.asarray(np.median(values, axis=-1))
