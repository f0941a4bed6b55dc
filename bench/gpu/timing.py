"""Clocks that wait for the GPU, and what is measured beside the time."""

import gc
import time
from collections.abc import Callable
from statistics import median
from typing import Any

import numpy as np
import torch

from bench.gpu.settings import Row, Settings


def synchronise(settings: Settings) -> None:
    if settings.on_gpu:
        torch.cuda.synchronize(settings.device)


def release_memory(settings: Settings) -> None:
    """Return unused GPU memory to the driver for the other groups, and start a new peak."""
    if settings.on_gpu:
        gc.collect(1)  # a full collection would take longer than a case
        torch.cuda.empty_cache()
        torch.cuda.reset_peak_memory_stats(settings.device)


def peak_memory(settings: Settings) -> Row:
    """Return the peak of torch's tensors on the GPU since `release_memory`."""
    return {"peak_tensors_gb": torch.cuda.max_memory_allocated(settings.device) / 1e9 if settings.on_gpu else None}


def seconds_of(settings: Settings, run: Callable[[], Any]) -> float:
    start = time.perf_counter()
    run()
    synchronise(settings)
    return time.perf_counter() - start


def median_seconds(settings: Settings, run: Callable[[], Any]) -> float:
    """Call `run` for `network_seconds` and at least once, and return the median time of a call."""
    if settings.on_gpu:
        seconds_of(settings, run)  # wakes the card, and fills the allocator's cache
    times = [seconds_of(settings, run)]
    while sum(times) < settings.sizes.network_seconds:
        times.append(seconds_of(settings, run))
    return median(times)


def errors(found: np.ndarray, expected: np.ndarray) -> Row:
    """Compare two results. Raises ValueError if they cannot be those of the same work."""
    if found.shape != expected.shape:
        raise ValueError(f"the result has the shape {found.shape}, expected {expected.shape}")
    if not np.isfinite(found).all():
        raise ValueError("the result is not finite")

    difference = found - expected
    squares = [np.square(values).sum(dtype=np.float64) for values in (difference, expected)]
    return {"mean_error": float(np.abs(difference).mean()), "relative_error": float(np.sqrt(squares[0] / squares[1]))}
