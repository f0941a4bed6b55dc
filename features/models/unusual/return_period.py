"""Log return periods: a common score scale for all cameras, videos and cues, and the alarm threshold on it."""

from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np

from features.utils.run_lengths import find_runs

TAIL_QUANTILE = 0.8  # quantile of the per-second maxima at which the exponential tail starts
TAIL_START = float(-np.log(1 - TAIL_QUANTILE))  # its log return period
TAIL_SPAN = float(np.log(3600)) - TAIL_START  # mean excesses from there to a return period of one hour
PRIOR_EXCESS = 0.1  # without a prior: the mean excess as a fraction of the tail's start
PRIOR_SAMPLES = 3  # least weight of a prior, in peaks
SECONDS_PER_PEAK = 10.0  # converts a prior's weight between seconds and peaks
MIN_PRIOR_FRACTION = 0.5  # quiet footage lowers the tail's start to no less than this fraction of the prior's
OUTLIER_EXCESSES = 3.0  # exceedances are winsorised at the second highest peak, or at this many mean excesses
MAX_PEAK_SECONDS = 4  # a longer peak weighs no more than this
CAUTION = 0.3  # fraction of the Bayesian allowance for an uncertain mean excess that is applied
# Peaks that recur in normal footage get a log return period at most this far above the one observed.
RECURRENCE_MARGIN = 2.5
QUIET_SECONDS = 300.0  # footage of this length without a peak halves the assumed rate of peaks
# Scores that must not raise an alarm are compressed into this range of fractions of the threshold, keeping their order.
CAP_START, CAP_END = 0.8, 0.99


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
    def of(
        cls, amounts: Iterable[np.ndarray], prior: ReturnPeriodModel | None = None, evidence: float = np.inf
    ) -> ReturnPeriodModel:
        """Fit the model to the per-second maxima of several stretches of held-out normal footage.

        `prior` is the cue's tail for any camera, and its `seconds` say how much footage it is worth. That weight only
        counts against footage that is calmer than the prior: a quiet minute proves little, but a busy one does.
        Only `evidence` seconds of the footage showed what the cue measures; the rest cannot lower the tail.
        """
        stretches = [np.asarray(each, np.float64) for each in amounts]
        maxima = np.concatenate([np.zeros(0), *stretches])
        if prior is None:
            high = float(np.quantile(maxima[maxima > 0], TAIL_QUANTILE)) if maxima.any() else 1.0
            prior = cls(high, PRIOR_EXCESS * high, 0.0)
        if not len(maxima):
            return cls(prior.high, prior.excess, 0.0)
        series = np.concatenate([np.append(each, 0) for each in stretches])  # no peak spans two stretches
        weights = {PRIOR_SAMPLES, max(PRIOR_SAMPLES, prior.seconds / SECONDS_PER_PEAK)}
        fits = [_fit_tail(maxima, series, prior, weight, evidence) for weight in sorted(weights)]
        return max(fits, key=lambda fit: fit.high + TAIL_SPAN * fit.excess)

    def __call__(self, amounts: np.ndarray) -> np.ndarray:
        """Return log return periods as float64. Below the tail they fall linearly to 0, which keeps the ranking."""
        return np.asarray(
            TAIL_START * np.minimum(amounts / self.high, 1) + np.maximum(amounts - self.high, 0) / self.excess
        )


def _fit_tail(
    maxima: np.ndarray, series: np.ndarray, prior: ReturnPeriodModel, weight: float, evidence: float
) -> ReturnPeriodModel:
    """Fit a tail with a prior that is worth `weight` peaks. `series` is `maxima` with a 0 after each stretch.

    Consecutive seconds are strongly correlated, so the sample size is the number of peaks, not of seconds.
    """
    seconds = len(maxima)
    active = min(float(np.count_nonzero(maxima)), evidence)
    trust = active / (active + weight * SECONDS_PER_PEAK)
    high = trust * float(np.quantile(maxima, TAIL_QUANTILE)) + (1 - trust) * prior.high
    high = max(high, MIN_PRIOR_FRACTION * prior.high)
    runs = _runs_above(series, high)
    excess = _robust_excess(runs, prior.excess * high / prior.high, weight)
    excess *= _uncertainty_factor(len(runs) + weight) * _quiet_factor(sum(map(len, runs)), min(seconds, evidence))
    return ReturnPeriodModel(high, max(excess, _recurring_excess(runs, seconds)), float(seconds))


def _runs_above(series: np.ndarray, level: float) -> list[np.ndarray]:
    """Return the exceedances of each peak, which is a run of values above `level`. The highest peak comes first."""
    edges = find_runs(series > level)
    return sorted((series[start:stop] - level for start, stop in edges), key=lambda run: -run.max())


def _robust_excess(runs: list[np.ndarray], prior: float, weight: float) -> float:
    """Return the mean exceedance, shrunk towards `prior`. No single peak counts for much, however high or long."""
    if not runs:
        return prior
    others = [run.max() for run in runs[1:]]
    from_median = float(np.median(others)) / np.log(2) if others else 0.0
    rough = (len(others) * from_median + weight * prior) / (len(others) + weight)
    bound = np.clip(max(others, default=0.0), rough, OUTLIER_EXCESSES * rough)
    means = [np.minimum(run, bound).mean() for run in runs]
    observed = np.average(means, weights=[min(len(run), MAX_PEAK_SECONDS) for run in runs])
    return float((len(runs) * observed + weight * prior) / (len(runs) + weight))


def _uncertainty_factor(samples: float) -> float:
    """Return how much to widen an exponential tail whose mean was estimated from few samples.

    With a conjugate prior, the predictive tail is a Lomax distribution. The factor matches its one-hour level.
    """
    spread = CAUTION * TAIL_SPAN / samples
    return float(np.expm1(spread) / spread)


def _quiet_factor(exceedances: int, seconds: float) -> float:
    """Return how much to narrow the tail of a cue that exceeds its start in far fewer seconds than one in five."""
    rarer = np.log((seconds + QUIET_SECONDS) / (exceedances / (1 - TAIL_QUANTILE) + QUIET_SECONDS))
    return float(np.clip(1 - rarer / TAIL_SPAN, MIN_PRIOR_FRACTION, 1))


def _recurring_excess(runs: list[np.ndarray], seconds: int) -> float:
    """Return the least mean excess under which all peaks but the highest are plausible. What recurs is no outlier."""
    peaks = np.array([run.max() for run in runs[1:]])
    observed = np.log(seconds / np.arange(1, len(peaks) + 1))
    return float(np.max(peaks / (observed + RECURRENCE_MARGIN - TAIL_START), initial=0))


def return_period_threshold(per_hour: float) -> float:
    """Return the alarm threshold, as a log return period, for `per_hour` false alarms per hour."""
    return float(np.log(3600 / per_hour))


def per_second_maxima(amounts: np.ndarray, fps: float) -> np.ndarray:
    """Return the maximum measurement in each second."""
    if not len(amounts):
        return np.zeros(0)
    starts = np.unique((np.arange(len(amounts)) / fps).astype(np.int64), return_index=True)[1]
    return np.asarray(np.maximum.reduceat(amounts, starts))


def below_threshold(scores: np.ndarray, threshold: float) -> np.ndarray:
    """Compress high scores, so that they keep their order but raise no alarm.

    >>> below_threshold(np.array([1.0, 10.0, 1000.0]), 10).round(2).tolist()
    [1.0, 8.97, 9.9]
    """
    start = CAP_START * threshold
    room = (CAP_END - CAP_START) * threshold
    excess = np.maximum(scores - start, 0)
    return np.asarray(np.minimum(scores, start) + room * excess / (excess + room))


def uncapped(score: float, threshold: float) -> float:
    """Invert `below_threshold`. A score outside the compressed range is returned as it is.

    >>> [round(uncapped(score, 10), 1) for score in (1.0, 8.974, 12.0)]
    [1.0, 10.0, 12.0]
    """
    start = CAP_START * threshold
    end = CAP_END * threshold
    if not start < score < end:
        return score
    return start + (end - start) * (score - start) / (end - score)
