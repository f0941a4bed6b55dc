"""Velocity histograms of boxes (from optical flow) and of poses (from keypoint motion).

Speed is |x| + |y| in pixels per frame, as in AI-VAD (Reiss & Hoshen, TMLR 2025). A velocity is a histogram over 8
directions: each bin sums the speeds in that direction, divided by the total number of pixels or keypoints. The bins
therefore add up to the mean speed.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from features.datasets.people import People
from features.extract.cubes.crop import crop_bounds
from features.extract.flow.backend import pair_indices
from features.extract.flow.recipe import Pairing
from features.extract.objects.bodies import rows_by_track

DIRECTIONS = 8


@dataclass(frozen=True)
class FrameSteps:
    """Time steps of unevenly spaced frames, used to normalise velocities to one `rate` (frames per second).

    picture  int64 (frames,): zero-based index of each frame's distinct image; duplicated frames share one
    to       int64 (frames,): the frame at the end of the step that defines each frame's velocity. Duplicates share it,
             and the first image uses that of the second
    factors  float32 (frames,): the nominal step divided by the actual step
    """

    rate: float
    picture: np.ndarray
    to: np.ndarray
    factors: np.ndarray

    @classmethod
    def between(cls, seconds: np.ndarray, rate: float) -> FrameSteps:
        """Compute the steps from the time at which each frame's image first appears. Times may repeat."""
        _, first, image = np.unique(seconds, return_index=True, return_inverse=True)
        to = first[np.maximum(image, min(1, len(first) - 1))]
        actual = seconds[to] - seconds[np.maximum(to - 1, 0)]
        factors = np.divide(1 / rate, actual, out=np.ones(len(to)), where=actual > 0)
        return cls(rate, image, to, factors.astype(np.float32))


def direction_bins(x: np.ndarray, y: np.ndarray) -> np.ndarray:
    """Return the int64 (h, w) direction bin of vectors with float32 (h, w) components `x` and `y`.

    Bin b covers 45 b to 45 (b + 1) degrees, measured from +x towards +y. Bin 8 is equivalent to 0; it occurs because
    OpenCV rounds angles just below 360 degrees up.
    """
    angles = cv2.phase(np.ascontiguousarray(x), np.ascontiguousarray(y), angleInDegrees=True)
    return np.asarray((angles * (DIRECTIONS / 360)).astype(np.int64))


def flow_velocities(flow: np.ndarray, boxes: np.ndarray, side: int | None = None) -> np.ndarray:
    """Return the float32 (n, 8) velocity histogram of each non-empty box (n, 4 or more).

    flow  float32 (2, height, width): x and y; NaN counts as 0
    side  if set, each box's flow is first resized to `side` x `side`, as in the reference code
    """
    velocities = np.empty((len(boxes), DIRECTIONS), np.float32)
    for row, (x1, y1, x2, y2) in enumerate(crop_bounds(boxes, *flow.shape[1:]).tolist()):
        vectors = np.nan_to_num(flow[:, y1:y2, x1:x2]).transpose(1, 2, 0)
        if side is not None:
            vectors = cv2.resize(np.ascontiguousarray(vectors), (side, side))
        x, y = vectors[..., 0], vectors[..., 1]
        speed = np.abs(x) + np.abs(y)
        sums = np.bincount(direction_bins(x, y).ravel(), speed.ravel(), DIRECTIONS + 1) / speed.size
        if side is None:  # the reference code drops vectors at exactly 360 degrees
            sums[0] += sums[DIRECTIONS]
        velocities[row] = sums[:DIRECTIONS]
    return velocities


def incoming_flow_indices(pairing: Pairing, frames: int) -> np.ndarray:
    """Return, for each frame, the int64 index of the flow field that leads to it from the previous frame.

    A frame without such a field, like the first, uses the next field between two distinct frames. The result is empty
    if there is none.

    >>> incoming_flow_indices("forward", 4).tolist()
    [0, 0, 1, 2]
    """
    first, second = pair_indices(pairing, frames).T
    moving = np.flatnonzero(first < second)
    if not len(moving):
        return moving
    rows: np.ndarray = moving[np.searchsorted(second[moving], np.arange(frames))]
    return rows


def pose_velocities(people: People, steps: FrameSteps | None = None) -> np.ndarray:
    """Return each pose's float32 (n, 8) velocity since the previous image, over the keypoints visible in both.

    The first pose of a run uses the velocity towards the next image. It is NaN if the person is in neither.
    """
    velocities = np.full((len(people), DIRECTIONS), np.nan, np.float32)
    tracked = rows_by_track(people)
    frames, ids = people.frames[tracked], people.ids[tracked]
    images = frames if steps is None else steps.picture[frames]
    new = np.append(True, (np.diff(ids) != 0) | (np.diff(images) != 0))[: len(ids)]
    rows, ids, images = tracked[new], ids[new], images[new]
    follows = (np.diff(ids) == 0) & (np.diff(images) == 1)
    before, after = rows[:-1][follows], rows[1:][follows]
    visible = (people.keypoints[before, :, 2] > 0) & (people.keypoints[after, :, 2] > 0)
    displacement = people.keypoints[after, :, :2] - people.keypoints[before, :, :2]
    x, y = np.where(visible, displacement.transpose(2, 0, 1), 0).astype(np.float32)
    velocity = np.zeros((len(after), DIRECTIONS))
    if len(after):
        np.add.at(velocity, (np.arange(len(after))[:, None], direction_bins(x, y) % DIRECTIONS), np.abs(x) + np.abs(y))
    velocity /= np.where(visible.any(axis=1), visible.sum(axis=1), np.nan)[:, None]
    if steps is not None:
        velocity *= steps.factors[people.frames[after]][:, None]
    velocities[before] = velocity
    velocities[after] = np.where(np.isnan(velocity), velocities[after], velocity)
    velocities[tracked] = velocities[rows][np.cumsum(new) - 1]
    return velocities
