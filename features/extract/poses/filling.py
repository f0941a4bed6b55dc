"""Filling of a track's missing joints, so that they move, turn and shrink with the body.

Points are complex numbers, x + iy, which makes a rotation a product.
"""

import numpy as np

# Each COCO joint's position on the axis from the face (0) to the ankles (1).
AXIS_POSITIONS = np.repeat([0, 0.13, 0.3, 0.42, 0.5, 0.75, 1], [5, 2, 2, 2, 2, 2, 2])
AXIS_SIGMA = 2  # poses over which the axis is smoothed; more would lag behind a fall
# The variance of the detected joints' positions that determines an axis: a torso has it, a head and shoulders do not.
MIN_SPREAD = 0.01
# The axis of someone who bends towards the camera is very short, and would inflate the offsets measured then.
MAX_GROWTH = 2


def fill_along_body(frames: np.ndarray, keypoints: np.ndarray) -> np.ndarray:
    """Return the positions (n, 17, 2) of one person's keypoints (n, 17, 3). Each pose needs a detected joint.

    A straight body is fitted to each pose. A missing joint's offset from it is interpolated in time, relative to the
    body's direction and length. A joint that is never detected is on the axis.
    """
    detected = keypoints[..., 2] > 0
    if detected.all():
        return keypoints[..., :2]
    points = np.where(detected, keypoints[..., 0] + 1j * keypoints[..., 1], 0)
    body, axes = _fit_body(frames, points, detected)
    directions = np.exp(1j * np.angle(axes))
    lengths = np.maximum(np.abs(axes), 1e-6)
    for joint in np.flatnonzero(detected.any(axis=0)):
        seen = detected[:, joint]
        offsets = (points[seen, joint] - body[seen, joint]) / directions[seen]
        growth = np.minimum(lengths / np.interp(frames, frames[seen], lengths[seen]), MAX_GROWTH)
        body[:, joint] += np.interp(frames, frames[seen], offsets) * directions * growth
    filled = np.where(detected, points, body)
    return np.stack([filled.real, filled.imag], axis=-1)


def _fit_body(frames: np.ndarray, points: np.ndarray, detected: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Fit `AXIS_POSITIONS` to the detected joints by least squares. Returns the joints (n, 17) and the axes (n,)."""
    from scipy.ndimage import gaussian_filter1d  # slow to import, and not needed for planning

    weights = detected / detected.sum(axis=1, keepdims=True)
    positions = AXIS_POSITIONS - (weights * AXIS_POSITIONS).sum(axis=1, keepdims=True)
    covariance, spread = ((weights * positions * each).sum(axis=1) for each in (points, positions))
    known = spread >= min(MIN_SPREAD, spread.max() / 2)
    covariance, spread = (gaussian_filter1d(each[known], AXIS_SIGMA) for each in (covariance, spread))
    axes = np.interp(frames, frames[known], np.where(spread > 1e-6, covariance / np.maximum(spread, 1e-6), 0))
    return (weights * points).sum(axis=1, keepdims=True) + positions * axes[:, None], axes
