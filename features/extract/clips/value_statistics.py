"""Summary statistics of the values of clip features."""

from typing import Any

import numpy as np


class ClipStatistics:
    """Running statistics of a video's embeddings, one per crop of each clip.

    They help to identify the input scaling, network and normalisation behind a set of features.

    smallest, largest  minimum and maximum over all values
    """

    def __init__(self) -> None:
        self.smallest, self.largest = np.inf, -np.inf
        self._min_norm, self._max_norm = np.inf, -np.inf
        self._clips = self._channels = self._zeros = 0
        self._sum = self._squares = self._norms = 0.0
        self._crops = np.zeros(1)

    def add(self, features: np.ndarray) -> None:
        """Add a block of features (clips, crops, channels) with at least one clip."""
        values = np.asarray(features, np.float64)
        norms = np.linalg.norm(values, axis=2)
        crops = values.sum(axis=(0, 2))
        self._clips += len(values)
        self._channels = values.shape[2]
        self._zeros += int((values == 0).sum())
        self._sum += float(crops.sum())
        self._squares += float(np.square(values).sum())
        self._crops = self._crops + crops
        self.smallest = min(self.smallest, float(values.min()))
        self.largest = max(self.largest, float(values.max()))
        self._norms += float(norms.sum())
        self._min_norm = min(self._min_norm, float(norms.min()))
        self._max_norm = max(self._max_norm, float(norms.max()))

    @property
    def _value_count(self) -> int:
        return self._clips * len(self._crops) * self._channels

    @property
    def mean(self) -> float:
        """The mean of all values."""
        return self._sum / self._value_count

    @property
    def zeros(self) -> float:
        """The fraction of values that are exactly 0. A ReLU produces exact zeros; resampling does not."""
        return self._zeros / self._value_count

    @property
    def norms(self) -> tuple[float, float, float]:
        """The minimum, mean and maximum L2 norm of the embeddings."""
        return self._min_norm, self._norms / (self._clips * len(self._crops)), self._max_norm

    def notes(self) -> dict[str, Any]:
        """Return the statistics to store with the artifact. `crop_means` is the mean value of each crop."""
        std = float(np.sqrt(max(self._squares / self._value_count - self.mean**2, 0.0)))
        return {
            "clips": self._clips,
            "values": {
                "mean": self.mean,
                "std": std,
                "min": self.smallest,
                "max": self.largest,
                "zeros": self.zeros,
            },
            "norms": dict(zip(("min", "mean", "max"), self.norms, strict=True)),
            "crop_means": (self._crops / (self._clips * self._channels)).tolist(),
        }


def compute_statistics(features: np.ndarray) -> ClipStatistics:
    """Compute the statistics of features (clips, crops, channels)."""
    stats = ClipStatistics()
    stats.add(features)
    return stats
