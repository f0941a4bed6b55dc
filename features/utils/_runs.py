"""Runs of equal values in NumPy arrays."""

from collections.abc import Sequence

import numpy as np


def expand_runs(listed: Sequence[Sequence[int]]) -> np.ndarray:
    """Decode the output of `encode_runs` to int64 (values,)."""
    first, step, count = np.array(listed, np.int64).reshape(len(listed), 3).T
    # Each run is first + step * (position - start).
    starts = np.cumsum(count) - count
    return np.asarray(np.repeat(first - step * starts, count) + np.repeat(step, count) * np.arange(count.sum()))


def find_runs(mask: np.ndarray) -> np.ndarray:
    """Return the half-open intervals in which a boolean `mask` is true, int64 (n, 2).

    >>> find_runs(np.array([True, False, True, True])).tolist()
    [[0, 1], [2, 4]]
    """
    return np.flatnonzero(np.diff(mask, prepend=False, append=False)).reshape(-1, 2)
