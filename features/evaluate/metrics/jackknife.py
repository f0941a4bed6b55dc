"""The pooled AUC and AP of a set of videos, and their values with each video left out in turn."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from features.evaluate.metrics.frame_level import LabelledFrames

# The AP's changes are computed at this many quantiles of the abnormal frames. The AP itself is exact.
AP_THRESHOLDS = 2048


@dataclass(frozen=True)
class Jackknife:
    """A statistic of all videos, and its value without each of them, float64 (videos,)."""

    value: float
    without: np.ndarray


def jackknife_auc(videos: Sequence[LabelledFrames]) -> Jackknife:
    """Jackknife the pooled AUC exactly, in O(frames log frames). Each class must occur in two videos."""
    video, rank, abnormal, normal = _ranked_frames(videos)
    at_rank = np.bincount(rank, abnormal), np.bincount(rank, normal)
    normal_below = _below(at_rank[1])[rank]
    abnormal_above = abnormal.sum() - _below(at_rank[0])[rank]
    # Correctly ordered pairs: all of them, those with a frame of each video, and those within each video.
    ordered = abnormal @ normal_below
    involved = np.bincount(video, abnormal * normal_below + normal * abnormal_above)
    del at_rank, normal_below, abnormal_above  # the next sort needs the memory
    positives, negatives = np.bincount(video, abnormal), np.bincount(video, normal)
    own_rank = np.unique(video * (rank.max() + 1) + rank, return_inverse=True)[1]
    own_below = _below(np.bincount(own_rank, normal))[own_rank] - (negatives.cumsum() - negatives)[video]
    within = np.bincount(video, abnormal * own_below)
    pairs = (positives.sum() - positives) * (negatives.sum() - negatives)
    return Jackknife(float(ordered / positives.sum() / negatives.sum()), (ordered - involved + within) / pairs)


def jackknife_ap(videos: Sequence[LabelledFrames]) -> Jackknife:
    """Jackknife the pooled average precision. Two videos must have abnormal frames."""
    video, rank, abnormal, normal = _ranked_frames(videos)
    value = _average_precision(np.stack([np.bincount(rank, abnormal), np.bincount(rank, normal)]))
    edges = np.unique(rank[abnormal > 0])
    if len(edges) > AP_THRESHOLDS:
        edges = np.unique(np.quantile(rank[abnormal > 0], np.linspace(0, 1, AP_THRESHOLDS), method="lower"))
    bins = np.searchsorted(edges, rank, side="right")

    def histogram(rows: slice) -> np.ndarray:
        return np.stack([np.bincount(bins[rows], counts[rows], len(edges) + 1) for counts in (abnormal, normal)])

    whole = histogram(slice(None))
    starts = np.searchsorted(video, np.arange(len(videos) + 1))
    without = [_average_precision(whole - histogram(slice(*starts[row : row + 2]))) for row in range(len(videos))]
    return Jackknife(value, (np.array(without) + (value - _average_precision(whole))).clip(0, 1))


def _ranked_frames(videos: Sequence[LabelledFrames]) -> tuple[np.ndarray, ...]:
    """Return each run of equal frames: its video, the rank of its score, and its abnormal and normal frames."""
    labels, scores = (np.concatenate([getattr(each, name) for each in videos]) for name in ("labels", "scores"))
    video = np.repeat(np.arange(len(videos)), [len(each.labels) for each in videos])
    changes = (labels[1:] != labels[:-1]) | (scores[1:] != scores[:-1]) | (video[1:] != video[:-1])
    starts = np.flatnonzero(np.append(True, changes))
    frames = np.diff(starts, append=len(labels)).astype(np.float64)
    rank = np.unique(scores[starts], return_inverse=True)[1]
    return video[starts], rank, frames * (labels[starts] == 1), frames * (labels[starts] == 0)


def _below(counts: np.ndarray) -> np.ndarray:
    """Return the count below each rank. A tie counts half."""
    return np.asarray(counts.cumsum() - counts / 2)


def _average_precision(counts: np.ndarray) -> float:
    """Compute the AP from the abnormal and normal frames at each rank, (2, ranks)."""
    true, false = counts[:, ::-1].cumsum(axis=1)
    return float(counts[0, ::-1] @ (true / np.maximum(true + false, 1)) / true[-1])
