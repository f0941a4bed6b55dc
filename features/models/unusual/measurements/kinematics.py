"""Per-frame kinematics of tracked people: height, speed, limb motion and width."""

from dataclasses import dataclass, fields

import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.extract.poses.reader import track_batches
from features.extract.poses.table import person_boxes

# Joints with a lower confidence are guesses, for example outside the frame.
MIN_JOINT_CONFIDENCE = 0.3
TIME_TOLERANCE = 1e-4  # tolerance for rounded timestamps, in seconds
BATCH_SIZE = 65_536
ANKLES = slice(15, 17)
MIN_JOINTS = 6  # fewer joints give an unreliable body height
VELOCITY_SECONDS = 1 / 3  # seconds over which velocity is measured; long enough to suppress one-pixel jitter
SMOOTHING_SECONDS = 3 / 8  # seconds over which each measure is averaged
HEIGHT_SMOOTHING_SECONDS = 1.0  # seconds over which the height is averaged; a body bends and sways, but does not shrink
# Typical horizontal and vertical speed of each joint relative to the body while walking, in body heights per second:
# head, shoulders, elbows, wrists, hips, knees, ankles. A swinging foot is a step, but a swinging head is a fall.
TYPICAL_JOINT_SPEEDS = np.repeat(
    [[0.05, 0.045], [0.09, 0.05], [0.17, 0.09], [0.31, 0.21], [0.08, 0.05], [0.22, 0.10], [0.42, 0.18]],
    [5, 2, 2, 2, 2, 2, 2],
    axis=0,
)


@dataclass(frozen=True)
class Kinematics:
    """The kinematics of the people in one video, with one row per pose.

    frames   int64 (n,)
    seconds  float64 (n,): frame timestamps
    tracks   int64 (n,): track IDs, -1 if unknown
    boxes    float32 (n, 4): x1, y1, x2, y2 in pixels
    heights  float32 (n,): body height in pixels; NaN without joints
    cut      bool (n,): neither ankle is visible, so `heights` is an underestimate
    sizes    float32 (n, 4): horizontal speed, vertical speed and limb motion in pixels per second, and width in pixels;
             NaN if unknown. A walker's limb motion is about one body height per second
    """

    frames: np.ndarray
    seconds: np.ndarray
    tracks: np.ndarray
    boxes: np.ndarray
    heights: np.ndarray
    cut: np.ndarray
    sizes: np.ndarray

    def __len__(self) -> int:
        return len(self.frames)

    def only(self, rows: np.ndarray) -> Kinematics:
        """Select rows by a boolean mask or by index."""
        return Kinematics(*(getattr(self, column.name)[rows] for column in fields(self)))

    @property
    def feet(self) -> np.ndarray:
        """The foot positions, at the bottom centre of the boxes, float32 (n, 2); (0, 0) without a box."""
        x1, _, x2, y2 = self.boxes.T
        return np.asarray(np.nan_to_num(np.column_stack([(x1 + x2) / 2, y2])))


def measure_kinematics(people: People, seconds: np.ndarray) -> Kinematics:
    """Measure the kinematics of a video's poses. `seconds`, float64 (frames,), are the frame timestamps."""
    times = np.asarray(seconds, np.float64)[people.frames]
    step = _velocity_interval(seconds)
    visible = people.keypoints[..., 2] >= MIN_JOINT_CONFIDENCE
    heights, sizes = np.empty(len(people), np.float32), np.empty((len(people), 4), np.float32)
    for rows in track_batches(people.ids, BATCH_SIZE):
        joints = visible_joints(people.keypoints[rows])
        heights[rows], sizes[rows] = _measure(joints, TrackWindows(people.ids[rows], times[rows]), step)
    boxes = person_boxes(people).astype(np.float32)
    truncated = np.asarray(~visible[:, ANKLES].any(axis=1))
    return Kinematics(people.frames, times, people.ids, boxes, heights, truncated, sizes)


def visible_joints(keypoints: np.ndarray) -> np.ndarray:
    """Return the positions (n, 17, 2) of keypoints (n, 17, 3), with NaN for those that are guesses."""
    return np.where(keypoints[..., 2:] >= MIN_JOINT_CONFIDENCE, keypoints[..., :2], np.nan)


def joint_extents(joints: np.ndarray) -> np.ndarray:
    """Return the width and height (n, 2) that joints (n, 17, 2) span, ignoring NaN."""
    by_joint = np.ascontiguousarray(joints.swapaxes(0, 1))  # reducing the first axis is many times faster
    return np.asarray(np.fmax.reduce(by_joint) - np.fmin.reduce(by_joint))


def _measure(joints: np.ndarray, tracks: TrackWindows, step: float) -> tuple[np.ndarray, np.ndarray]:
    """Compute `heights` (n,) and `sizes` (n, 4) from joints (n, 17, 2), which are NaN where not visible."""
    joints[(~np.isnan(joints[..., 0])).sum(axis=1) < MIN_JOINTS] = np.nan
    width, height = joint_extents(joints).T
    velocities = tracks.speeds(joints, step)
    body_velocity = median_over_joints(velocities)
    swing = tracks.mean(velocities - body_velocity[:, None], SMOOTHING_SECONDS) / TYPICAL_JOINT_SPEEDS
    limbs = np.sqrt(_nanmean(swing.reshape(-1, TYPICAL_JOINT_SPEEDS.size) ** 2))
    speed_x, speed_y, mean_width = tracks.mean(np.column_stack([np.abs(body_velocity), width]), SMOOTHING_SECONDS).T
    return tracks.mean(height, HEIGHT_SMOOTHING_SECONDS), np.column_stack([speed_x, speed_y, limbs, mean_width])


def _velocity_interval(seconds: np.ndarray) -> float:
    """Round the velocity interval up to an even number of frame intervals, so that it is centred on a frame."""
    intervals = np.diff(seconds)
    if not (intervals > 0).any():
        return VELOCITY_SECONDS
    frame = float(np.median(intervals[intervals > 0]))
    return float(2 * frame * np.ceil(VELOCITY_SECONDS / 2 / frame - 0.01))


class TrackWindows:
    """Sliding time windows within tracks. Each pose without an ID is treated as a separate track."""

    def __init__(self, ids: np.ndarray, seconds: np.ndarray) -> None:
        self._order = np.lexsort((seconds, ids))
        self._seconds, ids = seconds[self._order], ids[self._order]
        new = np.append(True, (np.diff(ids) != 0) | (ids[1:] == NO_TRACK_ID))[: len(ids)]
        starts = np.flatnonzero(new)
        number = np.cumsum(new) - 1
        self._begins = self._seconds[starts][number]
        self._ends = self._seconds[np.append(starts[1:], len(ids))[number] - 1]
        # Offset each track in time, so that one sorted array can be searched for all tracks at once.
        self._offset = number * (np.ptp(seconds) + 1 if len(seconds) else 0.0)
        self._keys = self._offset + self._seconds

    def _window(self, span: float) -> tuple[np.ndarray, np.ndarray]:
        """Return the first and last sorted index, int64 (n,), of the `span`-second window around each pose.

        At either end of a track, the window is shifted to stay inside the track.
        """
        start = np.maximum(np.minimum(self._seconds - span / 2, self._ends - span), self._begins)
        first = np.searchsorted(self._keys, self._offset + start - TIME_TOLERANCE)
        return first, np.searchsorted(
            self._keys, self._offset + np.minimum(start + span, self._ends) + TIME_TOLERANCE
        ) - 1

    def mean(self, values: np.ndarray, span: float, history: float = 0.0) -> np.ndarray:
        """Average values (n, ...) over `span` seconds of the same track, ignoring NaN. Returns float64.

        With `history`, the window reaches back at least that many seconds.
        """
        first, last = self._window(span)
        if history:
            start = np.maximum(self._seconds - history, self._begins)
            first = np.minimum(first, np.searchsorted(self._keys, self._offset + start - TIME_TOLERANCE))
        valid = ~np.isnan(values[self._order])
        total, count = (_range_sums(each, first, last) for each in (np.where(valid, values[self._order], 0), valid))
        return self._restore_row_order(np.divide(total, count, out=np.full(total.shape, np.nan), where=count > 0))

    def speeds(self, points: np.ndarray, span: float) -> np.ndarray:
        """Compute the velocity of each point over `span` seconds, float64 (n, joints, 2), per second.

        Tracks shorter than the minimum interval are underestimated on purpose, because jitter would look like fast
        motion.
        """
        first, last = self._window(span)
        points = points[self._order]
        time = np.maximum(self._seconds[last] - self._seconds[first], VELOCITY_SECONDS)
        return self._restore_row_order((points[last] - points[first]) / time[:, None, None])

    def lasting(self, span: float) -> np.ndarray:
        """Return how much of the `span`-second window around each pose its track covers, in seconds, float64 (n,)."""
        first, last = self._window(span)
        return self._restore_row_order(self._seconds[last] - self._seconds[first])

    def _restore_row_order(self, values: np.ndarray) -> np.ndarray:
        restored = np.empty(values.shape)
        restored[self._order] = values
        return restored


def _range_sums(values: np.ndarray, first: np.ndarray, last: np.ndarray) -> np.ndarray:
    """Sum values from row `first` to row `last`, inclusive. Returns float64 (n, ...)."""
    total = np.concatenate([np.zeros((1, *values.shape[1:])), np.cumsum(values, axis=0, dtype=np.float64)])
    return np.asarray(total[last + 1] - total[first])


def _nanmean(values: np.ndarray) -> np.ndarray:
    """Average values (n, d) over the last axis, ignoring NaN; NaN if all are missing."""
    known = ~np.isnan(values)
    count = known.sum(axis=1)
    return np.where(count > 0, np.where(known, values, 0).sum(axis=1) / np.maximum(count, 1), np.nan)


def median_over_joints(values: np.ndarray) -> np.ndarray:
    """Return the median over joints of values (n, joints, 2), ignoring NaN; NaN if all are missing."""
    count = (~np.isnan(values)).sum(axis=1, keepdims=True)
    ordered = np.sort(values, axis=1)  # NaN sorts last
    middle = [np.take_along_axis(ordered, np.maximum(index, 0), axis=1) for index in ((count - 1) // 2, count // 2)]
    return np.asarray(np.where(count > 0, (middle[0] + middle[1]) / 2, np.nan)[:, 0])
