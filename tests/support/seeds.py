"""The seeds of generated tests."""

import os

import pytest


def slow_seeds(count):
    """Return the first seeds as `slow` parameters. `SEQUENCE_SEEDS=100:120` chooses others."""
    first, stop = map(int, os.environ.get("SEQUENCE_SEEDS", f"0:{count}").split(":"))
    return [pytest.param(seed, marks=pytest.mark.slow) for seed in range(first, stop)]
