"""Correction of the velocities of a slow camera, whose file repeats its images.

A lossy encoder refines a repeated image, so the extractor takes it for a still scene. And a file shows an image only at
its next frame, so the times between images are wrong. A camera of 7.5 fps, sampled at 10 fps, turns a steady speed of
15 into 20, 20, 0, 20. The mean is right over each *cycle*: a stall, the image that ends it, and the images since the
previous stall. A real stop of that length is only smoothed.
"""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

MAX_CYCLE_SECONDS = 0.61  # clocks and keyframes change a still scene once per second
MIN_CYCLE_FRAMES = 3  # the time of an image is wrong by up to a frame, which would distort a shorter cycle too much
MAX_CYCLE_FRAMES = 30  # a frame's result depends on no frame that is further away
STALL_RATIO = 2.5  # a stalled frame has this many times less motion than the frames before and after the stall
MIN_SIMILARITY = 0.2  # cosine between the velocities around a stall; noise and blinking lights have no direction
ELAPSED = "elapsed"  # the array of each `Step.elapsed`, which only the `motion` of a live chunk has


@dataclass(frozen=True)
class Step:
    """A frame's velocities (2, rows, columns), its time, and the seconds they cover: 0 for an exact repeat."""

    velocities: np.ndarray
    seconds: float
    elapsed: float

    @cached_property
    def amount(self) -> float:
        """The norm of the velocities that were measured in this frame."""
        return float(np.linalg.norm(self.velocities)) if self.elapsed else 0.0

    def continues(self, earlier: Step) -> bool:
        """Return whether both frames move in the same direction, and are close enough for one cycle."""
        norms = self.amount * earlier.amount
        if not norms or self.seconds - earlier.seconds > MAX_CYCLE_SECONDS:
            return False
        return bool(np.vdot(self.velocities, earlier.velocities) > MIN_SIMILARITY * norms)


class StallSpreader:
    """Gives each frame of a cycle its mean velocities, in a stream of frames."""

    def __init__(self) -> None:
        self._recent: deque[Step] = deque(maxlen=MAX_CYCLE_FRAMES + 1)
        self._pending: list[np.ndarray] = []

    def push(self, step: Step) -> list[np.ndarray]:
        """Add the next frame, and return the velocities of the frames that no later cycle can reach."""
        self._recent.append(step)
        self._pending.append(step.velocities)

        steps = list(self._recent)
        while len(steps) > 1 and not steps[-1].elapsed and steps[-1].velocities.any():
            steps.pop()  # an exact repeat holds the velocities of its image, so it gets their correction too
        if frames := _cycle_length(steps):
            changed = frames if step.elapsed else 1
            self._pending[-changed:] = [_mean_velocities(steps[-frames - 1 :])] * changed

        reachable = sum(step.seconds - each.seconds <= MAX_CYCLE_SECONDS for each in self._recent)
        final = self._pending[:-reachable]
        del self._pending[:-reachable]
        return final

    def finish(self) -> list[np.ndarray]:
        """Return the velocities of the remaining frames."""
        return self._pending


def spread_stalls(steps: Iterable[Step]) -> Iterator[np.ndarray]:
    """Yield the corrected velocities of each frame of a video."""
    spreader = StallSpreader()
    for step in steps:
        yield from spreader.push(step)
    yield from spreader.finish()


def _mean_velocities(steps: Sequence[Step]) -> np.ndarray:
    """Return the displacement from the first frame to the last, per second."""
    displacement = np.sum([step.velocities * step.elapsed for step in steps[1:]], axis=0)
    return np.asarray(displacement / np.float32(steps[-1].seconds - steps[0].seconds))


def _cycle_length(steps: Sequence[Step]) -> int:
    """Return the number of frames in the cycle that ends with the last one; 0 if that ends no stall."""
    last = steps[-1]
    frames = _stall_length(steps)
    while 0 < frames < len(steps) - 1:
        previous_stall = _stall_length(steps[:-frames])
        if previous_stall and frames >= MIN_CYCLE_FRAMES:
            break
        longer = frames + (previous_stall or 1)
        before = steps[-longer - 1]
        if STALL_RATIO * before.amount < last.amount or not last.continues(before):
            break
        frames = longer
    return frames


def _stall_length(steps: Sequence[Step]) -> int:
    """Return the distance from the last frame back to the one before its longest stall; 0 if it ends no stall."""
    last = steps[-1]
    frames = 0
    stalled = 0.0
    for distance in range(2, len(steps)):
        stalled = max(stalled, STALL_RATIO * steps[-distance].amount)
        if stalled >= last.amount:
            break
        before = steps[-distance - 1]
        is_stall = steps[-2].seconds > before.seconds  # the copies that `fps` adds have their image's true time
        if is_stall and stalled < before.amount and last.continues(before):
            frames = distance
    return frames
