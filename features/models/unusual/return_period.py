"""Log return periods: a common score scale for all cameras, videos and cues, and the alarm threshold on it."""

from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np

TAIL_QUANTILE = 0.8  # quantile of the per-second maxima at which the exponential tail starts
# A few exceedances give a poor estimate of the tail, so it has a prior: the mean excess as a fraction of the tail's
# start, and the weight of the prior in samples.
PRIOR_EXCESS, PRIOR_SAMPLES = 0.1, 3


@dataclass(frozen=True)
class ReturnPeriodModel:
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
    def of(cls, amounts: Iterable[np.ndarray], prior: "ReturnPeriodModel | None" = None) -> "ReturnPeriodModel":
        """Fit the model to the per-second maxima of several videos. `prior` is the cue's tail for any camera."""
        maxima = np.concatenate([np.zeros(0), *amounts])
        if not maxima.any():
            return cls(*((prior.high, prior.excess) if prior else (1.0, PRIOR_EXCESS)), float(len(maxima)))
        high = max(float(np.quantile(maxima, TAIL_QUANTILE)), float(maxima.max()) / 10)
        exceedances = maxima[maxima > high] - high
        excess = (exceedances.sum() + PRIOR_SAMPLES * PRIOR_EXCESS * high) / (len(exceedances) + PRIOR_SAMPLES)
        return cls(high, float(excess), float(len(maxima)))

    def __call__(self, amounts: np.ndarray) -> np.ndarray:
        """Return log return periods as float64. Below the tail they fall linearly to 0, which keeps the ranking."""
        tail_start = -np.log(1 - TAIL_QUANTILE)
        return np.asarray(
            tail_start * np.minimum(amounts / self.high, 1) + np.maximum(amounts - self.high, 0) / self.excess
        )


def return_period_threshold(per_hour: float) -> float:
    """Return the alarm threshold, as a log return period, for `per_hour` false alarms per hour."""
    return float(np.log(3600 / per_hour))


def per_second_maxima(amounts: np.ndarray, fps: float) -> np.ndarray:
    """Return the maximum measurement in each second."""
    if not len(amounts):
        return np.zeros(0)
    starts = np.unique((np.arange(len(amounts)) / fps).astype(np.int64), return_index=True)[1]
    return np.asarray(np.maximum.reduceat(amounts, starts))
