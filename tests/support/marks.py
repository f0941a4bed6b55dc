"""Marks the costly cases of a parametrised test as slow."""

from collections.abc import Iterable

import pytest


def with_slow(cases: Iterable[object], *slow: object) -> list[object]:
    """Return the cases for `parametrize`, with those in `slow` left to `make test-full`."""
    cases = list(cases)
    assert all(case in cases for case in slow), f"{slow} names an unknown case"
    assert len(slow) < len(cases), "if all cases are slow, mark the test itself"
    return [pytest.param(*_values(case), marks=pytest.mark.slow) if case in slow else case for case in cases]


def _values(case: object) -> tuple[object, ...]:
    return case if isinstance(case, tuple) else (case,)
