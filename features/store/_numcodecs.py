"""Imports of numcodecs, which are deferred until an array needs it."""

from functools import cache
from typing import Any

from features.errors import PackageMissing


@cache
def import_numcodecs(module: str) -> Any:
    try:
        return __import__(f"numcodecs.{module}", fromlist=[module])
    except ImportError as error:
        raise PackageMissing(f"this artifact needs {module} ({error}); pip install numcodecs pcodec") from error


@cache
def import_blosc() -> Any:
    blosc = import_numcodecs("blosc")
    # Blosc's threads write blocks in completion order, which makes the output non-deterministic. They are also not
    # fork-safe.
    blosc.use_threads = False
    return blosc
