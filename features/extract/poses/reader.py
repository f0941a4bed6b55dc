"""Reading a video's poses part by part. An hour of ten people takes a gigabyte as one table."""

from collections.abc import Iterator

import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.extract.poses.table import POSES, as_people, read_ids
from features.store.arrays.table import OFFSETS
from features.store.artifact import Artifact

BATCH_ROWS = 16_384


class PoseReader:
    """Reads parts of what `read_people` returns for the same arguments. The artifacts must stay open.

    ids  int64 (n,): the track ID of every pose
    """

    def __init__(self, poses: Artifact, tracks: Artifact | None = None) -> None:
        self.ids = read_ids(poses, tracks)
        self._values = poses[POSES]
        self._offsets = np.asarray(poses[OFFSETS][:])

    def frames_of(self, rows: np.ndarray) -> np.ndarray:
        """Return the frame of each of these rows."""
        return np.searchsorted(self._offsets, rows, side="right") - 1

    def between(self, start: int, stop: int) -> People:
        """Read the people in the frames `start` to `stop` - 1, which may reach beyond the video."""
        first, last = self._offsets[np.minimum((start, stop), len(self._offsets) - 1)].tolist()
        return as_people(self.frames_of(np.arange(first, last)), self.ids[first:last], self._values[first:last])

    def batches(self) -> Iterator[People]:
        """Yield all people, in the order of the table."""
        for first in range(0, len(self.ids), BATCH_ROWS):
            yield self._read(np.arange(first, min(first + BATCH_ROWS, len(self.ids))))

    def by_track(self) -> Iterator[tuple[np.ndarray, People]]:
        """Yield the tracked people and their rows, a few whole tracks at a time, in the order of their IDs."""
        for batch in track_batches(self.ids, BATCH_ROWS):
            rows = np.sort(batch[self.ids[batch] != NO_TRACK_ID])
            if len(rows):
                yield rows, self._read(rows)

    def _read(self, rows: np.ndarray) -> People:
        return as_people(self.frames_of(rows), self.ids[rows], self._values[rows])


def track_batches(ids: np.ndarray, size: int) -> list[np.ndarray]:
    """Split the row indices, ordered by ID, into batches of about `size` that split no track."""
    order = np.argsort(ids, kind="stable")
    ends = np.append(np.flatnonzero(np.diff(ids[order])) + 1, len(ids))
    return np.split(order, np.unique(ends[np.searchsorted(ends, np.arange(size, len(ids), size))]))
