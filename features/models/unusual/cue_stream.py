"""The one path from blocks to a cue's final measurements, shared by calibration and all kinds of scoring."""

from dataclasses import replace

import numpy as np

from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, Detections, Measurements
from features.models.unusual.smoothing import StreamSmoother

MAX_SPIKE_FACTOR = 3.0  # an object that exceeds the smoothed measurement by this factor is an error, and is dropped


class CueStream:
    """Runs a cue over a timeline: measures, applies the users' marks, and smooths.

    Results are collected until `take` removes them. `first` is the first frame not yet taken, and `ready` the number
    of final frames from there on.
    """

    def __init__(self, name: str, cue: Cue, first: int, fps: float, shape: tuple[int, int]) -> None:
        self.name, self.cue, self.first = name, cue, first
        self._size, self._measured = np.array(shape[::-1]), first
        self._smoother = StreamSmoother(round(fps, 2)) if cue.smoothed else None
        self._amounts, self._objects = np.zeros(0), Detections.none(len(cue.reasons))
        self._evidence: np.ndarray | None = None
        self._series: dict[str, np.ndarray] = {}

    @property
    def ready(self) -> int:
        """The number of frames that `take` can return."""
        return len(self._amounts)

    def push(self, block: Block) -> None:
        """Measure the next block, which must be aligned."""
        self._add(self.cue.measure(block), last=False)

    def finish(self) -> None:
        """End the timeline, so that all frames become ready."""
        self._add(self.cue.finish(), last=True)

    def take(self, count: int) -> Measurements:
        """Remove and return the results of the next `count` frames."""
        stop = self.first + count
        amounts, self._amounts = self._amounts[:count], self._amounts[count:]
        taken = self._objects.frames < stop
        objects, self._objects = self._objects.only(taken), self._objects.only(~taken)
        if self._smoother:
            objects = objects.only(objects.amounts <= MAX_SPIKE_FACTOR * amounts[objects.frames - self.first])
        evidence = None
        if self._evidence is not None:
            taken = self._evidence[:, 0] < stop
            evidence, self._evidence = self._evidence[taken], self._evidence[~taken]
        series = {name: values[:count] for name, values in self._series.items()}
        self._series = {name: values[count:] for name, values in self._series.items()}
        self.first = stop
        return Measurements(amounts, objects, evidence, series)

    def _add(self, found: Measurements, last: bool) -> None:
        if not self.cue.mark_field:
            found = self._with_evidence(self._without_marked(found))
        self._measured += len(found.amounts)
        amounts = self._smoother.push(found.amounts, last) if self._smoother else found.amounts
        self._amounts = np.concatenate([self._amounts, amounts])
        self._objects = Detections.joined([self._objects, found.objects])
        if found.evidence is not None:
            earlier = [] if self._evidence is None else [self._evidence]
            self._evidence = np.concatenate([*earlier, found.evidence])
        for name, values in found.series.items():
            self._series[name] = np.concatenate([self._series.get(name, np.zeros(0)), values])

    def _without_marked(self, found: Measurements) -> Measurements:
        """Drop the objects that users marked as normal. Their frames fall to the highest remaining object."""
        objects = found.objects
        marked = self.cue.context.feedback.covers(self.name, self._centres(objects), objects.amounts)
        if not marked.any():
            return found
        kept = objects.only(~marked)
        amounts = found.amounts.copy()
        highest = np.zeros(len(found.amounts))
        np.maximum.at(highest, kept.frames - self._measured, kept.amounts)
        changed = objects.frames[marked] - self._measured
        amounts[changed] = np.minimum(amounts, highest)[changed]
        return replace(found, amounts=amounts, objects=kept)

    def _with_evidence(self, found: Measurements) -> Measurements:
        if not self.cue.calibrated:
            return found
        high = found.objects.only(found.objects.amounts > self.cue.context.mark_level)
        return replace(found, evidence=np.column_stack([high.frames, self._centres(high), high.amounts]))

    def _centres(self, objects: Detections) -> np.ndarray:
        """Return the box centres in fractions of the frame, (k, 2)."""
        return np.asarray((objects.boxes[:, :2] + objects.boxes[:, 2:]) / 2 / self._size)
