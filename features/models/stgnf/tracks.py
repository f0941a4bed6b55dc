"""Per-person pose tracks, and interpolation of their missing joints and frames."""

from dataclasses import dataclass, replace

import numpy as np

from features.datasets.keypoints import bounding_boxes
from features.datasets.people import NO_TRACK_ID, People
from features.errors import SourceError
from features.extract.poses.filling import fill_along_body


@dataclass(frozen=True)
class PoseTrack:
    """The pose track of one person, over the n frames in which the person was detected.

    id      track ID within the video
    frames  int64 (n,), increasing
    joints  float64 (n, 17, 3): x and y in pixels and confidence, in COCO order; confidence 0 marks a missing joint
    boxes   float64 (n, 4): x1, y1, x2, y2; the bounding box of the joints if the source has no box
    rows    int64 (n,): row indices in the poses table
    """

    id: int
    frames: np.ndarray
    joints: np.ndarray
    boxes: np.ndarray
    rows: np.ndarray

    def __len__(self) -> int:
        return len(self.frames)

    def at(self, rows: np.ndarray) -> PoseTrack:
        """Return the track restricted to the indices `rows`."""
        return replace(
            self, frames=self.frames[rows], joints=self.joints[rows], boxes=self.boxes[rows], rows=self.rows[rows]
        )

    def boxes_at(self, frames: np.ndarray) -> np.ndarray:
        """Return the boxes at `frames`, float64 (k, 4), interpolating linearly across gaps."""
        return np.stack([np.interp(frames, self.frames, side) for side in self.boxes.T], axis=1)


def split_into_tracks(people: People) -> list[PoseTrack]:
    """Group a video's poses into tracks, sorted by ID. Poses without an ID are dropped.

    Raises SourceError if an ID occurs twice in one frame.
    """
    order = np.lexsort((people.frames, people.ids))
    order = order[people.ids[order] != NO_TRACK_ID]
    ids = people.ids[order]
    frames = people.frames[order]

    same_person = np.diff(ids) == 0
    repeats = np.flatnonzero(same_person & (np.diff(frames) == 0))
    if len(repeats):
        raise SourceError(f"person {ids[repeats[0]]} occurs twice in frame {frames[repeats[0]]}; recompute the tracks")

    stored_boxes = people.boxes[:, :4]
    boxes = np.where(np.isfinite(stored_boxes), stored_boxes, keypoint_boxes(people.keypoints))

    boundaries = np.flatnonzero(~same_person) + 1
    rows_by_person = np.split(order, boundaries) if len(order) else []
    return [
        PoseTrack(
            id=int(people.ids[rows[0]]),
            frames=people.frames[rows],
            joints=people.keypoints[rows],
            boxes=boxes[rows],
            rows=rows,
        )
        for rows in rows_by_person
    ]


def keypoint_boxes(keypoints: np.ndarray) -> np.ndarray:
    """Return the bounding boxes of the detected joints (n, j, 3), float64 (n, 4); zeros if there are none."""
    detected = keypoints[..., 2] != 0
    boxes = bounding_boxes(keypoints[..., :2], detected)
    return np.asarray(np.nan_to_num(boxes, posinf=0.0, neginf=0.0))


def fill_missing_joints(person: PoseTrack, follow_body: bool = False) -> PoseTrack:
    """Fill in missing joints, and drop frames without any joint.

    With `follow_body`, a filled joint moves and turns with the detected ones. Otherwise its pixel position is
    interpolated in time, and held before its first and after its last detection, so that a walker leaves it behind; a
    joint that was never detected gets the mean of the detected joints in each frame.
    """
    has_joints = (person.joints[..., 2] > 0).any(axis=1)
    track = person.at(np.flatnonzero(has_joints))

    fill = fill_along_body if follow_body else _fill_in_time
    joints = track.joints.copy()
    joints[..., :2] = fill(track.frames, track.joints)
    return replace(track, joints=joints)


def _fill_in_time(frames: np.ndarray, joints: np.ndarray) -> np.ndarray:
    """Interpolate the missing positions of joints (n, 17, 3), giving (n, 17, 2). Each frame needs a detected joint."""
    points = joints[..., :2].copy()
    detected = joints[..., 2] > 0
    sums = (points * detected[..., None]).sum(axis=1)
    centres = sums / detected.sum(axis=1, keepdims=True)

    for joint, valid in enumerate(detected.T):
        if valid.any():
            for axis in range(2):
                points[:, joint, axis] = np.interp(frames, frames[valid], points[valid, joint, axis])
        else:
            points[:, joint] = centres
    return points


def interpolate_track(person: PoseTrack) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Resample a track to every frame from its first to its last, interpolating linearly.

    Returns the frames, int64 (m,); the joint coordinates, float64 (m, 17, 2); and whether the person was detected in
    each frame, bool (m,).
    """
    frames = np.arange(person.frames[0], person.frames[-1] + 1)
    columns = person.joints[..., :2].reshape(len(person), -1)
    interpolated = np.stack([np.interp(frames, person.frames, column) for column in columns.T], axis=1)

    joints = interpolated.reshape(len(frames), -1, 2)
    detected = np.isin(frames, person.frames)
    return frames, joints, detected
