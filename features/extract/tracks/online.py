"""Trackers of the library `trackers`, which go through a video once, frame by frame.

The library gives a track its id when it is confirmed, a few frames after its first box, and some of its trackers hide
the id again after a gap. Here we note the boxes of each track. So every row of a confirmed track has the id, from the
first to the last. Rows of tracks that were never confirmed have none.
"""

from abc import abstractmethod
from collections.abc import Iterator
from importlib.util import find_spec
from itertools import repeat
from typing import Any, Self

import numpy as np
from pydantic import Field

from features.datasets.people import NOBODY
from features.errors import PackageMissing
from features.extract.feature import Machine, Progress, VideoInput, block_rows
from features.extract.tracks.backend import Detections, TrackBackend, TrackBackendRecipe, Tracked

# The score of a row without one. The library, too, takes detections without a score as sure.
SURE = 1.0
# In pixels, larger than any picture. Below it, squares and areas are finite.
FARTHEST = 1e7


class OnlineRecipe(TrackBackendRecipe, TrackBackend):
    """The recipe of a tracker of the library. It makes a new one for each video: videos do not influence each other.

    lost_track_buffer  how long an unseen track waits, in frames of a video with 30 frames per second: 30 is one second
    """

    lost_track_buffer: int = Field(30, ge=0)

    @abstractmethod
    def tracker(self, fps: float) -> Any:
        """The library's tracker for a video with this frame rate. Its state estimator must be a `watched` one."""

    def notes(self, tracker: Any) -> dict[str, Any]:
        """Facts about a video for the statistics, after it was tracked."""
        return {}

    def load(self, machine: Machine) -> Self:
        """The recipe itself. Raises PackageMissing if the library is not installed."""
        if find_spec("trackers") is None:
            raise PackageMissing(f"tracks backend {self.backend!r} needs trackers: pip install trackers")
        return self

    def track(self, video: VideoInput, detections: Detections, progress: Progress) -> Tracked:
        """Ids from 0 in the order of first appearance. If tracks begin in the same frame, the leftmost box is first.

        Rows have no track if their box is NaN, extremely far away, or without area. The order of rows within a frame
        does not matter. All tracks end at a recording gap.
        """
        ids = np.full(len(detections.boxes), NOBODY, np.int64)
        if video.frames == 0:
            return Tracked(ids)
        tracker, restarts, first_id = self.tracker(frame_rate(video)), frames_after_gaps(video), 0
        notes: dict[str, Any] = {}
        order = left_to_right(detections)
        usable = has_area(detections.boxes)
        pictures = bgr_frames(video) if self.decodes else repeat(None, video.frames)
        for frame, picture in enumerate(pictures):
            here = order[detections.offsets[frame] : detections.offsets[frame + 1]]
            if frame in restarts:
                notes = _add_notes(notes, self.notes(tracker))
                tracker, first_id = self.tracker(frame_rate(video)), int(ids.max(initial=NOBODY)) + 1
            step(tracker, detections, here[usable[here]], picture, ids, first_id)
            progress(frame + 1)
        notes = {"rows_without_box": int((~usable).sum()), **_add_notes(notes, self.notes(tracker))}
        return Tracked(numbered(ids, order), notes)


def frames_after_gaps(video: VideoInput) -> set[int]:
    """The first sampled frame after each recording gap."""
    return {int(np.searchsorted(video.numbers, gap, side="right")) for gap in video.index.gaps}


def _add_notes(earlier: dict[str, Any], notes: dict[str, Any]) -> dict[str, Any]:
    """A tracker's notes, with the counts of the trackers before it added."""
    return {name: value + earlier.get(name, 0) if type(value) is int else value for name, value in notes.items()}


def bgr_frames(video: VideoInput) -> Iterator[np.ndarray]:
    """uint8 (height, width, 3): each frame, with OpenCV's order of channels."""
    for block in video.blocks(block_rows(video.height, video.width, 1)):
        yield from np.ascontiguousarray(block[..., ::-1])


def frame_rate(video: VideoInput) -> float:
    """Frames per second after sampling: the source's rate, times the share of its frames that is kept."""
    return video.index.fps * video.frames / video.index.frames


def has_area(boxes: np.ndarray) -> np.ndarray:
    """bool (n,): True for boxes within `FARTHEST` pixels and with an area above 0; False for NaN."""
    within = (np.abs(boxes) <= FARTHEST).all(axis=1)
    sides = np.where(within[:, None], boxes[:, 2:] - boxes[:, :2], 0.0)
    return np.asarray((sides > 0).all(axis=1) & (sides.prod(axis=1) > 0))


def left_to_right(detections: Detections) -> np.ndarray:
    """int64 (n,): row numbers sorted by frame, then by corners. Of equal boxes, the best score is first.

    Sometimes several assignments of boxes to tracks are equally good. With sorted rows the choice, and so the ids,
    do not depend on the order in which a detector lists its boxes.
    """
    x1, y1, x2, y2 = detections.boxes.T
    return np.lexsort([-detections.scores, y2, x2, y1, x1, detections.frames])


def step(
    tracker: Any,
    detections: Detections,
    here: np.ndarray,
    picture: np.ndarray | None,
    ids: np.ndarray,
    first_id: int = 0,
) -> None:
    """Give the tracker the rows `here` of one frame (there may be none), and write the ids that it confirms.

    `first_id` is added to the tracker's ids, which start at 0 again after a recording gap.
    """
    import supervision

    boxes, scores = detections.boxes[here], detections.scores[here]
    sure = np.where(np.isnan(scores), SURE, scores)
    tracker.update(supervision.Detections(xyxy=boxes, confidence=sure), picture)
    listed: dict[tuple[float, ...], list[int]] = {}
    for row, box in zip(here[::-1].tolist(), boxes[::-1].tolist(), strict=True):
        listed.setdefault(tuple(box), []).append(row)
    for track in tracker.tracks:
        if track.time_since_update > 0:
            continue
        estimator = track.state_estimator
        estimator.rows.append(listed[estimator.seen].pop())
        if track.tracker_id != NOBODY:
            ids[estimator.rows] = first_id + track.tracker_id
            estimator.rows.clear()


def watched(estimator: Any) -> Any:
    """A state estimator of the library that also keeps its last box, `seen`, and a list for its `rows`."""

    class Watched(estimator):  # type: ignore[misc]
        def __init__(self, box: np.ndarray) -> None:
            super().__init__(box)
            self.seen = tuple(box.tolist())
            self.rows: list[int] = []

        def update(self, box: np.ndarray) -> None:
            super().update(box)
            self.seen = tuple(box.tolist())

    return Watched


def numbered(ids: np.ndarray, order: np.ndarray) -> np.ndarray:
    """The ids, numbered again from 0 by their first row in `order`. Negative ids become -1."""
    found: np.ndarray = np.full(len(ids), NOBODY, np.int64)
    listed = order[ids[order] >= 0]
    _, first, who = np.unique(ids[listed], return_index=True, return_inverse=True)
    found[listed] = np.argsort(np.argsort(first))[who.reshape(-1)]
    return found
