"""Detection of a slow camera's repeated frames in stored velocities.

A lossy encoder refines a repeated image, so the extractor takes it for a still scene: a steady speed of 15 is stored
as 30, 0, 30, 0. One such stall may be a real stop. Only their rhythm shows a camera that is slower than its file.
"""

from collections.abc import Iterable, Iterator
from itertools import pairwise
from statistics import median_low

import numpy as np

MAX_INTERVAL = 0.61  # seconds between images; clocks and keyframes change a still scene once per second
STALL_RATIO = 3.0  # a stalled frame has this many times less motion than the frames before and after the stall
MIN_SIMILARITY = 0.2  # cosine between the velocities around a stall; noise and blinking lights have no direction
MIN_PAUSES = 4  # in one stretch of motion: stalls, and repeats that the extractor recognised
MIN_STALLS = 2  # of these
MIN_PAUSED_FRACTION = 0.1  # of all intervals between images with motion
MIN_CORRELATION = 0.65  # between the new images and those of a steady camera
RATE_STEP = 0.25  # fps; cameras have rates such as 6.25 and 7.5
MAX_RATE = 61.0  # fps
PHASES = 24  # offsets between the camera's clock and the file's that are tried


def estimate_camera_rate(blocks: Iterable[tuple[np.ndarray, np.ndarray]]) -> float | None:
    """Return the distinct images per second if repeated frames distort the velocities, else None.

    Each block has the velocities (frames, 2, rows, columns) and the seconds (frames,) of consecutive frames.
    """
    rates: list[float] = []  # one per pause, so that long stretches count more
    intervals = 0
    for velocities, seconds in blocks:
        # A copy that `fps` adds has the time of its original.
        times, originals = np.unique(seconds, return_index=True)
        rows = velocities[originals].reshape(len(times), -1)
        for images in _stretches(rows, times):
            intervals += len(images) - 1
            gaps = [rows[first : last + 1] for first, last in pairwise(images) if last > first + 1]
            stalls = sum(map(_is_stall, gaps))
            pauses = stalls + sum(map(_is_recognised, gaps))
            if stalls >= MIN_STALLS and pauses >= MIN_PAUSES and (rate := _rate_of_stretch(times, images, stalls)):
                rates += [rate] * pauses

    if not rates or len(rates) < MIN_PAUSED_FRACTION * intervals:
        return None
    return median_low(rates)


def _rate_of_stretch(times: np.ndarray, images: np.ndarray, stalls: int) -> float | None:
    """Return the rate of the new images at these positions, if they have a rhythm or most are followed by a stall."""
    frames = np.arange(images[0], images[-1] + 1)
    rate, correlation = _fit_steady_camera(np.isin(frames, images), times[frames])
    if correlation >= MIN_CORRELATION:
        return rate
    if 2 * stalls <= len(images):
        return None
    # Without a rhythm, the longer intervals decide: too high a rate would still repeat frames.
    interval = float(np.quantile(np.diff(times[images]), 0.75))
    return RATE_STEP * round(1 / interval / RATE_STEP)


def _fit_steady_camera(is_new: np.ndarray, times: np.ndarray) -> tuple[float, float]:
    """Return the lowest rate whose new images correlate best with `is_new`, bool (frames,), and that correlation.

    Counting the images would overestimate the rate, since some repeats pass for new images.
    """
    step = np.diff(times).mean()
    edges = np.append(times[0] - step, times)
    phases = (np.arange(PHASES)[:, None] + 0.5) / PHASES
    observed = (is_new - is_new.mean()) / is_new.std()

    correlations = {}
    for rate in np.arange(RATE_STEP, min(1 / step, MAX_RATE), RATE_STEP).tolist():
        expected = np.diff(np.floor(rate * edges + phases)) > 0
        by_phase = (expected * observed).mean(axis=1) / np.maximum(expected.std(axis=1), 1e-6)
        correlations[rate] = round(float(by_phase.max()), 6)
    return max(correlations.items(), key=lambda pair: pair[1])


def _stretches(rows: np.ndarray, times: np.ndarray) -> Iterator[np.ndarray]:
    """Yield the positions of the new images in each stretch of motion."""
    amounts = np.sqrt(np.einsum("ij,ij->i", rows, rows))
    amounts[1:][amounts[1:] == amounts[:-1]] = 0  # a repeat that the extractor recognised
    is_new = amounts > 0
    for first in np.flatnonzero(is_new):
        stop = np.searchsorted(times, times[first] + MAX_INTERVAL)
        for last in range(first + 2, stop):
            between = STALL_RATIO * amounts[first + 1 : last].max()
            if between >= amounts[first]:
                break
            if between < amounts[last]:
                is_new[first + 1 : last] = False

    images = np.flatnonzero(is_new)
    if images.size:
        yield from np.split(images, np.flatnonzero(np.diff(times[images]) > MAX_INTERVAL) + 1)


def _is_recognised(rows: np.ndarray) -> bool:
    """Return whether the extractor repeated the first row in all those before the last."""
    return bool((rows[1:-1] == rows[0]).all())


def _is_stall(rows: np.ndarray) -> bool:
    """Return whether the motion of the first row is lost in those between, and continues in the last."""
    first, last = rows[0], rows[-1]
    if _is_recognised(rows):
        return False
    return bool(first @ last > MIN_SIMILARITY * np.linalg.norm(first) * np.linalg.norm(last))
