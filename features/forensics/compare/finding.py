"""Types shared by all comparisons: input arrays, findings and results."""

from dataclasses import dataclass, field
from typing import Protocol

import numpy as np

# Machine-readable metrics by name.
DiffMetrics = dict[str, float | int | str | list[int]]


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
class DiffResult:
    """The result of a comparison.

    equal     whether all values agree within the comparison's tolerance
    findings  observations, ending with the conclusion
    figures   machine-readable metrics by name
    """

    equal: bool
    findings: tuple[Finding, ...]
    figures: DiffMetrics = field(default_factory=dict)

    @property
    def verdict(self) -> str:
        """The message of the last finding, which is the conclusion."""
        return self.findings[-1].said


def format_number(value: float) -> str:
    """Format a number with four significant digits, or more if needed to distinguish it from 1.

    >>> format_number(0.91234), format_number(0.9999987), format_number(1.0)
    ('0.9123', '0.9999987', '1')
    """
    return f"{value:.7f}" if 5e-8 < abs(1 - value) < 1e-4 else f"{value:.4g}"
