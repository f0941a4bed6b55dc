"""Pose windows, the input of STG-NF. A window rule cuts and normalises them, and maps their scores to frames."""

import sys
from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from typing import ClassVar, Literal

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from features.datasets.keypoints import FLIP_INDICES, OPENPOSE18, to_openpose18
from features.errors import SourceError
from features.models.stgnf.tracks import PoseTrack, fill_missing_joints, interpolate_track

JOINTS = 18
# Maximum number of missing frames in a window: orhir/STG-NF @edb5f32, utils/pose_utils.py.
MAX_MISSING_FRAMES = 2

# Shear matrices for pixel coordinates (x, y): orhir/STG-NF @edb5f32, dataset.py. Each is used with and without a
# horizontal flip, which each rule implements in its own way.
SHEARS = np.array(
    [[[1, 0], [0, 1]], [[1, 0.1], [0.1, 1]], [[1, 0], [0.1, 1]], [[1, 0.1], [0, 1]]],
    np.float32,
)
NUM_TRANSFORMS = 2 * len(SHEARS)


@dataclass(frozen=True)
class PoseWindows:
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


def empty_windows(seg_len: int) -> PoseWindows:
    """Return an empty set of windows."""
    return PoseWindows(np.empty((0, 2, seg_len, JOINTS), np.float32), np.empty(0, np.int64), np.empty(0, np.int64))


def apply_shear(joints: np.ndarray, transform: int) -> np.ndarray:
    """Apply the shear of augmentation `transform`, without its flip, to windows (n, 2, t, 18)."""
    if transform < 2:
        return joints
    return np.asarray(np.einsum("ij,njtv->nitv", SHEARS[transform // 2], joints))


def _negate_x(joints: np.ndarray) -> np.ndarray:
    """Mirror windows (n, 2, t, 18) horizontally."""
    signs = np.array([-1, 1], np.float32)
    return np.asarray(joints * signs[:, None, None])


class PoseWindowRule(ABC):
    """A stateless strategy that cuts tracks into windows and maps window scores to frames.

    name         the rule's name in the config
    differences  how it differs from the other rule, for the report
    """

    name: ClassVar[str]
    differences: ClassVar[tuple[str, ...]]

    @abstractmethod
    def cut(self, person: PoseTrack, seg_len: int, stride: int) -> PoseWindows:
        """Cut one track into windows, in temporal order. Scoring uses a `stride` of 1."""

    def cut_in_batches(self, person: PoseTrack, seg_len: int, stride: int, size: int) -> Iterator[PoseWindows]:
        """Yield the windows of `cut`, up to `size` at a time. Those of a whole track take 3.5 kB per frame."""
        yield self.cut(person, seg_len, stride)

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
class PublishedRule(PoseWindowRule):
    """The window rule of the reference code: orhir/STG-NF @edb5f32, dataset.py and utils/*.py.

    Its defects, listed in `differences`, are kept so that results are comparable with the published ones.

    fill         fill in missing joints first, as `sound` does; the reference code leaves them at (0, 0)
    frame_order  `string` sorts the poses by frame number as text ("10" before "9"), but not the frame numbers
                 themselves; the reference code does this if a file's frame keys are not zero-padded
    follow_body  filled joints move with the body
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
    follow_body: bool = False

    def cut(self, person: PoseTrack, seg_len: int, stride: int) -> PoseWindows:
        """Cut a window at every `stride`-th index except the last, keeping those with at most 2 missing frames."""
        return next(self.cut_in_batches(person, seg_len, stride, sys.maxsize), empty_windows(seg_len))

    def cut_in_batches(self, person: PoseTrack, seg_len: int, stride: int, size: int) -> Iterator[PoseWindows]:
        """Yield up to `size` windows at a time. Each spans `seg_len` poses, so it may skip a few missing frames."""
        if self.fill:
            person = fill_missing_joints(person, self.follow_body)
        firsts = np.arange(0, len(person) - seg_len, stride)
        if len(firsts) == 0:
            return

        points = to_openpose18(self._joints_in_frame_order(person))[..., :2].astype(np.float32)
        for batch in np.split(firsts, range(size, len(firsts), size)):
            positions = batch[:, None] + np.arange(seg_len)
            starts = person.frames[batch]
            present = (person.frames[positions] < starts[:, None] + seg_len).sum(axis=1)
            kept = present >= seg_len - MAX_MISSING_FRAMES

            windows = points[positions[kept]]  # (n, t, 18, 2)
            yield PoseWindows(joints=windows.transpose(0, 3, 1, 2), starts=starts[kept], rows=person.rows[batch][kept])

    def augmented(self, joints: np.ndarray, transform: int) -> np.ndarray:
        """Shear, and flip by negating x, without swapping left and right joints."""
        joints = apply_shear(joints, transform)
        if transform % 2 == 0:
            return joints
        return _negate_x(joints)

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

    def _joints_in_frame_order(self, person: PoseTrack) -> np.ndarray:
        """Return a track's joints with frames sorted as numbers or as text, according to `frame_order`."""
        if self.frame_order == "integer":
            return person.joints
        return person.joints[np.argsort(person.frames.astype(str), kind="stable")]


# Lower bound on the body size, as a fraction of the frame height. Smaller poses are mostly keypoint noise.
MIN_BODY_SIZE = 0.01
# The mirror image of each joint, in OpenPose order. The nose and neck map to themselves.
MIRRORED18 = [OPENPOSE18.index((*FLIP_INDICES, len(FLIP_INDICES))[joint]) for joint in OPENPOSE18]


@dataclass(frozen=True)
class SoundRule(PoseWindowRule):
    """The corrected window rule, without the defects of the reference code.

    min_body_size  lower bound on the body size in pixels; None for `MIN_BODY_SIZE` of the frame height
    follow_body    filled joints move with the body
    max_missing    frames of a window that may be interpolated
    """

    name: ClassVar[str] = "sound"
    differences: ClassVar[tuple[str, ...]] = (
        "every window is used, including the last one and that of a track exactly one window long",
        "poses are one frame apart: up to 2 missing frames are interpolated, and longer gaps are not",
        "missing joints are filled before windows are cut",
        "x and y are both divided by the body size, regardless of the frame size",
        "a flip swaps left and right joints",
        "a person's score in a frame is the mean over all windows that contain the frame",
    )

    min_body_size: float | None = None
    follow_body: bool = False
    max_missing: int = MAX_MISSING_FRAMES

    def cut(self, person: PoseTrack, seg_len: int, stride: int) -> PoseWindows:
        """Cut all windows of `seg_len` consecutive frames that have at most `max_missing` missing frames.

        Missing joints and frames are interpolated, so poses are one frame apart. A window must start and end with a
        detection, so long gaps are never interpolated.
        """
        return next(self.cut_in_batches(person, seg_len, stride, sys.maxsize), empty_windows(seg_len))

    def cut_in_batches(self, person: PoseTrack, seg_len: int, stride: int, size: int) -> Iterator[PoseWindows]:
        """Yield up to `size` windows at a time. Each spans `seg_len` frames, with the missing poses interpolated."""
        person = fill_missing_joints(person, self.follow_body)
        if len(person) == 0 or person.frames[-1] - person.frames[0] + 1 < seg_len:
            return

        frames, joints, detected = interpolate_track(person)
        missing = sliding_window_view(~detected, seg_len).sum(axis=1)
        ends_detected = detected[: len(missing)] & detected[seg_len - 1 :]
        usable = ends_detected & (missing <= self.max_missing)
        firsts = np.flatnonzero(usable)[::stride]

        points = to_openpose18(joints).astype(np.float32)
        for batch in np.split(firsts, range(size, len(firsts), size)):
            windows = sliding_window_view(points, seg_len, axis=0)[batch]  # (n, 18, 2, t)
            starts = frames[batch]
            rows = person.rows[np.searchsorted(person.frames, starts)]
            yield PoseWindows(windows.transpose(0, 2, 3, 1), starts, rows)

    def augmented(self, joints: np.ndarray, transform: int) -> np.ndarray:
        """Shear, and flip by mirroring the body and swapping left and right joints."""
        joints = apply_shear(joints, transform)
        if transform % 2 == 0:
            return joints
        return _negate_x(joints[..., MIRRORED18])

    def normalised(self, joints: np.ndarray, height: int) -> np.ndarray:
        """Centre each window and divide by the body size, which is independent of frame size and motion.

        The body size is the per-axis root mean square distance of the joints from their centroid in each frame. The
        result preserves displacement, in body sizes, and whether the person is upright or lying down.
        """
        points = joints.astype(np.float64)
        body = points - points.mean(axis=3, keepdims=True)
        size = np.sqrt((body**2).mean(axis=(1, 2, 3)))
        minimum = self.min_body_size or MIN_BODY_SIZE * height
        size = np.maximum(size, minimum)

        centred = points - points.mean(axis=(2, 3), keepdims=True)
        return np.asarray(centred / size[:, None, None, None], np.float32)

    def on_frames(self, starts: np.ndarray, scores: np.ndarray, seg_len: int) -> tuple[np.ndarray, np.ndarray]:
        """Give each frame the mean score of the windows that contain it."""
        covered = (starts[:, None] + np.arange(seg_len)).ravel()
        frames, positions, counts = np.unique(covered, return_inverse=True, return_counts=True)
        sums = np.bincount(positions, weights=np.repeat(scores, seg_len), minlength=len(frames))
        return frames, sums / counts
