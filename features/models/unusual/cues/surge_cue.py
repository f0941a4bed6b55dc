"""The surge cue: far more movement than in the last minute, as in a panic or a fight."""

from collections.abc import Sequence
from math import exp

import numpy as np

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.cues.speed_cue import peak_region
from features.models.unusual.evidence import MIN_EVIDENCE_SECONDS
from features.models.unusual.measurements.static_regions import ramp
from features.models.unusual.return_period import ReturnPeriodModel

PAST_SECONDS, MIN_PAST_SECONDS = 60.0, 5.0
GAP_SECONDS = 2.0  # the past ends this long ago, so that a surge is not compared with its own start
PAST_QUANTILE, NORMAL_QUANTILE = 0.9, 0.95
# The first person in an empty scene is not a surge. A frame is busy if this fraction of it moves, and the measurement
# fades in as the fraction of busy frames in the past rises through this range.
BUSY_AREA, BUSY_RANGE = 0.05, (0.6, 0.9)
ENERGY_BINS = np.geomspace(1e-6, 10.0, 113)  # upper edges: 16 for each factor of 10


class SurgeCue(Cue):
    """Measures the log ratio of the motion energy to its high values in the last minute and in normal footage."""

    reasons = ("sudden movement",)
    phrase = "{:.1f} times as much movement as in the last minute"
    prior = ReturnPeriodModel(0.5, 0.33, 0.0)
    share = 0.25
    min_normal_seconds = 120.0
    min_evidence = MIN_EVIDENCE_SECONDS

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        counts = np.cumsum(statistics["energies"])
        self._normal = float(ENERGY_BINS[np.searchsorted(counts, NORMAL_QUANTILE * counts[-1])])
        self._energies, self._busy = np.zeros(0), np.zeros(0, bool)

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Count the seconds of normal footage by motion energy."""
        seconds = np.zeros(len(ENERGY_BINS))
        if normal:
            for block in blocks:
                np.add.at(seconds, np.searchsorted(ENERGY_BINS[:-1], _motion_energy(block)), 1 / block.fps)
        return {"energies": seconds}

    def measure(self, block: Block) -> Measurements:
        """Compare each frame with its past, and put a box around the strongest movement."""
        energies = _motion_energy(block)
        kept = len(self._energies)
        longest, shortest, gap = (round(each * block.fps) for each in (PAST_SECONDS, MIN_PAST_SECONDS, GAP_SECONDS))
        history = np.concatenate([self._energies, energies])
        busy = np.concatenate([self._busy, (block.speeds > 0).mean(axis=(1, 2)) > BUSY_AREA])
        self._energies, self._busy = history[-longest:], busy[-longest:]
        amounts, ratios = np.zeros((2, block.frames))
        # A moving camera changes what is in view, and its parallax looks like movement.
        for frame in np.flatnonzero((energies > self._normal) & (block.camera_speeds <= MIN_CAMERA_SPEED)).tolist():
            past = slice(max(0, kept + frame - longest), max(0, kept + frame - gap))
            if past.stop - past.start >= max(1, shortest) and (weight := ramp(busy[past].mean(), *BUSY_RANGE)):
                recent = _quantile(history[past], PAST_QUANTILE)
                ratios[frame] = energies[frame] / recent
                amounts[frame] = weight * max(0.0, np.log(energies[frame] / max(recent, self._normal)))
        frames = np.flatnonzero(amounts)
        boxes = np.array([peak_region(block.speeds[frame]) for frame in frames])
        boxes = block.cell_boxes(boxes, block.speeds.shape[1:])
        return Measurements(amounts, Detections.of(block.first + frames, boxes, amounts[frames], ratios[frames]))

    @classmethod
    def sensitivity(cls, amount: float) -> str:
        """Describe the surge at which alarms begin."""
        return f"in a busy scene, alarms begin at about {exp(min(amount, 10)):.0f} times the recent movement"


def _motion_energy(block: Block) -> np.ndarray:
    """Return the mean squared speed of each frame, float64 (n,)."""
    return np.asarray(np.square(block.speeds).mean(axis=(1, 2)), np.float64)


def _quantile(values: np.ndarray, fraction: float) -> float:
    """Return a quantile without interpolation, which is many times faster than `np.quantile`."""
    rank = int(fraction * len(values))
    return float(np.partition(values, rank)[rank])
