"""Run-length encoding of integer sequences with constant steps, such as timestamps, labels and frame numbers."""

from collections.abc import Sequence

import numpy as np


def encode_runs(values: Sequence[int] | np.ndarray) -> list[list[int]]:
    """Encode integers as runs with a constant step, each `[first, step, count]`.

    >>> encode_runs([0, 512, 1024]), encode_runs([1, 1, 1, 0])
    ([[0, 512, 3]], [[1, 0, 3], [0, 0, 1]])
    """
    array = np.asarray(values, np.int64)
    steps = np.diff(array)
    last = len(array) - 1
    # A run that reaches one of these positions ends there, because the next step differs.
    ends = np.append(np.flatnonzero(steps[1:] != steps[:-1]) + 1, last)
    encoded, first = [], 0
    for end in ends.tolist():
        if end > first:
            encoded.append([array.item(first), steps.item(first), end - first + 1])
            first = end + 1
    return [*encoded, [array.item(last), 0, 1]] if first == last else encoded


def decode_runs(listed: Sequence[Sequence[int]]) -> list[int]:
    """Decode the output of `encode_runs`."""
    values: list[int] = expand_runs(listed).tolist()
    return values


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
