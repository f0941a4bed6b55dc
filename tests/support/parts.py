"""The check for code that reads, scores or draws a video part by part. Most test videos fit into one part."""

import numpy as np
import pytest

ONE_PART = 10**9


def assert_same_in_parts(compute, sizes, tolerance=0.0):
    """Assert that `compute()` gives the same with these part sizes as with one part, and return that result.

    compute  returns an array, or a dict of arrays
    sizes    path of a constant below `features` -> a value that cuts the input several times
    """
    whole = _compute_with(compute, dict.fromkeys(sizes, ONE_PART))
    in_parts = _compute_with(compute, sizes)

    expected = _by_name(whole)
    actual = _by_name(in_parts)
    assert actual.keys() == expected.keys()
    assert any(len(np.unique(values)) > 1 for values in expected.values()), "a constant result hides misplaced rows"
    for name, values in expected.items():
        np.testing.assert_allclose(actual[name], values, rtol=tolerance, atol=tolerance, err_msg=name, strict=True)
    return whole


def _compute_with(compute, sizes):
    with pytest.MonkeyPatch.context() as patch:
        for constant, size in sizes.items():
            patch.setattr(f"features.{constant}", size)
        return compute()


def _by_name(result):
    return result if isinstance(result, dict) else {"result": result}
