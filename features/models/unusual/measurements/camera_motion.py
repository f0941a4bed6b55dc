"""Camera motion compensation: removal of pan, rotation and zoom."""

import numpy as np

from features.extract.motion.camera import MIN_CAMERA_SPEED, estimate_camera_motion

MAX_UNEXPLAINED = 0.5  # a moving camera leaves at most this fraction of its own speed unexplained in the median cell


def remove_camera_motion(motion: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Estimate the camera's pan, rotation and zoom in each frame, and subtract them from the motion field.

    motion  float32 (n, 2, rows, columns): x and y velocities, as in the `motion` feature

    Returns the residual velocities, with the same shape, and the median speed of the camera motion, (n,).
    """
    camera, speeds = estimate_camera_motion(motion)
    return motion - camera, speeds


def camera_moves(motion: np.ndarray, camera_speeds: np.ndarray) -> np.ndarray:
    """Return whether the camera moves in each frame, bool (n,), given the speeds from `remove_camera_motion`.

    Leaves, water and sensor noise can also move most cells, but not in one coherent way.
    """
    moves = camera_speeds > MIN_CAMERA_SPEED
    if moves.any():
        residual = np.linalg.norm(remove_camera_motion(motion[moves])[0], axis=1)
        moves[moves.copy()] = np.median(residual, axis=(1, 2)) < MAX_UNEXPLAINED * camera_speeds[moves]
    return moves
