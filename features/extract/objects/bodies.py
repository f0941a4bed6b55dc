"""Matching of poses to boxes, and normalisation of keypoints to their box."""

import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.utils.iou import box_iou

MIN_IOU = 0.3


def match_boxes(boxes: np.ndarray, persons: np.ndarray) -> np.ndarray:
    """Match boxes (n, 4) one-to-one to person boxes (m, 4), greedily by descending IoU.

    Returns the int64 (n,) index of each box's person, or -1. Pairs with an IoU below 0.3 are not matched.
    """
    matches = np.full(len(boxes), -1, np.int64)
    iou = box_iou(boxes, persons)
    while iou.size and iou.max() >= MIN_IOU:
        box, person = np.unravel_index(iou.argmax(), iou.shape)
        matches[box] = person
        iou[box], iou[:, person] = 0, 0
    return matches


def normalise_poses(people: People, boxes: np.ndarray) -> np.ndarray:
    """Return float32 (n, 34) keypoint coordinates relative to each box (n, 4), 0 at top left and 1 at bottom right.

    A missing keypoint is linearly interpolated from the frames of the same track where it is visible. If there are
    none, it is set to the mean of the visible keypoints. A pose without any keypoint is NaN.
    """
    size = np.maximum(boxes[:, 2:4] - boxes[:, :2], 1)
    relative = (people.keypoints[..., :2] - boxes[:, None, :2]) / size[:, None]
    visible = people.keypoints[..., 2] > 0
    count = np.where(visible.any(axis=1), visible.sum(axis=1), np.nan)
    centroid = np.where(visible[..., None], relative, 0).sum(axis=1) / count[:, None]
    relative = np.where(visible[..., None], relative, centroid[:, None])
    tracked = rows_by_track(people)
    for rows in np.split(tracked, np.flatnonzero(np.diff(people.ids[tracked])) + 1):
        _interpolate_missing(relative, visible, people.frames, rows)
    relative[~visible.any(axis=1)] = np.nan
    return np.asarray(relative.reshape(-1, 2 * visible.shape[1]), np.float32)


def rows_by_track(people: People) -> np.ndarray:
    """Return the int64 (k,) indices of all tracked rows, sorted by track and then by frame."""
    tracked = np.flatnonzero(people.ids != NO_TRACK_ID)
    return np.asarray(tracked[np.lexsort((people.frames[tracked], people.ids[tracked]))])


def _interpolate_missing(relative: np.ndarray, visible: np.ndarray, frames: np.ndarray, rows: np.ndarray) -> None:
    """Interpolate in place the missing keypoints of one track, given by its `rows`."""
    for joint in np.flatnonzero(visible[rows].any(axis=0) & ~visible[rows].all(axis=0)):
        present, missing = rows[visible[rows, joint]], rows[~visible[rows, joint]]
        for axis in range(2):
            relative[missing, joint, axis] = np.interp(frames[missing], frames[present], relative[present, joint, axis])
