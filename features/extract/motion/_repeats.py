"""Correction of the velocities of a slow camera, whose file repeats each image.

A lossy encoder refines a repeated image, so the extractor takes it for a still scene: a steady speed of 15 is measured
as 30, 0, 30, 0. Such a stall shares the displacement of the frame that ends it. The distance travelled stays the same,
so a real stop of that length is only smoothed.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property

import numpy as np

MAX_INTERVAL = 0.61  # seconds between images; clocks and keyframes change a still scene once per second
MAX_STALL_FRAMES = 30  # a frame's result depends on no frame that is further away
STALL_RATIO = 3.0  # a stalled frame has this many times less motion than the frames before and after the stall
MIN_SIMILARITY = 0.2  # cosine between the velocities around a stall; noise and blinking lights have no direction


@dataclass(frozen=True)
class Step:
    """A frame's velocities (2, rows, columns), its time, and the seconds they cover: 0 for an exact repeat."""

    velocities: np.ndarray
    seconds: float
    elapsed: float

    @cached_property
    def amount(self) -> float:
        return float(np.linalg.norm(self.velocities)) if self.elapsed else 0.0


def spread_stalls(steps: Iterable[Step]) -> Iterator[np.ndarray]:
    """Yield each frame's velocities, with the mean over each stall and the frame that ends it."""
    recent: deque[Step] = deque(maxlen=MAX_STALL_FRAMES + 1)
    pending: list[np.ndarray] = []
    for step in steps:
        recent.append(step)
        pending.append(step.velocities)
        known = list(recent)
        while known and not known[-1].elapsed:  # an exact repeat copies the corrected velocities
            known.pop()
        if frames := _frames_since_image(known):
            # A camera at over half the sampling rate also has single images between stalls, which would be too fast.
            frames += bool(_frames_since_image(known[: -frames - 1]))
            first, *later = known[-frames - 1 :]
            displacement = np.sum([each.velocities * each.elapsed for each in later], axis=0)
            frames += len(recent) - len(known)
            pending[-frames:] = [displacement / np.float32(later[-1].seconds - first.seconds)] * frames
        if len(pending) > MAX_STALL_FRAMES:
            yield pending.pop(0)
    yield from pending


def _frames_since_image(recent: list[Step]) -> int:
    """Return the distance from the last frame back to the one before its longest stall; 0 if it ends no stall."""
    frames, stalled, is_lossy = 0, 0.0, False
    for distance in range(2, len(recent)):
        first, between, last = recent[-distance - 1], recent[-distance], recent[-1]
        stalled = max(stalled, STALL_RATIO * between.amount)
        is_lossy |= bool(between.elapsed)
        if stalled >= last.amount or last.seconds - first.seconds > MAX_INTERVAL:
            break
        goes_on = np.vdot(first.velocities, last.velocities) > MIN_SIMILARITY * first.amount * last.amount
        if is_lossy and stalled < first.amount and goes_on:
            frames = distance
    return frames
