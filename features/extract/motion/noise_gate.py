"""The noise gate of the `motion` feature: a cell moves only if it changes by more than its own noise.

Optical flow returns a vector everywhere, even for sensor noise on a blank wall. Warping by the flow removes the change
that motion caused, so what remains is the cell's noise. Both come from one pair of frames: the gate has no state, and
needs no setting for day or night.
"""

from collections.abc import Callable

import cv2
import numpy as np

from features.extract.cells.grid import Grid, pool_to_cells
from features.extract.motion.camera import MIN_CAMERA_SPEED, estimate_camera_motion

# Changes are mean squared differences of a cell, in squared grey levels.
MIN_CHANGE = 4.0  # smaller changes are compression artefacts, however well the flow explains them
# Interpolation smooths noise and flow fits some of it, which together explain up to about half of pure noise.
MIN_CHANGE_TO_NOISE = 3.0
MIN_CAMERA_CELLS = 0.1  # fraction of the cells that must confirm a motion of the camera


def gated_velocities(
    previous: np.ndarray,
    current: np.ndarray,
    compute_flow: Callable[[], np.ndarray],
    grid: Grid,
    elapsed: float,
    side: np.ndarray | float | None = None,
) -> np.ndarray:
    """Return each cell's velocity, float32 (2, rows, columns), in shorter frame sides per second.

    Cells without evidence of motion get the velocity of the background, which is 0 unless the camera moves.

    previous, current  greyscale frames, uint8 (height, width), `elapsed` seconds apart
    compute_flow       returns their flow in pixels, float32 (height, width, 2); not called if no cell has changed
    side               the shorter side in these pixels; (2, 1, 1) for x and y if the frames were stretched
    """
    previous, current = previous.astype(np.float32), current.astype(np.float32)
    change = pool_to_cells((current - previous) ** 2, grid)
    if change.max() <= MIN_CHANGE:
        return np.zeros((2, *grid), np.float32)
    flow = compute_flow()
    scale = np.asarray((min(previous.shape) if side is None else side) * elapsed, np.float32)
    residual = _residual_change(previous, current, flow, grid)
    # A cell has few pixels, so its residual can be low by chance. The frame's typical residual makes up for that.
    moving = _exceeds(change, residual + np.median(residual))
    velocities = pool_to_cells(flow, grid).transpose(2, 0, 1) / scale
    background = np.zeros_like(velocities)
    if moving.mean() >= MIN_CAMERA_CELLS:
        (camera,), (speed,) = estimate_camera_motion(velocities[None])
        if speed > MIN_CAMERA_SPEED and _confirms_camera(previous, current, camera * scale, change):
            background = camera
    return np.asarray(np.where(moving, velocities, background))


def _exceeds(change: np.ndarray, noise: np.ndarray) -> np.ndarray:
    """Return whether each cell's change is clearly above its noise."""
    return np.asarray(change > np.maximum(MIN_CHANGE_TO_NOISE * noise, MIN_CHANGE))


def _residual_change(previous: np.ndarray, current: np.ndarray, flow: np.ndarray, grid: Grid) -> np.ndarray:
    """Return the change of each cell that is left after warping by `flow` (height, width, 2)."""
    height, width = previous.shape
    x, y = (
        flow[..., 0] + np.arange(width, dtype=np.float32),
        flow[..., 1] + np.arange(height, dtype=np.float32)[:, None],
    )
    warped = cv2.remap(current, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
    return pool_to_cells((warped - previous) ** 2, grid)


def _confirms_camera(previous: np.ndarray, current: np.ndarray, shifts: np.ndarray, change: np.ndarray) -> bool:
    """Return whether more cells fit a camera motion of `shifts` (2, rows, columns) pixels than fit a fixed camera.

    Flow spreads from a large object into blank surroundings, so its median alone is no proof.
    """
    flow = cv2.resize(np.dstack(list(shifts)), previous.shape[::-1], interpolation=cv2.INTER_LINEAR)
    residual = _residual_change(previous, current, flow, (change.shape[0], change.shape[1]))
    return bool(_exceeds(change, residual).mean() > max(_exceeds(residual, change).mean(), MIN_CAMERA_CELLS))
