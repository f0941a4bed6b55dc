"""The interface of `clips` backends: a video in, clip embeddings out."""

from abc import abstractmethod
from collections.abc import Iterator
from typing import Any, ClassVar

import numpy as np

from features.errors import SourceError
from features.extract.clips.table import ClipRows, ClipsWriter
from features.extract.feature import BackendRecipe, Extractor, Progress, VideoInput
from features.store.artifact import ArtifactWriter


class ValueStatistics:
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
    def _count(self) -> int:
        return self._clips * len(self._crops) * self._channels

    @property
    def mean(self) -> float:
        """The mean of all values."""
        return self._sum / self._count

    @property
    def zeros(self) -> float:
        """The fraction of values that are exactly 0. A ReLU produces exact zeros; resampling does not."""
        return self._zeros / self._count

    @property
    def norms(self) -> tuple[float, float, float]:
        """The minimum, mean and maximum L2 norm of the embeddings."""
        return self._min_norm, self._norms / (self._clips * len(self._crops)), self._max_norm

    def notes(self) -> dict[str, Any]:
        """Return the statistics to store with the artifact. `crop_means` is the mean value of each crop."""
        std = float(np.sqrt(max(self._squares / self._count - self.mean**2, 0.0)))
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


def statistics(features: np.ndarray) -> ValueStatistics:
    """Compute the statistics of features (clips, crops, channels)."""
    stats = ValueStatistics()
    stats.add(features)
    return stats


USUAL_STRIDE = 16


class ClipBackendRecipe(BackendRecipe):
    """Base class of the recipes of `clips` backends; the `source` of a `ClipsRecipe`."""

    kind: ClassVar[str] = "clips"

    @property
    def crops(self) -> int | None:
        """The number of crops per clip, or None if it depends on the video's files."""
        return None

    @property
    def channels(self) -> int | None:
        """The embedding dimension, or None if it depends on the video's files."""
        return None

    def usual_clips(self, frames: int) -> int:
        """Estimate the number of clips in a video with this many frames."""
        return frames // USUAL_STRIDE + 1


class ClipBackend(Extractor):
    """Base class of clip feature extractors. Each backend has its own module, together with its recipe."""

    @abstractmethod
    def clips(self, video: VideoInput, progress: Progress) -> Iterator[ClipRows]:
        """Yield a video's clips in order, in bounded memory, periodically calling `progress(frames done)`.

        Raises SourceError if the video is unusable or has no clips.
        """

    def remarks(self) -> dict[str, object]:
        """Return extra entries for the artifact's statistics, e.g. `{"untrained": True}`."""
        return {}

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write all clips of the video (see `ClipsWriter`) and their value statistics.

        Raises SourceError if there are no clips or a value is not finite.
        """
        writer: ClipsWriter | None = None
        stats = ValueStatistics()
        for rows in self.clips(video, progress):
            if not np.isfinite(rows.features).all():
                raise SourceError(
                    f"{video.path}: features from frame {rows.start[0]} on contain values that are not finite; check "
                    "the weights, or the file if the features are imported"
                )
            writer = writer or ClipsWriter(out, *rows.features.shape[1:])
            writer.add(rows)
            stats.add(rows.features)
        if writer is None:
            raise SourceError(f"{video.path} has no clips; exclude it, or choose another tail rule")
        out.note(**stats.notes(), **self.remarks())
