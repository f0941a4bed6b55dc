"""Recording gaps, and the frame rate without them. The store needs these too, so they are not in `features.video`."""

from collections.abc import Sequence

import numpy as np

# A frame interval is a gap if it exceeds both this many seconds and this many median intervals.
GAP_SECONDS, GAP_STEPS = 10.0, 10
# Frame rate assumed for sources without timestamps: single frames, and image folders without a stated rate.
DEFAULT_FPS = 25.0


def find_gaps(seconds: np.ndarray) -> np.ndarray:
    """Return the numbers of the frames that precede a gap, int64 (gaps,), given the frame times (frames,)."""
    steps = np.diff(seconds)
    if not len(steps) or steps.max() <= GAP_SECONDS:
        return np.empty(0, np.int64)
    return np.flatnonzero(steps > max(GAP_SECONDS, GAP_STEPS * float(np.median(steps))))


def close_gaps(seconds: np.ndarray, gaps: Sequence[int] | None = None) -> np.ndarray:
    """Return the frame times, float64 (frames,), with each gap shortened to the median frame interval.

    Every rate, duration and age is measured on these times. Only a position or a time of day uses the true ones.
    `gaps` are the frames that precede one. Pass them if the index is available, since sampling can hide or mimic a gap.
    """
    if gaps is None:  # the copies that `fps` adds must not turn a time lapse into gaps
        last_copies = np.flatnonzero(np.diff(seconds, append=np.inf))
        gaps = last_copies[find_gaps(seconds[last_copies])].tolist()
    if not gaps:
        return seconds
    steps = np.diff(seconds)
    steps[list(gaps)] = np.median(steps)
    return np.append(seconds[0], seconds[0] + np.cumsum(steps))


def mean_rate(seconds: np.ndarray, gaps: Sequence[int] | None = None) -> float:
    """Return the frames per second without recording gaps, or `DEFAULT_FPS` if no time passes.

    >>> mean_rate(np.array([0, 0.5, 1, 3601.5, 3602]))
    2.0
    """
    closed = close_gaps(seconds, gaps)
    span = float(closed[-1] - closed[0]) if len(closed) else 0.0
    return (len(closed) - 1) / span if span > 0 else DEFAULT_FPS
