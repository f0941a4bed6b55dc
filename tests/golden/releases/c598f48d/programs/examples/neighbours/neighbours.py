"""An object-level model: an object is anomalous if no normal object had a similar motion, size and position."""

import numpy as np
from scipy.spatial import KDTree

from features.plugin import Features

BANDS = 4  # from head to feet: a walker's legs move unlike the body, and a cyclist's hardly do


def describe(video: Features) -> np.ndarray:
    """Return one row per cube: the speed in each horizontal band, the box's log width and height, and its bottom."""
    cubes = video.open("cubes")
    flow = cubes["flow_cubes"][:]  # (cubes, frames, 2, side, side), in pixels per frame
    speed = np.hypot(flow[:, :, 0], flow[:, :, 1]).mean(axis=(1, 3))
    bands = [band.mean(axis=1) for band in np.array_split(speed, BANDS, axis=1)]
    x1, y1, x2, y2 = cubes.table("boxes").values[:, :4].T
    return np.column_stack([*bands, np.log1p(x2 - x1), np.log1p(y2 - y1), y2 / video.height])


class Neighbours:
    """Scores each cube by its mean distance to the `k` nearest cubes of the normal videos."""

    reads = ("cubes",)

    def __init__(self, k: int = 5) -> None:
        self.k = k

    def fit(self, videos: list[Features]) -> dict[str, np.ndarray]:
        """Keep the normal objects, and the spread of each of their values."""
        normal = np.concatenate([describe(video) for video in videos])
        return {"normal": normal, "spread": normal.std(axis=0) + 1e-6}

    def score(self, state: dict[str, np.ndarray], video: Features) -> dict[str, np.ndarray]:
        """Return one score per row of the table of `cubes`."""
        tree = KDTree(state["normal"] / state["spread"])
        distances, _ = tree.query(describe(video) / state["spread"], k=range(1, self.k + 1))
        return {"cubes": np.mean(distances, axis=1)}
