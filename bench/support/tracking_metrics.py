"""Multi-object tracking metrics: MOTA and identity switches (CLEAR MOT), and the identity F1 score (IDF1).

Bernardin & Stiefelhagen, "Evaluating Multiple Object Tracking Performance: The CLEAR MOT Metrics" (EURASIP JIVP 2008);
Ristani et al., "Performance Measures and a Data Set for Multi-Target, Multi-Camera Tracking" (ECCV workshops 2016).
"""

from collections.abc import Iterator
from dataclasses import astuple, dataclass

import numpy as np

from features.evaluate.metrics.frame_level import MetricValue
from features.utils.iou import box_iou

# Minimum IoU for a predicted box to match a ground-truth box, as in the MOT Challenge.
MIN_IOU = 0.5


@dataclass(frozen=True)
class Trajectories:
    """Boxes with track IDs. An ID occurs at most once per frame, and rows with a negative ID are ignored.

    frames  int64 (n,)
    ids     int64 (n,)
    boxes   float64 (n, 4): x1, y1, x2, y2 in continuous pixel coordinates
    """

    frames: np.ndarray
    ids: np.ndarray
    boxes: np.ndarray

    def named(self) -> Trajectories:
        """Return the rows that have an ID."""
        keep = self.ids >= 0
        return Trajectories(self.frames[keep], self.ids[keep], self.boxes[keep])

    def frame(self, number: int) -> tuple[np.ndarray, np.ndarray]:
        """Return the IDs (k,) and boxes (k, 4) in one frame."""
        here = self.frames == number
        return self.ids[here], self.boxes[here]


@dataclass(frozen=True)
class TrackingCounts:
    """The counts behind MOTA and IDF1. Counts of several videos can be added.

    truth, found   numbers of ground-truth boxes and of predicted boxes
    missed, false  false negatives and false positives
    switches       identity switches
    identified     identity true positives (IDTP): matches under the best one-to-one assignment of whole tracks
    """

    truth: int = 0
    found: int = 0
    missed: int = 0
    false: int = 0
    switches: int = 0
    identified: int = 0

    def __add__(self, other: TrackingCounts) -> TrackingCounts:
        return TrackingCounts(*(one + two for one, two in zip(astuple(self), astuple(other), strict=True)))

    @property
    def mota(self) -> MetricValue:
        """MOTA: 1 - (misses + false positives + switches) / ground-truth boxes. It can be negative."""
        if self.truth == 0:
            return MetricValue(None, "no ground-truth boxes")
        return MetricValue(1 - (self.missed + self.false + self.switches) / self.truth)

    @property
    def idf1(self) -> MetricValue:
        """IDF1: 2 IDTP / (ground-truth boxes + predicted boxes)."""
        if self.truth + self.found == 0:
            return MetricValue(None, "no ground-truth or predicted boxes")
        return MetricValue(2 * self.identified / (self.truth + self.found))


def count_tracking_errors(truth: Trajectories, found: Trajectories, least: float = MIN_IOU) -> TrackingCounts:
    """Count the tracking errors in one video. Boxes can match if their IoU is at least `least`."""
    truth, found = truth.named(), found.named()
    matched = switches = 0
    last_match: dict[int, int] = {}
    last_owner: dict[int, int] = {}
    for true_ids, predicted_ids, overlap in _iter_frames(truth, found):
        kept = _persistent_matches(true_ids, predicted_ids, overlap >= least, last_match, last_owner)
        for row, column in _matches(np.where(overlap >= least, overlap, 0.0), kept):
            true_id, predicted_id = int(true_ids[row]), int(predicted_ids[column])
            switches += last_match.get(true_id, predicted_id) != predicted_id
            last_match[true_id], last_owner[predicted_id] = predicted_id, true_id
            matched += 1
    count, predicted = len(truth.ids), len(found.ids)
    return TrackingCounts(
        count, predicted, count - matched, predicted - matched, switches, _identity_true_positives(truth, found, least)
    )


def _iter_frames(truth: Trajectories, predicted: Trajectories) -> Iterator[tuple[np.ndarray, np.ndarray, np.ndarray]]:
    """Yield the ground-truth IDs, the predicted IDs and their IoU matrix for each frame with boxes."""
    for number in np.unique(np.concatenate([truth.frames, predicted.frames])).tolist():
        (true_ids, boxes), (predicted_ids, others) = truth.frame(number), predicted.frame(number)
        yield true_ids, predicted_ids, box_iou(boxes, others)


def _persistent_matches(
    true_ids: np.ndarray,
    predicted_ids: np.ndarray,
    valid: np.ndarray,
    last_match: dict[int, int],
    last_owner: dict[int, int],
) -> list[tuple[int, int]]:
    """Return the previous matches (row, column) that are still valid. They persist even if a better match exists."""
    columns = {int(predicted_id): column for column, predicted_id in enumerate(predicted_ids)}
    pairs = []
    for row, true_id in enumerate(true_ids.tolist()):
        predicted_id = last_match.get(true_id, -1)
        if last_owner.get(predicted_id) == true_id and predicted_id in columns and valid[row, columns[predicted_id]]:
            pairs.append((row, columns[predicted_id]))
    return pairs


def _matches(overlap: np.ndarray, kept: list[tuple[int, int]]) -> list[tuple[int, int]]:
    """Extend the `kept` pairs by Hungarian matching, maximising the count and then the IoU. IoU 0 never matches."""
    free = overlap.copy()
    for row, column in kept:
        free[row, :] = free[:, column] = 0
    # The offset makes one more match worth more than any gain in IoU.
    rows, columns = _assignment(np.where(free > 0, free + free.size, 0))
    matched = [(row, column) for row, column in zip(rows.tolist(), columns.tolist(), strict=True) if free[row, column]]
    return kept + matched


def _identity_true_positives(truth: Trajectories, predicted: Trajectories, least: float) -> int:
    """Count the identity true positives under the best one-to-one assignment of tracks."""
    true_tracks, predicted_tracks = np.unique(truth.ids), np.unique(predicted.ids)
    matches = np.zeros((len(true_tracks), len(predicted_tracks)), np.int64)
    for true_ids, predicted_ids, overlap in _iter_frames(truth, predicted):
        matches[np.ix_(np.searchsorted(true_tracks, true_ids), np.searchsorted(predicted_tracks, predicted_ids))] += (
            overlap >= least
        )
    return int(matches[_assignment(matches)].sum())


def _assignment(gains: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns of the maximum-weight assignment (Hungarian matching)."""
    from scipy.optimize import linear_sum_assignment  # slow to import, and rarely needed

    rows, columns = linear_sum_assignment(gains, maximize=True)
    return rows, columns
