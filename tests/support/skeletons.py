"""A rigid skeleton that walks, falls and recedes, as ground truth for pose models."""

import numpy as np

# x + iy in body heights, from the hips.
BODY = np.array([0, *np.outer([0.02, 0.04, 0.12, 0.15, 0.16, 0.08, 0.08, 0.09], [1, -1]).ravel()])
BODY = BODY + 1j * (np.repeat([0.02, 0, 0.01, 0.14, 0.31, 0.45, 0.5, 0.76, 1], [1, *[2] * 8]) - 0.5)


def skeletons(centres, heights=80.0, degrees=0.0):
    """Return keypoints (n, 17, 3) at the complex `centres`, all detected."""
    scale = np.broadcast_to(heights * np.exp(1j * np.radians(degrees)), np.shape(centres))
    points = np.asarray(centres)[:, None] + scale[:, None] * BODY
    return np.stack([points.real, points.imag, np.ones(points.shape)], axis=-1)
