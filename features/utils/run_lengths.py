"""Integers as runs of equal steps: short for most times, labels and lists of frames."""

from collections.abc import Sequence


def runs(values: Sequence[int]) -> list[list[int]]:
    """Integers as runs of equal steps, each `[first, step, count]`.

    >>> runs([0, 512, 1024]), runs([1, 1, 1, 0])
    ([[0, 512, 3]], [[1, 0, 3], [0, 0, 1]])
    """
    found: list[list[int]] = []
    for value in values:
        if not found or (found[-1][2] > 1 and value != found[-1][0] + found[-1][1] * found[-1][2]):
            found.append([value, 0, 1])
            continue
        if found[-1][2] == 1:
            found[-1][1] = value - found[-1][0]
        found[-1][2] += 1
    return found


def unrolled(listed: Sequence[Sequence[int]]) -> list[int]:
    """The integers that `runs` turned into runs."""
    return [first + step * position for first, step, count in listed for position in range(count)]
