"""Block jackknife standard errors for statistics over clips."""

from dataclasses import dataclass

import numpy as np

# Neighbouring clips are correlated, so the jackknife leaves out blocks of clips rather than single ones.
JACKKNIFE_BLOCKS = 16
# A difference is significant if it is this many standard errors above zero.
MIN_Z_SCORE = 2.0


@dataclass(frozen=True)
class Estimate:
    """An estimate and its standard error, which is infinite if there are too few clips."""

    value: float
    error: float

    @property
    def clear(self) -> bool:
        """Whether the estimate is significantly greater than zero."""
        return self.value > 1e-9 and self.value > MIN_Z_SCORE * self.error


UNKNOWN_ESTIMATE = Estimate(0.0, float("inf"))


def leave_out_masks(count: int) -> list[np.ndarray]:
    """Return one mask, bool (count,), per block: the clips that remain when that block is left out."""
    parts = np.array_split(np.arange(count), min(JACKKNIFE_BLOCKS, count))
    return [np.isin(np.arange(count), part, invert=True) for part in parts]


def jackknife(whole: float, parts: np.ndarray) -> Estimate:
    """Estimate the standard error of a statistic from its leave-one-block-out values (blocks,).

    Uses the Quenouille-Tukey jackknife: sqrt((m - 1) / m * sum of squared deviations from the mean).
    """
    count = len(parts)
    if count < 3:
        return Estimate(whole, float("inf"))
    deviations = parts - parts.mean()
    return Estimate(whole, float(np.sqrt((count - 1) / count * (deviations @ deviations))))


def jackknife_mean(values: np.ndarray) -> Estimate:
    """Return the mean of per-clip values (clips,) with its block jackknife standard error."""
    kept = leave_out_masks(len(values))
    return jackknife(float(values.mean()), np.array([values[keep].mean() for keep in kept if keep.any()]))
