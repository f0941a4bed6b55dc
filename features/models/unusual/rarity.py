"""Log return periods: a common score scale for all cameras, videos and cues, and the alarm threshold on it."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

import numpy as np

HIGH = 0.8  # quantile of the per-second maxima at which the exponential tail starts
# A few exceedances give a poor estimate of the tail, so it has a prior: the mean excess as a fraction of the tail's
# start, and the weight of the prior in samples.
EXCESS, SAID_BY = 0.1, 3
# Real anomalies persist, while flow errors and scene cuts last a frame or two. A median filter of this width removes
# them, and a Gaussian with this sigma smooths the rest. Both are in seconds.
LASTING, SMOOTH = 0.5, 0.4


@dataclass(frozen=True)
class Rarity:
    """Maps a measurement, such as speed, to its log return period in normal video, in seconds.

    Uses a peaks-over-threshold model: an exponential tail above the 80th percentile of per-second maxima.

    high     start of the tail, exceeded in one second out of five
    excess   mean excess over `high`: the increase that makes a measurement e times rarer
    seconds  duration of the normal videos
    """

    high: float
    excess: float
    seconds: float

    @classmethod
    def of(cls, amounts: Iterable[np.ndarray]) -> "Rarity":
        """Fit the model to the per-second maxima of several videos."""
        maxima = np.concatenate([np.zeros(0), *amounts])
        if not maxima.any():
            return cls(1.0, EXCESS, float(len(maxima)))
        high = max(float(np.quantile(maxima, HIGH)), float(maxima.max()) / 10)
        exceedances = maxima[maxima > high] - high
        excess = (exceedances.sum() + SAID_BY * EXCESS * high) / (len(exceedances) + SAID_BY)
        return cls(high, float(excess), float(len(maxima)))

    def __call__(self, amounts: np.ndarray) -> np.ndarray:
        """Return log return periods as float64. Below the tail they fall linearly to 0, which keeps the ranking."""
        tail_start = -np.log(1 - HIGH)
        return np.asarray(
            tail_start * np.minimum(amounts / self.high, 1) + np.maximum(amounts - self.high, 0) / self.excess
        )


def threshold(per_hour: float) -> float:
    """Return the alarm threshold, as a log return period, for `per_hour` false alarms per hour."""
    return float(np.log(3600 / per_hour))


def smooth(amounts: np.ndarray, fps: float) -> np.ndarray:
    """Smooth per-frame measurements (frames,): a median filter to remove spikes, then a Gaussian filter."""
    from scipy.ndimage import gaussian_filter1d, median_filter

    despiked = median_filter(np.asarray(amounts, np.float64), 2 * round(LASTING * fps / 2) + 1, mode="nearest")
    return np.asarray(gaussian_filter1d(despiked, SMOOTH * fps, mode="nearest"))


def by_second(amounts: np.ndarray, fps: float) -> np.ndarray:
    """Return the maximum measurement in each second."""
    if not len(amounts):
        return np.zeros(0)
    starts = np.unique((np.arange(len(amounts)) / fps).astype(np.int64), return_index=True)[1]
    return np.asarray(np.maximum.reduceat(amounts, starts))


@dataclass(frozen=True)
class Seen:
    """The measurements of one cue in one video.

    amounts  float64 (frames,): the maximum measurement in each frame
    objects  float32 (n, 5): frame, x1, y1, x2, y2 in pixels; sorted by frame
    reasons  float32 (n, 3): each object's measurement for each of the model's `REASONS`
    times    float32 (n,): each object's speed as a multiple of the usual speed; NaN if it was not measured
    remark   a caveat about the video, for the report
    """

    amounts: np.ndarray
    objects: np.ndarray
    reasons: np.ndarray
    times: np.ndarray
    remark: str = ""

    def rare(self, rarity: Rarity, doubt: float = 0.0) -> "Seen":
        """Return a copy with the measurements converted to log return periods, minus the penalty `doubt`."""
        strength = np.linalg.norm(self.reasons, axis=1)
        periods = np.maximum(rarity(strength) - doubt, 0)
        reasons = self.reasons * (periods / np.maximum(strength, 1e-6))[:, None]
        return replace(self, amounts=rarity(self.amounts) - doubt, reasons=reasons)


def rarest(looks: Sequence[Seen], frames: int) -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
    """Merge the scored cues of one video by taking the maximum in each frame.

    Returns the frame scores (frames,), the objects of all cues with their scores (n, 6), their reasons, and their speed
    ratios.
    """
    frame_scores = np.max([np.zeros(frames), *(cue.amounts for cue in looks)], axis=0)
    count = max(cue.reasons.shape[1] for cue in looks)
    reasons = np.concatenate([np.pad(cue.reasons, ((0, 0), (0, count - cue.reasons.shape[1]))) for cue in looks])
    objects, times = (np.concatenate([getattr(cue, name) for cue in looks]) for name in ("objects", "times"))
    order = np.argsort(objects[:, 0], kind="stable")
    table = np.column_stack([objects, np.linalg.norm(reasons, axis=1)])
    return frame_scores, table[order], reasons[order], times[order]
