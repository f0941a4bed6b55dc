"""Moments: stretches of a video in which a score is high. Functions of arrays.

The alarm threshold, the report, `features score` and `features watch` all use these moments. So an alarm is the same
everywhere.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

STEADY_SECONDS = 0.5  # a score that is high for less than half of this is a flicker of the boxes
APART_SECONDS = 1.0  # two stretches that are less far apart are one moment
LONGEST_SECONDS = 30.0  # on each side of the peak


@dataclass(frozen=True)
class Moment:
    """Frames `first` to `last` of a video. The score is highest in frame `peak`, and has the value `score` there."""

    first: int
    last: int
    peak: int
    score: float


def steady(scores: np.ndarray, fps: float) -> np.ndarray:
    """float64 (frames,): the running median of scores (frames,) over half a second. NaN counts as the lowest score.

    At both ends the frames are mirrored, so a single high frame does not stand there either.
    """
    from scipy.ndimage import median_filter  # slow to import, and few who import this module call it

    known = np.isfinite(scores)
    if not known.any():
        return np.full(len(scores), -np.inf)
    filled = np.where(known, scores, scores[known].min()).astype(np.float64)
    return np.asarray(median_filter(filled, 2 * round(STEADY_SECONDS * fps / 2) + 1, mode="reflect"))


def moments(scores: np.ndarray, fps: float) -> Iterator[Moment]:
    """The moments of a video, the highest first, from its steady scores (frames,). A constant score has none.

    A moment lasts as long as the score is nearer to its peak than to the video's median. Two moments do not overlap.
    """
    usual = float(np.median(scores)) if len(scores) else 0.0
    free = np.ones(len(scores), bool)
    apart, longest = max(1, round(APART_SECONDS * fps)), max(1, round(LONGEST_SECONDS * fps))
    for peak in np.argsort(-scores, kind="stable").tolist():
        if scores[peak] <= usual:
            return
        if not free[peak]:
            continue
        start = max(0, peak - longest)
        near = slice(start, peak + longest + 1)
        high = free[near] & (scores[near] >= (scores[peak] + usual) / 2)
        first = peak - _reach(high[: peak - start + 1][::-1], apart)
        last = peak + _reach(high[peak - start :], apart)
        free[max(0, first - apart) : last + apart + 1] = False
        yield Moment(first, last, peak, float(scores[peak]))


def _reach(high: np.ndarray, gap: int) -> int:
    """How far the high frames reach from the first one on. They may pause for less than `gap` frames."""
    there = np.flatnonzero(high)
    pauses = np.flatnonzero(np.diff(there) > gap)
    return int(there[pauses[0]] if len(pauses) else there[-1])


def alarm_threshold(normal: Sequence[np.ndarray], fps: Sequence[float], per_hour: float) -> float:
    """The lowest score that gives at most `per_hour` false alarms in an hour of these normal videos.

    normal  steady scores (frames,) of each video, by a model that did not learn from it
    fps     frames per second of each

    An alarm is a moment above the threshold. Videos shorter than 1 / `per_hour` hours may have none.
    """
    hours = sum(len(scores) / rate for scores, rate in zip(normal, fps, strict=True)) / 3600
    peaks = [moment.score for scores, rate in zip(normal, fps, strict=True) for moment in moments(scores, rate)]
    if not peaks:
        return float(max(scores.max(initial=-np.inf) for scores in normal))
    return lowest_threshold(peaks, int(per_hour * hours))


def lowest_threshold(peaks: Sequence[float], allowed: int) -> float:
    """The lowest of the peaks' scores with at most `allowed` of them above it."""
    return sorted(peaks, reverse=True)[min(allowed, len(peaks) - 1)]
