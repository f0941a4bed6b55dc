"""Joints at exactly (0, 0), which are missing whatever their score.

From October 2023 to June 2025, Ultralytics set the coordinates of unsure joints to zero, and kept their confidence.
"""

from dataclasses import replace

import numpy as np

from features.datasets.people import People


def find_scored_origins(people: People) -> np.ndarray:
    """Return bool (n, 17): which joints are at (0, 0), but have a score."""
    x, y, score = np.moveaxis(people.keypoints, -1, 0)
    return np.asarray((x == 0) & (y == 0) & (score != 0))


def clear_scored_origins(people: People) -> People:
    """Set the joints at (0, 0) to three zeros, like any other missing joint."""
    keypoints = people.keypoints.copy()
    keypoints[find_scored_origins(people)] = 0
    return replace(people, keypoints=keypoints)
