"""Detection of a slow camera's repeated frames in stored velocities.

A lossy encoder refines a repeated image, so the extractor takes it for a still scene: a steady speed of 15 is stored
as 30, 0, 30, 0. One such stall may be a real stop. Only their rhythm shows a camera that is slower than its file.
"""

from collections.abc import Iterable, Iterator
from itertools import pairwise

import numpy as np

MAX_INTERVAL = 0.61  # seconds between images; clocks and keyframes change a still scene once per second
STALL_RATIO = 3.0  # a stalled frame has this many times less motion than the frames before and after the stall
MIN_SIMILARITY = 0.2  # cosine between the velocities around a stall; noise and blinking lights have no direction
MIN_STALLS = 4  # in one stretch of motion
MIN_STALLED_FRACTION = 0.1  # of all intervals between images with motion
SPAN = 4  # intervals that are measured together, since each alone is rounded to whole frames
SPAN_TOLERANCE = 0.21  # one frame in five
MIN_REGULAR_FRACTION = 0.6


def estimate_camera_rate(blocks: Iterable[tuple[np.ndarray, np.ndarray]]) -> float | None:
    """Return the distinct images per second if repeated frames distort the velocities, else None.

    Each block has the velocities (frames, 2, rows, columns) and the seconds (frames,) of consecutive frames.
    """
    spans: list[float] = []
    stalls = 0
    intervals = 0
    for velocities, seconds in blocks:
        # A copy that `fps` adds has the time of its original.
        times, originals = np.unique(seconds, return_index=True)
        rows = velocities[originals].reshape(len(times), -1)
        for images in _stretches(rows, times):
            intervals += len(images) - 1
            count = sum(_is_stall(rows[first : last + 1]) for first, last in pairwise(images))
            if count >= MIN_STALLS and (2 * count > len(images) or _is_regular(images)):
                stalls += count
                spans += _spans(times[images]).tolist()

    if not spans or stalls < MIN_STALLED_FRACTION * intervals:
        return None
    # The median is a whole number of frames, and the mean of all spans would count missed images.
    typical = np.isclose(spans, sorted(spans)[len(spans) // 2], rtol=SPAN_TOLERANCE)
    return SPAN / float(np.mean(spans, where=typical))


def _spans(values: np.ndarray) -> np.ndarray:
    """Return the distance from each image's time or position to that of the image `SPAN` later."""
    return np.asarray(values[SPAN:] - values[:-SPAN])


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


def _is_stall(rows: np.ndarray) -> bool:
    """Return whether the motion of the first row is lost in those between, and continues in the last."""
    first, last = rows[0], rows[-1]
    if (rows[1:-1] == first).all():
        return False
    return bool(first @ last > MIN_SIMILARITY * np.linalg.norm(first) * np.linalg.norm(last))


def _is_regular(images: np.ndarray) -> bool:
    """Return whether most spans have repeats and the same number of frames, up to rounding."""
    spans = _spans(images)
    counts = np.bincount(spans[spans > SPAN])
    return bool((counts[1:] + counts[:-1]).max() >= MIN_REGULAR_FRACTION * len(spans))
