"""The correction of a slow camera's velocities in a stream, whose cycles reach across chunks."""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import replace

import numpy as np

from features.extract.motion.recipe import MotionExtractor
from features.extract.motion.repeats import ELAPSED, StallSpreader, Step
from features.models.unusual.blocks import Block
from features.store.arrays.specs import ArraySpec
from features.store.artifact import ArtifactWriter


class ChunkMotionExtractor(MotionExtractor):
    """Writes a chunk's uncorrected velocities, and the seconds that they cover, for a `BlockCorrector`."""

    def _corrected(self, steps: Iterable[Step], out: ArtifactWriter) -> Iterator[np.ndarray]:
        measured = list(steps)
        out.add(ArraySpec(ELAPSED, "float64", ()))
        out.append(ELAPSED, np.array([step.elapsed for step in measured]))
        return (step.velocities for step in measured)


class BlockCorrector:
    """Holds the frames of one timeline until their velocities are final."""

    def __init__(self) -> None:
        self._spreader = StallSpreader()
        self._held: deque[Block] = deque()

    def push(self, block: Block) -> list[Block]:
        """Add the next block, and return those that are now final."""
        if block.motion is None or block.elapsed is None:
            return [block]
        self._held.append(block)
        steps = map(Step, block.motion, block.seconds.tolist(), block.elapsed.tolist(), strict=True)
        return list(self._release([row for step in steps for row in self._spreader.push(step)]))

    def finish(self) -> list[Block]:
        """End the timeline, and return the remaining blocks."""
        return list(self._release(self._spreader.finish()))

    def _release(self, velocities: list[np.ndarray]) -> Iterator[Block]:
        """Yield the oldest held frames, with these velocities."""
        while velocities:
            block = self._held.popleft()
            count = min(block.frames, len(velocities))
            if count < block.frames:
                self._held.appendleft(block.part(count, block.frames))
            yield replace(block.part(0, count), motion=np.stack(velocities[:count]), elapsed=None)
            velocities = velocities[count:]
