"""The usual speed of moving objects as a function of their height in the frame.

A camera that looks down sees things nearer, and so faster, at the bottom. Two parameters describe this. A map with a
speed for each location learns where the crowd is dense instead, and gets worse with more footage.
"""

import numpy as np
from scipy.ndimage import maximum_filter

from features.models.unusual.measurements.speeds import (
    BINS_PER_LOG_UNIT,
    MAX_SLOPE,
    MIN_SPEED,
    NUM_BINS,
    PRIOR_SECONDS,
    USUAL_SPEED_QUANTILE,
)

PEAK_CELLS = 5  # an object is the fastest window in a neighbourhood of this side
SLOPES = np.linspace(0, MAX_SLOPE, 31)  # candidates for the slope of log speed over the frame height
SLOPE_PENALTY = 0.5  # on the squared slope, in seconds of motion: a glimpse of two objects defines no perspective
# The usual speed for any camera, worth `PRIOR_SECONDS` of motion. Without it, one person running through a static scene
# would define the usual speed.
PRIOR_OBJECT_SPEED = 0.06


def count_objects(speeds: np.ndarray, fps: float) -> np.ndarray:
    """Return the seconds that objects spent in each row and speed bin, float64 (rows, bins).

    speeds  window speeds (n, rows, columns). Their local maxima are the objects
    """
    peaks = (speeds > MIN_SPEED) & (speeds >= maximum_filter(speeds, (1, PEAK_CELLS, PEAK_CELLS)))
    bins = np.minimum(np.log(speeds[peaks] / MIN_SPEED) * BINS_PER_LOG_UNIT, NUM_BINS - 1).astype(np.int64)
    counts = np.bincount(np.nonzero(peaks)[1] * NUM_BINS + bins, minlength=speeds.shape[1] * NUM_BINS)
    return np.asarray(counts.reshape(-1, NUM_BINS) / fps)


def usual_speed_by_row(counts: np.ndarray, moving_seconds: float, slope_penalty: float = SLOPE_PENALTY) -> np.ndarray:
    """Fit the log speed of objects as a linear function of the row, by quantile regression. Returns speeds (rows,).

    Objects are weighted by the distance covered, so a person who lingers counts no more than one who passes through.

    counts          from `count_objects`
    moving_seconds  seconds with any motion: the weight of the counts against the priors
    """
    if not counts.any():
        return np.full(len(counts), PRIOR_OBJECT_SPEED)
    heights = (np.arange(len(counts)) + 0.5) / len(counts) - 0.5
    rows, bins = np.nonzero(counts)
    log_speeds = np.log(MIN_SPEED) + (bins + 0.5) / BINS_PER_LOG_UNIT
    weights = counts[rows, bins] * np.exp(log_speeds)
    weights *= moving_seconds / weights.sum()
    levels, losses = np.transpose([_fit_level(log_speeds - slope * heights[rows], weights) for slope in SLOPES])
    best = np.argmin(losses + slope_penalty * SLOPES**2)
    level = np.average([levels[best], np.log(PRIOR_OBJECT_SPEED)], weights=[moving_seconds, PRIOR_SECONDS])
    return np.asarray(np.exp(level + SLOPES[best] * heights))


def _fit_level(values: np.ndarray, weights: np.ndarray) -> tuple[float, float]:
    """Return the weighted quantile of the values that counts as usual, and its pinball loss."""
    level = float(np.quantile(values, USUAL_SPEED_QUANTILE, weights=weights, method="inverted_cdf"))
    errors = values - level
    return level, float(weights @ (errors * (USUAL_SPEED_QUANTILE - (errors < 0))))
