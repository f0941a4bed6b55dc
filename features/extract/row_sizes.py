"""What a feature with one row per box or pose declares, so that a plan can estimate its size from stored tables."""

from abc import ABC, abstractmethod
from typing import NamedTuple

from features.store.artifact import Artifact


class RowArray(NamedTuple):
    """An array with one row per box or pose.

    row_bytes   size of a row before compression
    ratio       typical size after compression, as a fraction of that
    """

    name: str
    row_bytes: int
    ratio: float


# x1, y1, x2, y2, score, label and origin as float32.
BOX_ROWS = RowArray("boxes", 7 * 4, 0.65)


class RowPerObject(ABC):
    """A feature recipe whose size follows the number of boxes or poses, which differs a hundredfold between scenes."""

    @property
    @abstractmethod
    def _row_arrays(self) -> list[RowArray]:
        """The arrays that have a row per object."""

    @property
    def _row_source(self) -> str | None:
        """The kind of the upstream table that gives the rows. None if the feature finds the objects itself."""
        return None

    @property
    def _has_frame_offsets(self) -> bool:
        """Whether an artifact also holds each frame's first row."""
        return True

    def _count_rows(self, source: Artifact) -> float:
        """Estimate the number of rows of a video, given its artifact of the kind `_row_source`."""
        return len(source[source.kind])
