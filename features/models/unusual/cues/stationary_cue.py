"""The stationary cue: something has appeared and stays, such as a bag, a fallen person or a stopped car."""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import ceil, expm1, log1p
from statistics import median

import cv2
import numpy as np
from scipy.ndimage import maximum_filter

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.models.unusual.blocks import Block
from features.models.unusual.cue import Cue, CueContext, Detections, Measurements, Statistics
from features.models.unusual.evidence import MIN_EVIDENCE_SECONDS
from features.models.unusual.measurements.background import ABSORB_SECONDS, KERNEL, BackgroundModel
from features.models.unusual.measurements.speeds import PRIOR_SECONDS
from features.models.unusual.measurements.static_regions import StaticRegion, find_static_regions, ramp
from features.models.unusual.return_period import ReturnPeriodModel

MAP_SHAPE = 24, 32  # cells of the map of usual stays, whatever the frame's aspect ratio
NEIGHBOURHOOD_CELLS = 5  # a stay in normal footage also counts this close to it
# A stay counts once it exceeds the longest normal one at its location by this factor. Usual stays then measure 0, and
# do not widen the tail for the rest of the frame. The base is added to both, and is the unit where nothing ever stays.
USUAL_FACTOR, BASE_SECONDS = 1.5, 1.0
MOTION_SECONDS = 1.0  # the camera's and a region's speed are medians over this time
TRAVEL_SECONDS = 3.0  # the shake of a mast averages out over this time, and a pan or a flight does not
# A plain surface can look unchanged while it moves. Confidence rises from 0 to 1 between these speeds.
SPEED_RANGE = 0.05, 0.015
# People stand about all the time, so the stay of a region counts less as its height grows to these multiples of its
# width.
UPRIGHT_RANGE, UPRIGHT_WEIGHT = (1.5, 2.5), 0.4
REFERENCE_AREA, MAX_SIZE_WEIGHT = 0.004, 2.0  # a stay counts with the fourth root of its area, relative to a small bag
ARRIVAL_SECONDS = 1.0  # a stay is dated from this long before the object came to rest, to include the fall or impact
MAX_OBJECTS = 3  # per frame
MIN_AMOUNT = 0.3  # weaker regions are mostly slow pedestrians, and would blur the ranking by other cues


class StationaryCue(Cue):
    """Measures the logarithm of how long an object has stayed, relative to the stays in normal footage there."""

    reasons = ("stationary object",)
    phrase = "something has been here for {:.0f} s"
    prior = ReturnPeriodModel(0.45, 0.28, 0.0)
    share = 0.5
    min_normal_seconds = 120.0
    min_evidence = MIN_EVIDENCE_SECONDS
    evidence_words = "people or vehicles passing or stopping"
    stays = True
    smoothed = False

    def __init__(self, statistics: Statistics, context: CueContext) -> None:
        super().__init__(statistics, context)
        self._usual = maximum_filter(statistics.get("stays", np.zeros(MAP_SHAPE)), NEIGHBOURHOOD_CELLS)
        self._finder = _RegionFinder()
        self._objects = np.zeros((0, 7))  # of the last thumbnail: x1, y1, x2, y2, amount, age, first frame
        self._first: int | None = None

    @classmethod
    def learn(cls, blocks: Sequence[Block], normal: bool) -> Statistics:
        """Map the longest stays, and count the seconds with any. Unless `normal`, a stay may be the anomaly itself."""
        stays, finder, confidences = np.zeros(MAP_SHAPE), _RegionFinder(), []
        for _, regions in (found for block in blocks if normal for found in finder.push(block)):
            confidences.append(max((region.confidence for region in regions), default=0.0))
            for region in regions:
                cells = stays[_cells(region, MAP_SHAPE)]
                np.maximum(cells, region.confidence * _weighted_stay(region), out=cells)
        occupied = sum(confidences) / max(1, len(confidences)) * sum(block.frames / block.fps for block in blocks)
        return {"stays": stays, "occupied": np.array([occupied])}

    @classmethod
    def merge(cls, one: Statistics, other: Statistics) -> Statistics:
        """Keep the longer stay at each location."""
        return {"stays": np.maximum(one["stays"], other["stays"]), "occupied": one["occupied"] + other["occupied"]}

    @classmethod
    def evidence(cls, statistics: Statistics, traffic: float) -> float:
        """Return the seconds in which anything passed or stayed. Where nothing passes, what stays is only light."""
        return traffic + (float(statistics.get("occupied", [0.0])[0]) if traffic >= PRIOR_SECONDS else 0.0)

    def measure(self, block: Block) -> Measurements:
        """Measure each thumbnail, and hold its objects until the next one."""
        self._first = block.first if self._first is None else self._first
        starts, found = [0], [self._objects]
        for frame, regions in self._finder.push(block):
            starts.append(frame)
            found.append(self._measure_regions(regions, block.first + frame, block.fps, self._first))
        self._objects = found[-1]
        held = [found[index] for index in np.searchsorted(starts, np.arange(block.frames), "right") - 1]
        frames = np.repeat(np.arange(block.frames), [len(objects) for objects in held])
        table = np.concatenate(held)
        amounts = np.zeros(block.frames)
        np.maximum.at(amounts, frames, table[:, 4])
        boxes = block.cell_boxes(table[:, :4], (1, 1))
        return Measurements(amounts, Detections.of(block.first + frames, boxes, *table[:, 4:].T))

    def _measure_regions(self, regions: Sequence[StaticRegion], frame: int, fps: float, first: int) -> np.ndarray:
        """Return the rows of the most unusual regions in the timeline's frame `frame`."""
        rows = []
        for region in regions:
            usual = USUAL_FACTOR * float(self._usual[_cells(region, MAP_SHAPE)].mean())
            excess = log1p(_weighted_stay(region) / BASE_SECONDS) - log1p(usual / BASE_SECONDS)
            if (amount := region.confidence * excess) >= MIN_AMOUNT:
                # A bag or a lying person is unusual anywhere; whether standing is depends on what others do here.
                if max(region.elongation, region.figure_elongation) >= UPRIGHT_RANGE[1]:
                    amount *= self.context.ranking_weight
                since = max(first, frame - round((region.age + ARRIVAL_SECONDS) * fps))
                rows.append((*region.box, amount, region.age, since))
        return np.reshape(sorted(rows, key=lambda row: -row[4])[:MAX_OBJECTS], (-1, 7))

    @classmethod
    def sensitivity(cls, amount: float) -> str:
        """Describe the stay of a small, clearly visible object at which alarms begin."""
        if amount > log1p(ABSORB_SECONDS / BASE_SECONDS):
            return "things often stay in this view, so a left bag raises no alarm"
        seconds = BASE_SECONDS * expm1(amount)
        return f"a bag left where nothing usually stays raises an alarm after about {seconds:.0f} s"


class _RegionFinder:
    """Runs the background model over the thumbnails of consecutive blocks."""

    def __init__(self) -> None:
        self._model: BackgroundModel | None = None
        self._time = 0.0
        self._recent: deque[tuple[np.ndarray, float]] = deque()  # the speeds and the camera speed of the last frames
        self._fields: deque[np.ndarray] = deque()  # the motion of the last `TRAVEL_SECONDS`

    def push(self, block: Block) -> Iterator[tuple[int, list[StaticRegion]]]:
        """Yield the index in the block of each thumbnail, and its regions."""
        thumbnails = block.thumbnails
        images = dict(zip(thumbnails.frames.tolist(), thumbnails.values, strict=True)) if thumbnails else {}
        monitored = None
        if thumbnails and block.ignored is not None:  # without the rim, into which the model blurs the blank
            monitored = cv2.erode(block.monitored(thumbnails.values.shape[1:]).view(np.uint8), KERNEL) > 0
        self._recent = deque(self._recent, maxlen=max(1, round(MOTION_SECONDS * block.fps)))
        self._fields = deque(self._fields, maxlen=max(1, round(TRAVEL_SECONDS * block.fps)))
        assert block.motion is not None
        for frame, motion in enumerate(zip(block.speeds, block.camera_speeds.tolist(), strict=True)):
            self._recent.append(motion)
            self._fields.append(block.motion[frame])
            if frame in images:
                yield frame, self._regions(images[frame], float(block.seconds[frame]), monitored)

    def _regions(self, image: np.ndarray, time: float, monitored: np.ndarray | None) -> list[StaticRegion]:
        elapsed, self._time = time - self._time, time
        camera_moves = median(camera for _, camera in self._recent) > MIN_CAMERA_SPEED
        if self._model is None or (camera_moves and self._camera_travels()):
            self._model = BackgroundModel(image)
            return []
        if not self._model.update(image, elapsed, camera_moves, monitored):
            return []
        return [self._discount_motion(region) for region in find_static_regions(self._model)]

    def _camera_travels(self) -> bool:
        """Return whether the view is shifting. Over plain ground, whatever slides into it would seem to arrive."""
        return bool(np.median(np.hypot(*np.mean(self._fields, axis=0))) > MIN_CAMERA_SPEED)

    def _discount_motion(self, region: StaticRegion) -> StaticRegion:
        cells = _cells(region, self._recent[-1][0].shape)
        speed = median(np.mean([speeds[cells] for speeds, _ in self._recent], axis=(1, 2)).tolist())
        return replace(region, confidence=region.confidence * ramp(speed, *SPEED_RANGE))


def _weighted_stay(region: StaticRegion) -> float:
    """Return a region's age in seconds, weighted by its size and shape."""
    size = min(float((region.area / REFERENCE_AREA) ** 0.25), MAX_SIZE_WEIGHT)
    return region.age * size * (1 - (1 - UPRIGHT_WEIGHT) * ramp(region.elongation, *UPRIGHT_RANGE))


def _cells(region: StaticRegion, grid: tuple[int, ...]) -> tuple[slice, slice]:
    """Return the cells of a grid over the frame that a region's box touches."""
    (x1, y1, x2, y2), (rows, columns) = region.box, grid
    return slice(int(y1 * rows), ceil(y2 * rows)), slice(int(x1 * columns), ceil(x2 * columns))
