"""The thresholds of Python's cycle collector."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

RARE_THRESHOLD = 50_000  # new objects between two collections; Python's default is 700


@contextmanager
def rare_collections() -> Iterator[None]:
    """Run the cycle collector rarely, for code that imports much on first use and holds no large arrays in cycles."""
    thresholds = gc.get_threshold()
    gc.set_threshold(RARE_THRESHOLD)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
