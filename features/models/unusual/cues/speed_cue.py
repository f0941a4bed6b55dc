"""The speed cue: the speed of anything that moves, as a multiple of the usual speed at its location."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np
from scipy.ndimage import label

from features.models.base import Features
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.measurements.camera_motion import camera_moves
from features.models.unusual.measurements.fast_pass import FastPassHold
from features.models.unusual.measurements.perspective import count_objects, usual_speed_by_row
from features.models.unusual.measurements.speeds import PRIOR_SECONDS, SpeedHistograms, usual_speeds, window_speeds
from features.models.unusual.measurements.traffic import find_traffic
from features.models.unusual.return_period import ReturnPeriodModel
from features.store.arrays.lazy import LazyArray

CHUNK_FRAMES = 500  # number of frames held in memory at a time
CAMERA_MOVES_REMARK = "the camera is moving; only motion relative to the background is scored"
NO_MOTION_REMARK = "nothing moved; people who stand or lie still from the first frame are not detected"


class SpeedCue(Cue):
    """Measures each frame's highest ratio of speed to `usual`, the usual speed of each cell (rows, columns or 1)."""

    reasons = ("too fast",)
    # Rounded up from the medians over the normal footage of 11 cameras, 1.35 and 0.17.
    prior = ReturnPeriodModel(1.5, 0.2, 0.0)
    # Without normal footage the usual speed is a rough guess, which anyone near the camera far exceeds.
    ranking = ReturnPeriodModel(1.5, 0.6, 0.0)
    min_evidence = PRIOR_SECONDS  # from there on, the usual speed is more observed than assumed
    uncalibrated_reason = "movement"
    relative = True
    mark_field = "speeds"

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._hold: FastPassHold | None = None
        moving = float(statistics["moving"][0])
        if "objects" in statistics:
            self.usual = usual_speed_by_row(statistics["objects"], moving)[:, None]
        else:  # a version 2 model, whose tail was calibrated with its map
            histograms = SpeedHistograms(statistics["rows"], statistics["passages"], moving)
            self.usual = usual_speeds(histograms, by_place=context.normal_seconds > 0)

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Count the seconds of objects on the paths of traffic, by row and speed, and the seconds of that traffic."""
        traffic = find_traffic(blocks)
        speeds = np.concatenate([block.speeds for block in blocks]) * traffic.peaks
        return {"objects": count_objects(speeds, blocks[0].fps), "moving": np.array([traffic.seconds])}

    def measure(self, block: Block) -> Measurements:
        """Measure the speed ratios, with a box around the peak of each frame that is faster than usual."""
        assert block.motion is not None
        speeds, grid = block.speeds, block.speeds.shape[1:]
        ratios = self.context.feedback.times(speeds / self.usual, speeds)
        maxima, boxes = self._peaks(block, ratios)
        fast = np.flatnonzero(maxima > 1)
        frames, rows, columns = np.nonzero(ratios > self.context.mark_level)
        positions = (np.column_stack([columns, rows]) + 0.5) / grid[::-1]
        return Measurements(
            maxima,
            Detections.of(block.first + fast, block.cell_boxes(boxes[fast], grid), maxima[fast], maxima[fast]),
            np.column_stack([block.first + frames, positions, speeds[frames, rows, columns]]),
            {"fastest": speeds.max(axis=(1, 2)), "camera": camera_moves(block.motion, block.camera_speeds) * 1.0},
        )

    def _peaks(self, block: Block, ratios: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Return each frame's highest ratio (n,), and its box in cells (n, 4) if the ratio exceeds 1."""
        maxima = ratios.max(axis=(1, 2))
        boxes = np.zeros((block.frames, 4))
        for frame in np.flatnonzero(maxima > 1):
            boxes[frame] = peak_region(ratios[frame])
        if not block.gated:  # unverified flow can be wrong for several frames in a row
            return maxima, boxes
        self._hold = self._hold or FastPassHold(round(block.fps, 2))
        return self._hold.push(maxima, boxes, block.speeds.max(axis=(1, 2)))

    @classmethod
    def sensitivity(cls, amount: float) -> str:
        """Describe the speed at which alarms begin."""
        return f"alarms begin at about {amount:.1f} times the usual speed"

    @classmethod
    def summarise(cls, video: Features, series: Mapping[str, np.ndarray]) -> dict[str, Any]:
        """Remark on a moving camera, or on a video without motion."""
        if series["camera"].mean() > 0.5:
            return {"remarks": [CAMERA_MOVES_REMARK]}
        return {} if series["fastest"].any() else {"remarks": [NO_MOTION_REMARK]}


def iter_speeds(motion: LazyArray) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield the window speeds and camera speeds of a stored `motion` array in chunks."""
    return window_speeds(motion[start : start + CHUNK_FRAMES] for start in range(0, motion.shape[0], CHUNK_FRAMES))


def peak_region(times: np.ndarray) -> np.ndarray:
    """Return the box x1, y1, x2, y2, in cells, of the connected region above half of the peak speed ratio."""
    parts, _ = label(times >= times.max() / 2)
    rows, columns = np.nonzero(parts == parts.flat[times.argmax()])
    return np.array([columns.min(), rows.min(), columns.max() + 1, rows.max() + 1], np.float64)
