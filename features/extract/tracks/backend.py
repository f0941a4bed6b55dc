"""The interface of `tracks` backends, which assign a track ID to each box of a table."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar

import numpy as np

from features.extract.feature import BackendRecipe, Progress, VideoInput


@dataclass(frozen=True)
class Detections:
    """The boxes to track in one video, taken from its table of poses or boxes.

    boxes    float64 (n, 4): x1, y1, x2, y2 in frame pixels, NaN for a row without a box
    scores   float64 (n,): detection scores, NaN where missing
    offsets  int64 (frames + 1,): frame i has rows `offsets[i]` to `offsets[i + 1]`
    """

    boxes: np.ndarray
    scores: np.ndarray
    offsets: np.ndarray

    @property
    def frames(self) -> np.ndarray:
        """The frame index of each row, int64 (n,)."""
        return np.repeat(np.arange(len(self.offsets) - 1), np.diff(self.offsets))


@dataclass(frozen=True)
class TrackingResult:
    """A tracker's result for one video: int64 (n,) `ids`, -1 for untracked rows, and `notes` for the statistics."""

    ids: np.ndarray
    notes: Mapping[str, Any] = field(default_factory=dict)


class TrackBackendRecipe(BackendRecipe):
    """Base class of the recipes of `tracks` backends."""

    kind: ClassVar[str] = "tracks"

    @property
    def decodes(self) -> bool:
        """Whether frames are decoded. Most trackers use only boxes."""
        return False

    @property
    def _passes(self) -> int:
        """How many times the tracker runs through a video."""
        return 1


class TrackBackend(ABC):
    """Base class of trackers. Each backend has its own module, together with its recipe."""

    @abstractmethod
    def track(self, video: VideoInput, detections: Detections, progress: Progress) -> TrackingResult:
        """Assign track IDs to all rows of a video, independently of other videos. IDs are unique within a frame.

        Raises SourceError if the video cannot be tracked.
        """
