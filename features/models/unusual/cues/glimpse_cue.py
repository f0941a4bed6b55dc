"""The glimpse cue: something small and fast, such as a distant runner, which optical flow catches only now and then.

The speed cue averages over a window and removes spikes, which erases such an object. This cue looks at single cells and
holds each peak. A single frame may be a flow error, so the cue ranks events but never raises an alarm.
"""

from collections import deque
from collections.abc import Sequence

import numpy as np

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.cues.speed_cue import peak_region
from features.models.unusual.measurements.perspective import count_objects, usual_speed_by_row
from features.models.unusual.return_period import ReturnPeriodModel

HOLD_SECONDS = 0.8
MAX_RATIO = 3.0  # a higher peak is no better evidence, and must not outrank a lasting event
SLOPE_PENALTY = 0.03  # weaker than for the speed cue, since only normal footage is fitted


class GlimpseCue(Cue):
    """Measures the recent peak of any cell's speed, as a multiple of the usual speed in normal footage."""

    reasons = ("brief fast movement",)
    prior = ReturnPeriodModel(1.6, 0.2, 0.0)
    min_normal_seconds = np.inf

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        objects = statistics["objects"]
        moving = float(statistics["moving"][0])
        self._usual = usual_speed_by_row(objects, moving, SLOPE_PENALTY)[:, None]
        self._peaks: deque[tuple[float, np.ndarray]] = deque()  # ratio and box of the last frames, latest first

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Count the seconds of moving objects by row and cell speed, and the seconds with any motion."""
        speeds = np.concatenate([_cell_speeds(block) for block in blocks])
        fps = blocks[0].fps
        return {"objects": count_objects(speeds, fps), "moving": np.array([speeds.any(axis=(1, 2)).sum() / fps])}

    def measure(self, block: Block) -> Measurements:
        """Hold each frame's highest ratio, with a box around it. Without normal footage, noise is unknown."""
        amounts, boxes = np.zeros(block.frames), np.zeros((block.frames, 4))
        if not self.context.normal_seconds:
            return Measurements(amounts, Detections.none())
        self._peaks = deque(self._peaks, maxlen=max(1, round(HOLD_SECONDS * block.fps)))
        for frame, ratios in enumerate(_cell_speeds(block) / self._usual):
            peak = min(float(ratios.max()), MAX_RATIO)
            self._peaks.appendleft((peak, peak_region(ratios) if peak > 1 else np.zeros(4)))
            amounts[frame], boxes[frame] = max(self._peaks, key=lambda held: held[0])
        fast = np.flatnonzero(amounts > 1)
        pixels = block.cell_boxes(boxes[fast], block.speeds.shape[1:])
        return Measurements(amounts, Detections.of(block.first + fast, pixels, amounts[fast]))


def _cell_speeds(block: Block) -> np.ndarray:
    """Return each cell's speed (n, rows, columns). Only gated motion of a fixed camera is reliable in a single cell."""
    assert block.motion is not None
    reliable = block.gated & (block.camera_speeds <= MIN_CAMERA_SPEED)
    return np.asarray(np.hypot(block.motion[:, 0], block.motion[:, 1]) * reliable[:, None, None])
