"""Run-length encoding of integer sequences with constant steps, such as timestamps, labels and frame numbers."""

from collections.abc import Sequence


def encode_runs(values: Sequence[int]) -> list[list[int]]:
    """Encode integers as runs with a constant step, each `[first, step, count]`.

    >>> encode_runs([0, 512, 1024]), encode_runs([1, 1, 1, 0])
    ([[0, 512, 3]], [[1, 0, 3], [0, 0, 1]])
    """
    encoded: list[list[int]] = []
    for value in values:
        if not encoded or (encoded[-1][2] > 1 and value != encoded[-1][0] + encoded[-1][1] * encoded[-1][2]):
            encoded.append([value, 0, 1])
            continue
        if encoded[-1][2] == 1:
            encoded[-1][1] = value - encoded[-1][0]
        encoded[-1][2] += 1
    return encoded


def decode_runs(listed: Sequence[Sequence[int]]) -> list[int]:
    """Decode the output of `encode_runs`."""
    return [first + step * position for first, step, count in listed for position in range(count)]
