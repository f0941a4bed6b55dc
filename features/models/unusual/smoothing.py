"""Temporal smoothing of a cue's measurements, for a whole array or a stream."""

import numpy as np

from features.video.rate import snap_rate

# Real anomalies persist, while flow errors and scene cuts last a frame or two. A median filter of this width removes
# them, and a Gaussian with this sigma smooths the rest. Both are in seconds.
DESPIKE_SECONDS, SIGMA_SECONDS = 0.5, 0.4
TRUNCATE_SIGMAS = 2.5  # the Gaussian's radius, which delays a live alarm


def smooth_measurements(amounts: np.ndarray, fps: float) -> np.ndarray:
    """Smooth per-frame measurements (frames,): a median filter to remove spikes, then a Gaussian filter.

    The median is padded with zeros, so that a spike in the first or last frame is removed too.
    """
    from scipy.ndimage import gaussian_filter1d, median_filter

    despike, blur = _radii(fps)
    despiked = median_filter(np.asarray(amounts, np.float64), 2 * despike + 1, mode="constant")
    return np.asarray(gaussian_filter1d(despiked, SIGMA_SECONDS * snap_rate(fps), mode="reflect", radius=blur))


def _radii(fps: float) -> tuple[int, int]:
    rate = snap_rate(fps)
    return round(DESPIKE_SECONDS * rate / 2), round(TRUNCATE_SIGMAS * SIGMA_SECONDS * rate)


class StreamSmoother:
    """Applies `smooth_measurements` to a stream, with the result that the whole array would give."""

    def __init__(self, fps: float) -> None:
        self._fps, self._radius = fps, sum(_radii(fps))
        self._buffer, self._done = np.zeros(0), 0  # the first `_done` values are kept only as context

    def push(self, amounts: np.ndarray, last: bool = False) -> np.ndarray:
        """Add measurements, and return the smoothed values that are now final: all remaining ones if `last`."""
        self._buffer = np.concatenate([self._buffer, amounts])
        stop = len(self._buffer) - (0 if last else self._radius)
        if stop <= self._done:
            return np.zeros(0)
        smoothed = smooth_measurements(self._buffer, self._fps)[self._done : stop]
        dropped = max(0, stop - self._radius)
        self._buffer, self._done = self._buffer[dropped:], stop - dropped
        return smoothed
