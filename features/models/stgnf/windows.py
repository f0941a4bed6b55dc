"""Pose windows, the input of STG-NF. A window rule cuts and normalises them, and maps their scores to frames."""

from abc import ABC, abstractmethod
from dataclasses import dataclass, replace
from typing import ClassVar, Literal

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from features.datasets.people import MIRRORED, NOBODY, OPENPOSE18, People, box_around, openpose18
from features.errors import SourceError


@dataclass(frozen=True)
class Person:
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

    def at(self, rows: np.ndarray) -> "Person":
        """Return the track restricted to the indices `rows`."""
        return replace(
            self, frames=self.frames[rows], joints=self.joints[rows], boxes=self.boxes[rows], rows=self.rows[rows]
        )

    def boxes_at(self, frames: np.ndarray) -> np.ndarray:
        """Return the boxes at `frames`, float64 (k, 4), interpolating linearly across gaps."""
        return np.stack([np.interp(frames, self.frames, side) for side in self.boxes.T], axis=1)


def persons(people: People) -> list[Person]:
    """Group a video's poses into tracks, sorted by ID. Poses without an ID are dropped.

    Raises SourceError if an ID occurs twice in one frame.
    """
    order = np.lexsort((people.frames, people.ids))
    order = order[people.ids[order] != NOBODY]
    ids, frames = people.ids[order], people.frames[order]
    repeats = np.flatnonzero((np.diff(ids) == 0) & (np.diff(frames) == 0))
    if len(repeats):
        raise SourceError(f"person {ids[repeats[0]]} occurs twice in frame {frames[repeats[0]]}; recompute the tracks")
    boxes = np.where(np.isfinite(people.boxes[:, :4]), people.boxes[:, :4], around(people.keypoints))
    parts = np.split(order, np.flatnonzero(np.diff(ids)) + 1) if len(order) else []
    return [
        Person(int(people.ids[rows[0]]), people.frames[rows], people.keypoints[rows], boxes[rows], rows)
        for rows in parts
    ]


def around(keypoints: np.ndarray) -> np.ndarray:
    """Return the bounding boxes of the detected joints (n, j, 3), float64 (n, 4); zeros if there are none."""
    return np.asarray(np.nan_to_num(box_around(keypoints[..., :2], keypoints[..., 2] != 0), posinf=0.0, neginf=0.0))


def filled(person: Person) -> Person:
    """Fill in missing joints, and drop frames without any joint.

    A joint is interpolated linearly in time, and held constant before its first and after its last detection. A joint
    that was never detected gets the mean of the detected joints in each frame.
    """
    track = person.at(np.flatnonzero((person.joints[..., 2] > 0).any(axis=1)))
    detected = track.joints[..., 2] > 0
    joints = track.joints.copy()
    centre = (joints[..., :2] * detected[..., None]).sum(axis=1) / np.maximum(detected.sum(axis=1), 1)[:, None]
    for joint in range(joints.shape[1]):
        valid = detected[:, joint]
        for axis in range(2):
            values = joints[valid, joint, axis]
            joints[:, joint, axis] = (
                np.interp(track.frames, track.frames[valid], values) if valid.any() else centre[:, axis]
            )
    return replace(track, joints=joints)


def every_frame(person: Person) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Resample a track to every frame from its first to its last, interpolating linearly.

    Returns the frames, int64 (m,); the joint coordinates, float64 (m, 17, 2); and whether the person was detected in
    each frame, bool (m,).
    """
    frames = np.arange(person.frames[0], person.frames[-1] + 1)
    columns = person.joints[..., :2].reshape(len(person), -1)
    interpolated = np.stack([np.interp(frames, person.frames, column) for column in columns.T], axis=1)
    return frames, interpolated.reshape(len(frames), -1, 2), np.isin(frames, person.frames)


JOINTS = 18
# Maximum number of missing frames in a window: orhir/STG-NF @edb5f32, utils/pose_utils.py.
MISSING_FRAMES = 2

# Shear matrices for pixel coordinates (x, y): orhir/STG-NF @edb5f32, dataset.py. Each is used with and without a
# horizontal flip, which each rule implements in its own way.
SHEARS = np.array(
    [[[1, 0], [0, 1]], [[1, 0.1], [0.1, 1]], [[1, 0], [0.1, 1]], [[1, 0.1], [0, 1]]],
    np.float32,
)
TRANSFORMS = 2 * len(SHEARS)


@dataclass(frozen=True)
class Windows:
    """Pose windows of one or more people.

    joints  float32 (n, 2, seg_len, 18): x and y in pixels, in OpenPose order
    starts  int64 (n,): the first frame of each window
    rows    int64 (n,): the row of each window's first pose in the poses table
    """

    joints: np.ndarray
    starts: np.ndarray
    rows: np.ndarray

    def __len__(self) -> int:
        return len(self.starts)


def no_windows(seg_len: int) -> Windows:
    """Return an empty set of windows."""
    return Windows(np.empty((0, 2, seg_len, JOINTS), np.float32), np.empty(0, np.int64), np.empty(0, np.int64))


def sheared(joints: np.ndarray, transform: int) -> np.ndarray:
    """Apply the shear of augmentation `transform`, without its flip, to windows (n, 2, t, 18)."""
    if transform < 2:
        return joints
    return np.asarray(np.einsum("ij,njtv->nitv", SHEARS[transform // 2], joints))


class Rule(ABC):
    """A stateless strategy that cuts tracks into windows and maps window scores to frames.

    name         the rule's name in the config
    differences  how it differs from the other rule, for the report
    """

    name: ClassVar[str]
    differences: ClassVar[tuple[str, ...]]

    @abstractmethod
    def cut(self, person: Person, seg_len: int, stride: int) -> Windows:
        """Cut one track into windows, in temporal order. Scoring uses a `stride` of 1."""

    @abstractmethod
    def augmented(self, joints: np.ndarray, transform: int) -> np.ndarray:
        """Apply augmentation `transform` to windows (n, 2, t, 18) in pixels: 0 is the identity, 1 a flip."""

    @abstractmethod
    def normalised(self, joints: np.ndarray, height: int) -> np.ndarray:
        """Normalise windows in pixels, from frames of the given `height`. Returns float32 (n, 2, t, 18)."""

    @abstractmethod
    def on_frames(self, starts: np.ndarray, scores: np.ndarray, seg_len: int) -> tuple[np.ndarray, np.ndarray]:
        """Map one person's window scores (n,) to frames. Returns the frames, int64 (m,), and their scores (m,)."""


ASSUMED_SIZE = np.array([856, 480])  # width, height


@dataclass(frozen=True)
class PublishedRule(Rule):
    """The window rule of the reference code: orhir/STG-NF @edb5f32, dataset.py and utils/*.py.

    Its defects, listed in `differences`, are kept so that results are comparable with the published ones.

    fill         fill in missing joints first, as `sound` does; the reference code leaves them at (0, 0)
    frame_order  `string` sorts the poses by frame number as text ("10" before "9"), but not the frame numbers
                 themselves; the reference code does this if a file's frame keys are not zero-padded
    """

    name: ClassVar[str] = "published"
    differences: ClassVar[tuple[str, ...]] = (
        "n frames give n - S windows of length S: the last window is lost, and a track of exactly S frames has none",
        "windows are cut by index, so poses after a gap are later in time than assumed",
        "every frame is assumed to be 856 x 480, which distorts poses at other aspect ratios",
        "missing joints stay at (0, 0) unless the recipe fills them",
        "windows are scaled by the standard deviation of y, which grows when a person moves up or down in the frame",
        "a flip mirrors the body without swapping left and right joints",
        "a window's score is assigned to one frame, so the first and last frames of a track have no score",
    )

    fill: bool = False
    frame_order: Literal["integer", "string"] = "integer"

    def cut(self, person: Person, seg_len: int, stride: int) -> Windows:
        """Cut a window at every `stride`-th index except the last, keeping those with at most 2 missing frames."""
        person = filled(person) if self.fill else person
        firsts = np.arange(0, len(person) - seg_len, stride)
        if len(firsts) == 0:
            return no_windows(seg_len)
        positions = firsts[:, None] + np.arange(seg_len)
        starts = person.frames[firsts]
        present = (person.frames[positions] < starts[:, None] + seg_len).sum(axis=1)
        kept = present >= seg_len - MISSING_FRAMES
        joints = openpose18(self._ordered(person))[..., :2].astype(np.float32)[positions[kept]]
        return Windows(joints.transpose(0, 3, 1, 2), starts[kept], person.rows[firsts][kept])

    def augmented(self, joints: np.ndarray, transform: int) -> np.ndarray:
        """Shear, and flip by negating x, without swapping left and right joints."""
        joints = sheared(joints, transform)
        return joints * np.array([-1, 1], np.float32)[:, None, None] if transform % 2 else joints

    def normalised(self, joints: np.ndarray, height: int) -> np.ndarray:
        """Divide by 856 and 480 regardless of the frame size, centre, and divide by the standard deviation of y.

        Computes in float64. Raises SourceError if all joints of a window have the same y.
        """
        relative = joints.transpose(0, 2, 3, 1) / ASSUMED_SIZE
        centred = relative - relative.mean(axis=(1, 2), keepdims=True)
        deviation = centred[..., 1].std(axis=(1, 2))
        if (deviation == 0).any():
            raise SourceError("all joints of a window have the same y, which the published rule cannot normalise")
        scaled = centred / deviation[:, None, None, None]
        return np.asarray(scaled.transpose(0, 3, 1, 2), np.float32)

    def on_frames(self, starts: np.ndarray, scores: np.ndarray, seg_len: int) -> tuple[np.ndarray, np.ndarray]:
        """Assign each window's score to its centre frame only, `seg_len // 2` after its start."""
        return starts + seg_len // 2, scores

    def _ordered(self, person: Person) -> np.ndarray:
        if self.frame_order == "integer":
            return person.joints
        return person.joints[np.argsort(person.frames.astype(str), kind="stable")]


# Lower bound on the body size, as a fraction of the frame height. Smaller poses are mostly keypoint noise.
LEAST_SIZE = 0.01
# The mirror image of each joint, in OpenPose order. The nose and neck map to themselves.
MIRRORED18 = [OPENPOSE18.index((*MIRRORED, len(MIRRORED))[joint]) for joint in OPENPOSE18]


@dataclass(frozen=True)
class SoundRule(Rule):
    """The corrected window rule, without the defects of the reference code."""

    name: ClassVar[str] = "sound"
    differences: ClassVar[tuple[str, ...]] = (
        "every window is used, including the last one and that of a track exactly one window long",
        "poses are one frame apart: up to 2 missing frames are interpolated, and longer gaps are not",
        "missing joints are filled before windows are cut",
        "x and y are both divided by the body size, regardless of the frame size",
        "a flip swaps left and right joints",
        "a person's score in a frame is the mean over all windows that contain the frame",
    )

    def cut(self, person: Person, seg_len: int, stride: int) -> Windows:
        """Cut all windows of `seg_len` consecutive frames that have at most 2 missing frames.

        Missing joints and frames are interpolated, so poses are one frame apart. A window must start and end with a
        detection, so long gaps are never interpolated.
        """
        person = filled(person)
        if len(person) == 0 or person.frames[-1] - person.frames[0] + 1 < seg_len:
            return no_windows(seg_len)
        frames, joints, detected = every_frame(person)
        missing = sliding_window_view(~detected, seg_len).sum(axis=1)
        ends_detected = detected[: len(missing)] & detected[seg_len - 1 :]
        firsts = np.flatnonzero(ends_detected & (missing <= MISSING_FRAMES))[::stride]
        windows = sliding_window_view(openpose18(joints).astype(np.float32), seg_len, axis=0)[firsts]
        starts = frames[firsts]
        rows = person.rows[np.searchsorted(person.frames, starts)]
        return Windows(windows.transpose(0, 2, 3, 1), starts, rows)

    def augmented(self, joints: np.ndarray, transform: int) -> np.ndarray:
        """Shear, and flip by mirroring the body and swapping left and right joints."""
        joints = sheared(joints, transform)
        if transform % 2 == 0:
            return joints
        return np.asarray(joints[..., MIRRORED18] * np.array([-1, 1], np.float32)[:, None, None])

    def normalised(self, joints: np.ndarray, height: int) -> np.ndarray:
        """Centre each window and divide by the body size, which is independent of frame size and motion.

        The body size is the per-axis root mean square distance of the joints from their centroid in each frame. The
        result preserves displacement, in body sizes, and whether the person is upright or lying down.
        """
        points = joints.astype(np.float64)
        body = points - points.mean(axis=3, keepdims=True)
        size = np.sqrt((body**2).mean(axis=(1, 2, 3)))
        centred = points - points.mean(axis=(2, 3), keepdims=True)
        return np.asarray(centred / np.maximum(size, LEAST_SIZE * height)[:, None, None, None], np.float32)

    def on_frames(self, starts: np.ndarray, scores: np.ndarray, seg_len: int) -> tuple[np.ndarray, np.ndarray]:
        """Give each frame the mean score of the windows that contain it."""
        frames, window, count = np.unique(starts[:, None] + np.arange(seg_len), return_inverse=True, return_counts=True)
        return frames, np.bincount(window.ravel(), np.repeat(scores, seg_len), len(frames)) / count
