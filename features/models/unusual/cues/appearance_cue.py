"""The appearance cue: a part of the image that looks like nothing the camera has seen.

As in PatchCore (Roth et al., CVPR 2022), a patch is scored by the distance to its nearest neighbour in a memory, which
is a greedy coreset of the normal footage. The neighbour may be at any location, so traffic is not new wherever it goes.
"""

from collections import deque
from collections.abc import Sequence
from statistics import median

import numpy as np
from scipy.ndimage import label

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.extract.patches.stored import quantise, unit_vectors
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.evidence import MIN_EVIDENCE_SECONDS
from features.models.unusual.return_period import ReturnPeriodModel

MAX_MEMORY = 2048  # tokens
MIN_MEMORY_DISTANCE = 0.05  # a token that is closer than this to the memory adds nothing to it
# The images of this age are memory too. Otherwise a parked car or a new shadow would keep an alarm going for hours.
MIN_AGE_SECONDS, MAX_AGE_SECONDS = 9.5, 59.5
FIRST_IMAGES = 2  # without normal footage, these serve as the memory until others are old enough
BOX_LEVEL = 0.6  # a box covers the adjacent patches with this fraction of the highest novelty


class AppearanceCue(Cue):
    """Measures the cosine distance of the most novel patch that lasts for two images, less that of the median one."""

    reasons = ("new appearance",)
    prior = ReturnPeriodModel(0.23, 0.058, 0.0)
    share = 0.5
    min_normal_seconds = 60.0
    min_evidence = MIN_EVIDENCE_SECONDS
    smoothed = False

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._normal = [unit_vectors(statistics["memory"])] if "memory" in statistics else []
        self._past: deque[tuple[float, np.ndarray]] = deque()  # time and tokens of the recent images
        self._camera_speeds: deque[float] = deque()
        self._previous: tuple[int, np.ndarray] | None = None  # frame and novelty map of the last image
        self._object = np.zeros(6)  # of the last image: x1, y1, x2, y2 in fractions of the frame, amount, first frame

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Select the memory. Other than normal footage gives none, because it would contain the anomalies."""
        images = [image[block.monitored(image.shape)] for block in blocks for image in block.samples["patches"].values]
        return {"memory": _coreset(np.concatenate(images))} if normal and any(map(len, images)) else {}

    @classmethod
    def merge(cls, one: Statistics, other: Statistics) -> Statistics:
        """Select one bounded memory from two."""
        return {"memory": _coreset(unit_vectors(np.concatenate([one["memory"], other["memory"]])))}

    def measure(self, block: Block) -> Measurements:
        """Measure each image, and hold its object until the next one."""
        frames, tokens = block.samples["patches"]
        images = dict(zip(frames.tolist(), tokens, strict=True))
        rows = np.zeros((block.frames, 6))
        monitored = block.monitored(tokens.shape[1:])
        self._camera_speeds = deque(self._camera_speeds, maxlen=max(1, round(block.fps)))
        for frame, speed in enumerate(block.camera_speeds.tolist()):
            self._camera_speeds.append(speed)
            if frame in images:
                novelty = self._novelty(images[frame], float(block.seconds[frame]), monitored)
                self._find_object(block.first + frame, novelty)
            rows[frame] = self._object
        found = np.flatnonzero(rows[:, 4])
        boxes = block.cell_boxes(rows[found, :4], (1, 1))
        return Measurements(rows[:, 4], Detections.of(block.first + found, boxes, rows[found, 4], since=rows[found, 5]))

    def _novelty(self, image: np.ndarray, seconds: float, monitored: np.ndarray) -> np.ndarray:
        """Return each patch's distance to the memory, less the median, (rows, columns); then remember the image."""
        while self._past and seconds - self._past[0][0] > MAX_AGE_SECONDS:
            self._past.popleft()
        memory = self._normal + [tokens for time, tokens in self._past if seconds - time >= MIN_AGE_SECONDS]
        if not self._normal and len(memory) < FIRST_IMAGES <= len(self._past):
            memory = [self._past[index][1] for index in range(FIRST_IMAGES)]
        tokens = image[monitored]
        novelty = np.zeros(image.shape[:2])
        self._past.append((seconds, tokens))
        if not memory or not len(tokens) or median(self._camera_speeds) > MIN_CAMERA_SPEED:
            return novelty
        distances = 1 - np.max([(tokens @ part.T).max(axis=1) for part in memory], axis=0)
        # A change of light raises all distances.
        novelty[monitored] = np.maximum(distances - np.median(distances), 0)
        return novelty

    def _find_object(self, frame: int, novelty: np.ndarray) -> None:
        since, before = self._previous or (frame, np.zeros_like(novelty))
        self._previous, lasting = (frame, novelty), np.minimum(novelty, before)
        parts, _ = label(lasting >= BOX_LEVEL * lasting.max())
        rows, columns = np.nonzero(parts == parts.flat[lasting.argmax()])
        box = np.array([columns.min(), rows.min(), columns.max() + 1, rows.max() + 1]) / np.tile(parts.shape[::-1], 2)
        self._object = np.array([*box, lasting.max(), since])


def _coreset(tokens: np.ndarray) -> np.ndarray:
    """Select from unit vectors (n, channels) by farthest-point sampling, and return the selection as int8."""
    chosen, nearest = [0], tokens @ tokens[0]
    while len(chosen) < MAX_MEMORY and 1 - nearest.min() >= MIN_MEMORY_DISTANCE:
        chosen.append(int(nearest.argmin()))
        np.maximum(nearest, tokens @ tokens[chosen[-1]], out=nearest)
        nearest[chosen[-1]] = 1
    return quantise(tokens[chosen])
