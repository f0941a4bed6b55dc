"""Types shared by all comparisons: input arrays, findings and results."""

from dataclasses import dataclass, field
from typing import Protocol

import numpy as np

# Machine-readable metrics by name.
Figures = dict[str, float | int | str | list[int]]


class SlicedArray(Protocol):
    """An in-memory or on-disk array that is read in slices of rows."""

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of the whole array."""
        ...

    def __getitem__(self, index: slice) -> np.ndarray:
        """Read a slice of rows."""
        ...


@dataclass(frozen=True)
class Finding:
    """One observation from a comparison.

    topic  subject, such as `clips`, `time`, `crops` or `values`
    said   the message
    alike  whether the two sides agree on this topic
    """

    topic: str
    said: str
    alike: bool = True


@dataclass(frozen=True)
class Difference:
    """The result of a comparison.

    equal     whether all values agree within the comparison's tolerance
    findings  observations, ending with the conclusion
    figures   machine-readable metrics by name
    """

    equal: bool
    findings: tuple[Finding, ...]
    figures: Figures = field(default_factory=dict)

    @property
    def verdict(self) -> str:
        """The message of the last finding, which is the conclusion."""
        return self.findings[-1].said


def number(value: float) -> str:
    """Format a number with four significant digits, or more if needed to distinguish it from 1.

    >>> number(0.91234), number(0.9999987), number(1.0)
    ('0.9123', '0.9999987', '1')
    """
    return f"{value:.7f}" if 5e-8 < abs(1 - value) < 1e-4 else f"{value:.4g}"


# Neighbouring clips are correlated, so the jackknife leaves out blocks of clips rather than single ones.
BLOCKS = 16
# A difference is significant if it is this many standard errors above zero.
SURE = 2.0


@dataclass(frozen=True)
class Estimate:
    """An estimate and its standard error, which is infinite if there are too few clips."""

    value: float
    error: float

    @property
    def clear(self) -> bool:
        """Whether the estimate is significantly greater than zero."""
        return self.value > 1e-9 and self.value > SURE * self.error


UNKNOWN = Estimate(0.0, float("inf"))


def left_out(count: int) -> list[np.ndarray]:
    """Return one mask, bool (count,), per block: the clips that remain when that block is left out."""
    parts = np.array_split(np.arange(count), min(BLOCKS, count))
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


def estimate(values: np.ndarray) -> Estimate:
    """Return the mean of per-clip values (clips,) with its block jackknife standard error."""
    kept = left_out(len(values))
    return jackknife(float(values.mean()), np.array([values[keep].mean() for keep in kept if keep.any()]))
