"""The poses of one video as plain arrays: the in-memory form of all pose file formats."""

from dataclasses import dataclass

import numpy as np

from features.errors import SourceError
from features.utils.text.formatting import format_count

NO_TRACK_ID = -1


@dataclass(frozen=True)
class People:
    """A table with one row per person and frame, sorted by frame and then in file order.

    frames     int64 (n,): 0-based frame index
    ids        int64 (n,): track ID, -1 if unknown
    keypoints  float64 (n, 17, 3): x, y in source pixels and score, in COCO order; all 0 for a missing joint
    scores     float64 (n,): pose score in the source's own convention, NaN if absent
    boxes      float64 (n, 5): x1, y1, x2, y2 in pixels and the detector's score, NaN if absent
    """

    frames: np.ndarray
    ids: np.ndarray
    keypoints: np.ndarray
    scores: np.ndarray
    boxes: np.ndarray

    def __len__(self) -> int:
        return len(self.frames)

    def only(self, rows: np.ndarray) -> People:
        """Select rows by a boolean mask or by index."""
        return People(*(column[rows] for column in (self.frames, self.ids, self.keypoints, self.scores, self.boxes)))

    @classmethod
    def nobody(cls) -> People:
        """Return a pose table with no rows."""
        return make_people(np.empty(0, np.int64), np.empty(0, np.int64), np.empty((0, 17, 3)))


def make_people(
    frames: np.ndarray,
    ids: np.ndarray,
    keypoints: np.ndarray,
    scores: np.ndarray | None = None,
    boxes: np.ndarray | None = None,
) -> People:
    """Build a `People` table, with rows stably sorted by frame. Omitted columns are NaN."""
    count = len(frames)
    order = np.argsort(frames, kind="stable")
    return People(
        np.asarray(frames, np.int64)[order],
        np.asarray(ids, np.int64)[order],
        np.asarray(keypoints, np.float64).reshape(count, 17, 3)[order],
        np.full(count, np.nan) if scores is None else np.asarray(scores, np.float64)[order],
        np.full((count, 5), np.nan) if boxes is None else np.asarray(boxes, np.float64)[order],
    )


def describe_row(person: int, frame: int) -> str:
    """Format a row for messages: `person 3, frame 12`, or `frame 12` if the person has no ID."""
    return f"frame {frame}" if person == NO_TRACK_ID else f"person {person}, frame {frame}"


# How far outside the frame a joint may be without a warning, in frame widths and heights. Estimators extrapolate joints
# beyond the border, but not this far.
MAX_JOINT_OVERSHOOT = 1.0


def to_zero_based(found: People, first: int, name: str) -> People:
    """Shift frame numbers that start at `first` so that they start at 0.

    Raises SourceError if the file contains an earlier frame.
    """
    if len(found) and found.frames[0] < first:
        raise SourceError(
            f"{name} has poses in frame {found.frames[0]}, so it does not count from {first}; set first_frame: 0"
        )
    return People(found.frames - first, found.ids, found.keypoints, found.scores, found.boxes)


def validate_poses(found: People, frames: int, height: int, width: int, name: str) -> tuple[str, ...]:
    """Validate poses against their video and return warnings. `name` identifies the file in messages.

    Raises SourceError with the likely cause if frames are out of range (1-based numbering, or poses of another video),
    or if a person appears twice in a frame.
    """
    if len(found) == 0:
        return (f"{name} has no poses in any of the {frames} frames",)
    _check_frames(found, frames, name)
    _check_duplicates(found, name)
    return _outlier_warnings(found, height, width, name)


def _check_frames(poses: People, frames: int, name: str) -> None:
    """Raise SourceError if any pose is beyond the video's last frame."""
    first, last = int(poses.frames.min()), int(poses.frames.max())
    if last < frames:
        return
    if last == frames and first >= 1:
        raise SourceError(
            f"{name} has poses in frames {first} to {last}, but the video has frames 0 to {frames - 1}, so the "
            "file counts from 1; set first_frame: 1"
        )
    beyond = int((poses.frames >= frames).sum())
    raise SourceError(
        f"{name} has poses up to frame {last}, but the video has frames 0 to {frames - 1} "
        f"({format_count(beyond, 'pose')} out of range); import poses that were estimated from this exact video"
    )


def _check_duplicates(poses: People, name: str) -> None:
    """Raise SourceError if a track has two poses in one frame."""
    tracked = poses.only(poses.ids != NO_TRACK_ID)
    pairs, counts = np.unique(np.stack([tracked.frames, tracked.ids]), axis=1, return_counts=True)
    if (counts > 1).any():
        frame, person = pairs[:, counts > 1][:, 0].tolist()
        raise SourceError(f"{name}: {describe_row(person, frame)} appears twice; keep one of them")


def _outlier_warnings(poses: People, height: int, width: int, name: str) -> tuple[str, ...]:
    """Return a warning if any detected joints are far outside the frame."""
    size = np.array([width, height])
    points = poses.keypoints[poses.keypoints[..., 2] > 0, :2]
    far = ((points < -MAX_JOINT_OVERSHOOT * size) | (points > (1 + MAX_JOINT_OVERSHOOT) * size)).any(axis=-1)
    if not far.any():
        return ()
    x, y = points[far][0].tolist()
    return (
        f"{name}: {int(far.sum())} of {len(points)} joints are far outside the frame of {width} x {height} pixels, "
        f"e.g. at {x:.6g}, {y:.6g}; were the poses estimated at another resolution?",
    )
