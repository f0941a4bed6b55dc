"""The interface of `clips` backends: a video in, clip embeddings out."""

from abc import abstractmethod
from collections.abc import Iterator
from typing import ClassVar

import numpy as np

from features.datasets.base import Video
from features.errors import SourceError
from features.extract.clips.preprocessing.view import View
from features.extract.clips.table import ClipRows, ClipsWriter
from features.extract.clips.value_statistics import ClipStatistics
from features.extract.costs import CLIP_SECONDS
from features.extract.feature import BackendRecipe, Extractor, Progress, VideoInput
from features.store.artifact import ArtifactWriter

TYPICAL_STRIDE = 16


def are_plain_clips(length: int | None, stride: int | None, tail: str) -> bool:
    """Return whether clips of 16 frames follow each other. The extra one of `repeat-extra` may repeat a frame."""
    return length == stride == TYPICAL_STRIDE and tail != "repeat-extra"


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

    @property
    def _input_fps(self) -> float | None:
        """The frame rate to which the backend's `View` resamples the video, if it has one. Keys depend on it."""
        view = getattr(self, "view", None)
        return view.fps if isinstance(view, View) else None

    @property
    def _clip_view(self) -> View | None:
        """The view that the backend passes to `split_into_clips`; None if it may choose its clips otherwise."""
        return None

    def _has_plain_clips(self, is_sampled: bool) -> bool:
        """Return whether row k is known to cover the frames 16 k to 16 k + 15, and to share none with another row."""
        view = self._clip_view
        return view is not None and not view.fps and are_plain_clips(view.length, view.stride, view.tail)

    def usual_clips(self, frames: int) -> int:
        """Estimate the number of clips in a video with this many frames."""
        return frames // TYPICAL_STRIDE + 1

    def estimated_shape(self, video: Video) -> tuple[int, int]:
        """Estimate the (crops, channels) of a video's features before they are computed, for the cost of a model."""
        return self.crops or 1, self.channels or 1024

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame as one crop of 16 frames through I3D."""
        return CLIP_SECONDS / 16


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
        stats = ClipStatistics()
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
