"""Mean average precision of temporal segments, for models that give one anomaly score per frame.

Proposals, their confidence, matching and AP follow nwpu-zxr/VadCLIP @8f554d1, src/utils/ucf_detectionMAP.py. That code
averages over anomaly classes, each with its own scores; here all anomalies are one class.
`metrics.class_map` has that mean.
"""

from collections.abc import Sequence

import numpy as np

from features.evaluate.metrics.frame_level import LabelledFrames, MetricValue
from features.utils.run_lengths import find_runs

SEGMENT_MAP = "segment_map"
IOU_THRESHOLDS = {f"{SEGMENT_MAP}_{iou}": iou for iou in (0.1, 0.2, 0.3, 0.4, 0.5)}
PROPOSAL_DEPTH = 0.6  # a proposal lasts while the score is within this fraction of the video's range from its maximum
MIN_PROPOSAL_FRAMES = 2
VIDEO_WEIGHT = 0.7  # of the video's score in a proposal's confidence
TOP_FRAMES_DIVISOR = 16  # a video's score is the mean of its highest 1/16 of frames


def segment_maps(videos: Sequence[LabelledFrames]) -> dict[str, MetricValue]:
    """Compute the AP at each temporal IoU, and their mean, by name."""
    anomalies = [find_runs(video.labels == 1) for video in videos]
    if not any(map(len, anomalies)):
        return dict.fromkeys((SEGMENT_MAP, *IOU_THRESHOLDS), MetricValue(None, "no abnormal frame"))
    aps = segment_aps([video.scores for video in videos], anomalies)
    by_name = {SEGMENT_MAP: float(np.mean(aps)), **dict(zip(IOU_THRESHOLDS, aps, strict=True))}
    return {name: MetricValue(value) for name, value in by_name.items()}


def segment_aps(scores: Sequence[np.ndarray], anomalies: Sequence[np.ndarray]) -> list[float]:
    """Compute the AP at each IoU, from each video's scores (frames,) and half-open intervals (n, 2)."""
    confidence, hits = detect_segments(scores, anomalies)
    # No threshold separates ties, so they share their last rank.
    ranks = np.searchsorted(np.sort(-confidence), -confidence, "right")
    return average_precisions(ranks, hits, sum(map(len, anomalies)))


def detect_segments(scores: Sequence[np.ndarray], anomalies: Sequence[np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
    """Return the confidence of all videos' proposals (n,), and whether each is a hit, bool (n, IoUs)."""
    proposals = [_propose(values) for values in scores]
    hits = [_match(*proposed, truth) for proposed, truth in zip(proposals, anomalies, strict=True)]
    return np.concatenate([confidence for _, confidence in proposals]), np.concatenate(hits)


def average_precisions(ranks: np.ndarray, hits: np.ndarray, total: int) -> list[float]:
    """Compute the AP at each IoU, from the proposals' ranks, which start at 1, and the `total` of anomalies."""
    by_iou = [np.sort(ranks[column]) for column in hits.T]
    return [float((np.searchsorted(of_hits, of_hits, "right") / of_hits).sum() / total) for of_hits in by_iou]


def _propose(scores: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return a video's proposals, int64 (n, 2), and their confidence (n,). Constant scores give none."""
    if not len(scores):
        return np.zeros((0, 2), np.int64), np.zeros(0)
    runs = find_runs(scores > scores.max() - PROPOSAL_DEPTH * np.ptp(scores))
    # The frames between a run and the next one score lower, so they do not change its maximum.
    peaks = np.maximum.reduceat(scores, runs[:, 0])
    top = max(1, len(scores) // TOP_FRAMES_DIVISOR)
    highest = np.sort(np.partition(scores, -top)[-top:])
    video_score = highest.mean().clip(highest[0], highest[-1])  # rounding must not break a tie between videos
    kept = runs[:, 1] - runs[:, 0] >= MIN_PROPOSAL_FRAMES
    return runs[kept], peaks[kept] + VIDEO_WEIGHT * video_score


def _match(proposals: np.ndarray, confidence: np.ndarray, anomalies: np.ndarray) -> np.ndarray:
    """Give each proposal, most confident first, the free anomaly that it overlaps most. Returns bool (n, IoUs)."""
    hits = np.zeros((len(proposals), len(IOU_THRESHOLDS)), bool)
    if not len(anomalies):
        return hits
    order = np.argsort(-confidence, kind="stable")
    (start, stop), (first, end) = proposals[order].T[:, :, None], anomalies.T
    ious = (np.minimum(stop, end) - np.maximum(start, first)) / (np.maximum(stop, end) - np.minimum(start, first))
    for column, threshold in enumerate(IOU_THRESHOLDS.values()):
        free = np.ones(len(anomalies), bool)
        for row in np.flatnonzero((ious >= threshold).any(axis=1)):
            best = int((ious[row] * free).argmax())
            if free[best] and ious[row, best] >= threshold:
                hits[order[row], column], free[best] = True, False
    return hits
