"""Shorter start-up and exit for the many short processes of a run.

Imports create a few hundred thousand objects that live until the end. Python's cycle collector would scan them many
times while they are created, and again at exit, which is a third of the time of a small job.
"""

import atexit
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache

RARE_THRESHOLD = 50_000  # new objects between two collections; Python's default is 2,000


@contextmanager
def program_imports() -> Iterator[None]:
    """Pause the cycle collector, and exempt all objects that exist afterwards from it. For the start of a program."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
    skip_collection_at_exit()


@cache
def skip_collection_at_exit() -> None:
    """Leave reference cycles to the operating system at exit. Exit handlers still run, and streams are flushed."""
    atexit.register(_freeze_at_exit)


def _freeze_at_exit() -> None:
    if "triton" in sys.modules:  # a CUDA build of torch imports it, and it prints each object that is left as a leak
        gc.unfreeze()
    else:
        gc.freeze()


@contextmanager
def rare_collections() -> Iterator[None]:
    """Run the cycle collector rarely, for code that imports much on first use and holds no large arrays in cycles."""
    thresholds = gc.get_threshold()
    gc.set_threshold(RARE_THRESHOLD)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Disable Python's garbage collector, which would scan the many objects of a plan or an import for nothing."""
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()
