"""Two streams on the same objects: how they look, and how they move."""

import numpy as np
from sklearn.neighbors import NearestNeighbors

from features.plugin import Features


class Stream:
    """Scores each cube by its mean distance to the `k` nearest normal cubes, in its `pixels` or its `flow`."""

    reads = ("cubes",)

    def __init__(self, cue: str, k: int = 5) -> None:
        self.array, self.k = {"pixels": "cubes", "flow": "flow_cubes"}[cue], k

    def describe(self, video: Features) -> np.ndarray:
        """Return one row per cube."""
        cubes = video.open("cubes")[self.array][:]
        return cubes.reshape(-1, np.prod(cubes.shape[1:])).astype(np.float32)

    def fit(self, videos: list[Features]) -> dict[str, np.ndarray]:
        """Keep the normal cubes."""
        return {"normal": np.concatenate([self.describe(video) for video in videos])}

    def score(self, state: dict[str, np.ndarray], video: Features) -> dict[str, np.ndarray]:
        """Return one score per cube."""
        if not len(cubes := self.describe(video)):  # nothing moves in this video
            return {"cubes": np.empty(0)}
        distances, _ = NearestNeighbors(n_neighbors=self.k).fit(state["normal"]).kneighbors(cubes)
        return {"cubes": distances.mean(axis=1)}
