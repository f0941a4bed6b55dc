"""The pooled AUC and AP of a set of videos, and their values with each video left out in turn."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from features.evaluate.metrics.frame_level import LabelledFrames

# The AP's changes are computed at this many quantiles of the abnormal frames. The AP itself is exact.
AP_THRESHOLDS = 2048


@dataclass(frozen=True)
class Jackknife:
    """A statistic of all videos, and its value without each of them, float64 (videos,)."""

    value: float
    without: np.ndarray


class _Runs(NamedTuple):
    """One video's frames of one class, as runs of equal scores: their ranks, int64 (runs,), and their lengths."""

    ranks: np.ndarray
    frames: np.ndarray


def jackknife_auc(videos: Sequence[LabelledFrames]) -> Jackknife:
    """Jackknife the pooled AUC exactly, in O(frames log frames). Each class must occur in two videos."""
    abnormal, normal, at_rank = _rank_frames(videos)
    positives, negatives = (np.array([runs.frames.sum() for runs in each], np.float64) for each in (abnormal, normal))
    normal_below = _below(at_rank[1])
    abnormal_above = positives.sum() - _below(at_rank[0])

    # Correctly ordered pairs: those with a video's abnormal frames, with its normal frames, and with both.
    of_abnormal = np.array([(normal_below[runs.ranks] * runs.frames).sum() for runs in abnormal])
    of_normal = np.array([(abnormal_above[runs.ranks] * runs.frames).sum() for runs in normal])
    within = np.array([*map(_ordered_pairs, abnormal, normal, strict=True)])
    ordered = of_abnormal.sum()
    pairs = (positives.sum() - positives) * (negatives.sum() - negatives)
    without = (ordered - of_abnormal - of_normal + within) / pairs
    return Jackknife(float(ordered / positives.sum() / negatives.sum()), without)


def jackknife_ap(videos: Sequence[LabelledFrames]) -> Jackknife:
    """Jackknife the pooled average precision. Two videos must have abnormal frames."""
    abnormal, normal, at_rank = _rank_frames(videos)
    value = _average_precision(at_rank)
    edges = np.flatnonzero(at_rank[0])
    if len(edges) > AP_THRESHOLDS:
        ranks = np.sort(np.concatenate([runs.ranks for runs in abnormal]))
        edges = np.unique(np.quantile(ranks, np.linspace(0, 1, AP_THRESHOLDS), method="lower"))
    bins = np.searchsorted(edges, np.arange(at_rank.shape[1]), side="right")

    def histogram(*classes: _Runs) -> np.ndarray:
        return np.stack([np.bincount(bins[runs.ranks], runs.frames, len(edges) + 1) for runs in classes])

    whole = np.stack([np.bincount(bins, counts) for counts in at_rank])
    without = [_average_precision(whole - own) for own in map(histogram, abnormal, normal, strict=True)]
    return Jackknife(value, (np.array(without) + (value - _average_precision(whole))).clip(0, 1))


def _rank_frames(videos: Sequence[LabelledFrames]) -> tuple[list[_Runs], list[_Runs], np.ndarray]:
    """Return each video's abnormal runs, its normal ones in ascending order, and all frames at each rank (2, ranks).

    Neither metric depends on the order of the normal frames between two abnormal scores, so those share a rank. That
    saves sorting all frames together.
    """
    levels = np.unique(np.concatenate([each.scores[each.labels == 1] for each in videos]))

    def ranked(scores: np.ndarray, frames: np.ndarray) -> _Runs:
        position = np.searchsorted(levels, scores)
        return _Runs(2 * position + (levels.take(position, mode="clip") == scores), frames)

    abnormal = [ranked(*_abnormal_runs(each)) for each in videos]
    normal = [ranked(*np.unique(each.scores[each.labels == 0], return_counts=True)) for each in videos]
    at_rank = np.zeros((2, 2 * len(levels) + 1), np.int64)
    for counts, of_class in zip(at_rank, (abnormal, normal), strict=True):
        for runs in of_class:
            np.add.at(counts, runs.ranks, runs.frames)
    return abnormal, normal, at_rank


def _abnormal_runs(video: LabelledFrames) -> tuple[np.ndarray, np.ndarray]:
    """Return the score and the length of each run of consecutive abnormal frames with one score."""
    frames = np.flatnonzero(video.labels == 1)
    scores = video.scores[frames]
    is_start = np.ones(len(frames), bool)
    is_start[1:] = (scores[1:] != scores[:-1]) | (np.diff(frames) > 1)
    return scores[is_start], np.diff(np.flatnonzero(is_start), append=len(frames))


def _ordered_pairs(abnormal: _Runs, normal: _Runs) -> float:
    """Count the pairs of frames in which the abnormal one has the higher score. A tie counts half."""
    below = np.append(0, normal.frames.cumsum())
    lower, lower_or_equal = (below[np.searchsorted(normal.ranks, abnormal.ranks, side)] for side in ("left", "right"))
    return float((abnormal.frames * (lower + lower_or_equal)).sum() / 2)


def _below(counts: np.ndarray) -> np.ndarray:
    """Return the count below each rank. A tie counts half."""
    return np.asarray(counts.cumsum() - counts / 2)


def _average_precision(counts: np.ndarray) -> float:
    """Compute the AP from the abnormal and normal frames at each rank, (2, ranks)."""
    true, false = counts[:, ::-1].cumsum(axis=1)
    return float(counts[0, ::-1] @ (true / np.maximum(true + false, 1)) / true[-1])
