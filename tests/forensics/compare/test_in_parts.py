"""Comparisons take every block of rows into account."""

import numpy as np
import pytest

from features.forensics.compare.clips import max_relative_difference
from features.forensics.compare.flow import accumulate_stats
from tests.support.parts import assert_same_in_parts


@pytest.mark.parametrize("shift", [-1, 0, 1])
def test_flow(shift):
    one, other = np.random.default_rng(0).normal(size=(2, 11, 2, 4, 5))
    other[4, :, 1] = np.nan
    sizes = {"forensics.compare.flow._ROWS": 3}
    assert_same_in_parts(lambda: vars(accumulate_stats(one, other, shift)), sizes, tolerance=1e-10)


@pytest.mark.parametrize("sign", [1, -1])
def test_a_difference_is_found_in_any_clip(monkeypatch, sign):
    monkeypatch.setattr("features.forensics.compare.clips._ROWS", 3)
    one = np.ones((11, 2, 5))
    one[4, 0, 0] = 8 * sign
    for row in range(len(one)):
        other = one.copy()
        other[row, 1, 3] += 2 * sign
        assert max_relative_difference(one, other) == 0.25, row
