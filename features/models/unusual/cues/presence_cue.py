"""The presence cue: movement where nothing moves in normal footage."""

from collections.abc import Sequence

import numpy as np
from scipy.ndimage import distance_transform_edt, label

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.return_period import ReturnPeriodModel

MIN_SPEED = 0.02  # in shorter frame sides per second; twice what counts as movement in normal footage
MAX_MOVING_AREA = 0.5  # if more of the frame moves, the cause is the light, the weather or the camera
# A location is in use if it has moved for this many seconds, and for this fraction of the normal footage. Without the
# fraction, a day of birds and insects would put every location in use.
MIN_USE_SECONDS, MIN_USE_FRACTION = 0.5, 0.0005
MAX_DISTANCE = 0.4  # in shorter frame sides: beyond this, one unused location is like another
# Short footage shows only some of the usual paths. At this duration, a distance counts half.
HALF_WEIGHT_SECONDS = 120.0
PERSISTENCE_SECONDS = 1.5  # a bird or a flash of headlights is gone sooner


class PresenceCue(Cue):
    """Measures how far lasting movement is from the locations that are in use in normal footage."""

    reasons = ("movement in an unused area",)
    prior = ReturnPeriodModel(0.04, 0.02, 0.0)
    share = 0.25
    min_normal_seconds = min_evidence = 180.0  # only traffic shows which paths are in use

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        seconds = context.normal_seconds
        unused = statistics["moving"] < max(MIN_USE_SECONDS, MIN_USE_FRACTION * seconds)
        cells = np.full(unused.shape, np.inf) if unused.all() else distance_transform_edt(unused)
        weight = seconds / (seconds + HALF_WEIGHT_SECONDS)
        self._distances = weight * np.minimum(cells / min(unused.shape), MAX_DISTANCE)
        self._recent = np.zeros(0)

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Count the seconds of movement at each location."""
        return {"moving": np.sum([_moving_cells(block, 0).sum(axis=0) / block.fps for block in blocks], axis=0)}

    def measure(self, block: Block) -> Measurements:
        """Measure the distance that movement has kept for a while, with a box around the farthest."""
        if not self._distances.any():
            return Measurements(np.zeros(block.frames), Detections.none())
        moving = _moving_cells(block, MIN_SPEED)
        length = max(1, round(PERSISTENCE_SECONDS * block.fps))
        distances = moving * self._distances
        self._recent = np.concatenate([np.zeros(length), self._recent[-length:], distances.max(axis=(1, 2))])
        # The lower quartile, unlike the minimum, bridges a frame in which the flow fails.
        windows = np.lib.stride_tricks.sliding_window_view(self._recent, length)[-block.frames :]
        amounts = np.minimum(np.sort(windows, axis=1)[:, length // 4], self._recent[-block.frames :])
        frames = np.flatnonzero(amounts)
        boxes = np.array([_region(moving[frame], int(distances[frame].argmax())) for frame in frames])
        boxes = block.cell_boxes(boxes, moving.shape[1:])
        now = block.first + frames
        return Measurements(amounts, Detections.of(now, boxes, amounts[frames], since=now - length * 3 // 4))


def _moving_cells(block: Block, speed: float) -> np.ndarray:
    """Return where something in the scene is faster than `speed`, bool (n, rows, columns)."""
    moving = block.speeds > speed
    local = (moving.mean(axis=(1, 2)) <= MAX_MOVING_AREA) & (block.camera_speeds <= MIN_CAMERA_SPEED)
    return np.asarray(moving & local[:, None, None])


def _region(moving: np.ndarray, cell: int) -> np.ndarray:
    """Return the box x1, y1, x2, y2, in cells, of the connected movement around a flat cell index."""
    parts, _ = label(moving)
    rows, columns = np.nonzero(parts == parts.flat[cell])
    return np.array([columns.min(), rows.min(), columns.max() + 1, rows.max() + 1], np.float64)
