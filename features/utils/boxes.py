"""Areas of boxes (n, 4 or more: x1, y1, x2, y2), whose width is x2 - x1."""

import numpy as np


def corner_areas(boxes: np.ndarray) -> np.ndarray:
    """Return the areas (n,)."""
    return np.asarray((boxes[:, 2:4] - boxes[:, :2]).prod(axis=1))


def intersection_areas(boxes: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Return the areas (n, m) of the pairwise intersections."""
    sides = np.minimum(boxes[:, None, 2:4], others[:, 2:4]) - np.maximum(boxes[:, None, :2], others[:, :2])
    return np.asarray(np.maximum(sides, 0).prod(axis=2))
