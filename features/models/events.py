"""Event detection in frame scores, and calibration of the alarm threshold.

An event is an interval of high scores. The alarm threshold, the report, `features score` and `features watch` all use
these functions, so they agree on what an alarm is.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from features.video.rate import snap_rate

MEDIAN_FILTER_SECONDS = 0.5  # median filter width; a peak shorter than half of this is detector flicker
MIN_EVENT_GAP_SECONDS = 1.0  # intervals that are closer than this are merged into one event
MAX_EVENT_EXTENT_SECONDS = 30.0  # maximum extent of an event on each side of its peak


@dataclass(frozen=True)
class AnomalyEvent:
    """An event: frames `first` to `last`, inclusive, with the maximum `score` at frame `peak`."""

    first: int
    last: int
    peak: int
    score: float


def median_radius(fps: float) -> int:
    """Return the number of frames that the median filter reads on each side of a frame."""
    return round(MEDIAN_FILTER_SECONDS * snap_rate(fps) / 2)


def median_smooth(scores: np.ndarray, fps: float) -> np.ndarray:
    """Smooth scores (frames,) with a half-second median filter. Returns float64 (frames,).

    NaN is replaced by the lowest score. Both ends are reflected, so single-frame spikes are removed there too.
    """
    from scipy.ndimage import median_filter  # slow to import, and rarely needed

    finite = np.isfinite(scores)
    if not finite.any():
        return np.full(len(scores), -np.inf)
    filled = np.where(finite, scores, scores[finite].min()).astype(np.float64)
    return np.asarray(median_filter(filled, 2 * median_radius(fps) + 1, mode="reflect"))


def find_events(scores: np.ndarray, fps: float) -> Iterator[AnomalyEvent]:
    """Yield the events in smoothed scores (frames,), highest first. Constant scores have no events.

    An event extends from its peak while the score is closer to the peak than to the video's median. Events do not
    overlap.
    """
    median = float(np.median(scores)) if len(scores) else 0.0
    unclaimed = np.ones(len(scores), bool)
    min_gap = max(1, round(MIN_EVENT_GAP_SECONDS * snap_rate(fps)))
    max_extent = max(1, round(MAX_EVENT_EXTENT_SECONDS * snap_rate(fps)))
    for peak in np.argsort(-scores, kind="stable").tolist():
        if scores[peak] <= median:
            return
        if not unclaimed[peak]:
            continue
        start = max(0, peak - max_extent)
        near = slice(start, peak + max_extent + 1)
        high = unclaimed[near] & (scores[near] >= (scores[peak] + median) / 2)
        first = peak - _run_extent(high[: peak - start + 1][::-1], min_gap)
        last = peak + _run_extent(high[peak - start :], min_gap)
        unclaimed[max(0, first - min_gap) : last + min_gap + 1] = False
        yield AnomalyEvent(first, last, peak, float(scores[peak]))


def _run_extent(high: np.ndarray, gap: int) -> int:
    """Return the last index of the leading run of true values, bridging gaps shorter than `gap` frames."""
    indices = np.flatnonzero(high)
    breaks = np.flatnonzero(np.diff(indices) > gap)
    return int(indices[breaks[0]] if len(breaks) else indices[-1])


def alarm_threshold(normal: Sequence[np.ndarray], fps: Sequence[float], per_hour: float) -> float:
    """Return the lowest alarm threshold that gives at most `per_hour` false alarms per hour of normal video.

    normal  smoothed scores (frames,) of each normal video, from a model that was not trained on it
    fps     frame rate of each video

    An alarm is an event above the threshold. With less than 1 / `per_hour` hours of video, no false alarm is allowed.
    """
    hours = sum(len(scores) / rate for scores, rate in zip(normal, fps, strict=True)) / 3600
    peaks = [event.score for scores, rate in zip(normal, fps, strict=True) for event in find_events(scores, rate)]
    if not peaks:
        return float(max(scores.max(initial=-np.inf) for scores in normal))
    return lowest_threshold(peaks, int(per_hour * hours))


def lowest_threshold(peaks: Sequence[float], allowed: int) -> float:
    """Return the lowest peak score that at most `allowed` peaks exceed."""
    return sorted(peaks, reverse=True)[min(allowed, len(peaks) - 1)]
