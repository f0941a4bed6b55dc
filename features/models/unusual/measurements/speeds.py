"""Local speeds in a video, and a model of the usual speed at each location.

Speeds are in shorter frame sides per second, averaged over a window about the size of a person.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import numpy as np
from scipy.ndimage import maximum_filter, uniform_filter

from features.extract.motion.camera import MIN_CAMERA_SPEED
from features.models.unusual.measurements.camera_motion import remove_camera_motion

WINDOW_CELLS = 4  # side of the averaging window, in cells: an eighth of the shorter frame side
GATED_WINDOW_CELLS = 3  # behind the noise gate no stray vectors need averaging out, so the window can be smaller
USUAL_SPEED_QUANTILE = 0.6  # the usual speed is this quantile of the speeds, weighted by distance covered
NEIGHBOURHOOD_CELLS = 5  # side of the neighbourhood, in cells, whose motion counts towards a location
MIN_SPEED = 0.01  # slower windows count as static
# Rain and compression flicker add slight motion everywhere. A window counts as moving only if it is this many times
# faster than this quantile of the frame's speeds.
NOISE_FACTOR, NOISE_QUANTILE = 3.0, 0.25
BORDER_CELLS = 2  # border cells ignored while the camera moves: their content is new, so its flow is unreliable
BINS_PER_LOG_UNIT = 8  # histogram bins per factor of e in speed
NUM_BINS = 60  # number of bins above the static threshold: up to 18 sides per second

# Perspective: a camera that looks down sees people nearer, and so faster, at the bottom of the frame. The slope of log
# speed over the frame height is shrunk towards 0, with a prior worth this many seconds of motion, and capped at 3.
SLOPE_PRIOR_SECONDS, MAX_SLOPE = 100.0, 3.0
# Prior on the usual speed for any camera, and its weight in seconds of motion. Without it, one person running through a
# static scene would define the usual speed.
PRIOR_SPEED, PRIOR_SECONDS = 0.15, 3.0
# After this many seconds of motion at a location, its own speeds weigh as much as the perspective model.
LOCATION_PRIOR_SECONDS = 60.0
MAX_LOG_DEVIATION = np.log(2)  # cap on a location's log deviation: one fast pass must not turn it into a road


def window_speeds(motion: Iterable[np.ndarray]) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield the window-averaged speeds (n, rows, columns) and the camera speed (n,) for each chunk of a video.

    motion  chunks of the `motion` feature, float32 (n, 2, rows, columns)
    """
    for chunk in motion:
        residual, camera = remove_camera_motion(chunk)
        speeds = np.hypot(residual[:, 0], residual[:, 1])
        speeds[_unreliable_border(camera, speeds.shape[1:])] = 0
        speeds = uniform_filter(speeds, (0, WINDOW_CELLS, WINDOW_CELLS), mode="constant")
        noise = NOISE_FACTOR * np.quantile(speeds, NOISE_QUANTILE, axis=(1, 2), keepdims=True)
        yield np.where(speeds > np.maximum(noise, MIN_SPEED), speeds, 0), camera


def gated_window_speeds(motion: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return what `window_speeds` yields, for a chunk of a `motion` feature with the noise gate.

    Vectors are averaged, not their lengths, so opposite motions cancel and a rigid object stands out from a crowd.
    """
    residual = motion.copy()
    camera = np.zeros(len(motion), np.float32)
    # Still cells are exactly 0. Where they are the majority, the camera is fixed.
    if (busy := motion.any(axis=1).mean(axis=(1, 2)) > 0.5).any():
        residual[busy], camera[busy] = remove_camera_motion(motion[busy])
        residual *= ~_unreliable_border(camera, motion.shape[2:])[:, None]
    mean = uniform_filter(residual, (0, 0, GATED_WINDOW_CELLS, GATED_WINDOW_CELLS), mode="constant")
    speeds = np.hypot(mean[:, 0], mean[:, 1])
    return np.where(speeds > MIN_SPEED, speeds, 0), camera


def _unreliable_border(camera_speeds: np.ndarray, grid: tuple[int, ...]) -> np.ndarray:
    """Return a mask (n, rows, columns) of the border cells of those frames in which the camera moves."""
    border = np.ones(grid, bool)
    border[BORDER_CELLS:-BORDER_CELLS, BORDER_CELLS:-BORDER_CELLS] = False
    return np.asarray((camera_speeds > MIN_CAMERA_SPEED)[:, None, None] & border)


@dataclass(frozen=True)
class SpeedHistograms:
    """Histograms of speed over logarithmic bins, counted in seconds.

    rows    float64 (rows, bins): per grid row, summed over its locations
    places  float64 (rows, columns, bins): per location, including its neighbourhood
    moving  seconds with any motion
    """

    rows: np.ndarray
    places: np.ndarray
    moving: float = 0.0

    @classmethod
    def none(cls) -> SpeedHistograms:
        """Return an empty histogram, to start a sum."""
        return cls(np.zeros(0), np.zeros(0))

    def __add__(self, other: SpeedHistograms) -> SpeedHistograms:
        if not self.rows.size:
            return other
        return SpeedHistograms(self.rows + other.rows, self.places + other.places, self.moving + other.moving)

    def __sub__(self, other: SpeedHistograms) -> SpeedHistograms:
        return SpeedHistograms(self.rows - other.rows, self.places - other.places, self.moving - other.moving)

    @classmethod
    def of(cls, speeds: np.ndarray, fps: float) -> SpeedHistograms:
        """Build histograms from the speeds (n, rows, columns) of consecutive frames, using per-second maxima."""
        _, rows, columns = speeds.shape
        starts = np.unique((np.arange(len(speeds)) / fps).astype(np.int64), return_index=True)[1]
        fastest = np.maximum.reduceat(speeds, starts, axis=0)
        near = maximum_filter(fastest, (0, NEIGHBOURHOOD_CELLS, NEIGHBOURHOOD_CELLS))
        by_row = _histogram(fastest, np.arange(rows)[:, None], rows)
        places = _histogram(near, np.arange(rows * columns).reshape(rows, columns), rows * columns)
        moving = float((fastest.max(axis=(1, 2)) > MIN_SPEED).sum())
        return cls(by_row, places.reshape(rows, columns, NUM_BINS), moving)


def _histogram(speeds: np.ndarray, groups: np.ndarray, count: int) -> np.ndarray:
    """Count speeds by bin for each index in `groups`. Returns float64 (count, bins)."""
    moving = speeds > MIN_SPEED
    bins = np.minimum(np.log(speeds[moving] / MIN_SPEED) * BINS_PER_LOG_UNIT, NUM_BINS - 1).astype(np.int64)
    group = np.broadcast_to(groups, speeds.shape)[moving]
    return np.bincount(group * NUM_BINS + bins, minlength=count * NUM_BINS).reshape(count, NUM_BINS).astype(np.float64)


_LOG_SPEEDS = np.log(MIN_SPEED) + (np.arange(NUM_BINS) + 0.5) / BINS_PER_LOG_UNIT  # log speed at each bin centre
_SPEEDS = np.exp(_LOG_SPEEDS)


def usual_speeds(passages: SpeedHistograms, by_place: bool = True) -> np.ndarray:
    """Estimate the usual speed of moving objects at each location, float64 (rows, columns).

    A per-row perspective model is refined by per-location deviations, unless `by_place` is False. These are strongly
    shrunk, because a wrong speed map is worse than none.
    """
    by_row = _fit_perspective(passages.rows, passages.moving)
    perspective = np.repeat(by_row[:, None], passages.places.shape[1], axis=1)
    if not by_place or not passages.places.any():
        return np.asarray(np.exp(perspective))
    residuals = _LOG_SPEEDS - perspective[..., None]
    counts = passages.places.sum(axis=2)
    median_residual = _weighted_quantile(residuals.reshape(-1), passages.places.reshape(-1), 0.5)
    median_bin = (passages.places.cumsum(axis=2) >= counts[..., None] / 2).argmax(axis=2)
    deviation = np.clip(_LOG_SPEEDS[median_bin] - perspective - median_residual, -MAX_LOG_DEVIATION, MAX_LOG_DEVIATION)
    return np.asarray(np.exp(perspective + counts / (counts + LOCATION_PRIOR_SECONDS) * deviation))


def _fit_perspective(counts: np.ndarray, moving: float) -> np.ndarray:
    """Fit the log usual speed as a linear function of the row, by quantile regression. Returns float64 (rows,).

    Speeds are weighted by the distance covered, so a person who lingers counts no more than one who passes through.
    """
    height = (np.arange(len(counts)) + 0.5) / len(counts) - 0.5
    if not counts.any():
        return np.full(len(counts), np.log(PRIOR_SPEED))
    row, speed = np.nonzero(counts)
    y, log_speeds = height[row], _LOG_SPEEDS[speed]
    distance = counts[row, speed] * _SPEEDS[speed]
    distance *= moving / distance.sum()
    slope = 0.0
    for _ in range(30):
        level = _weighted_quantile(log_speeds - slope * y, distance, USUAL_SPEED_QUANTILE)
        weight = distance / np.maximum(abs(log_speeds - level - slope * y), 1 / BINS_PER_LOG_UNIT)
        slope = float((weight @ (y * (log_speeds - level))) / (weight @ y**2 + SLOPE_PRIOR_SECONDS / 6))
        slope = min(max(slope, 0.0), MAX_SLOPE)
    level = (moving * level + PRIOR_SECONDS * np.log(PRIOR_SPEED)) / (moving + PRIOR_SECONDS)
    return np.asarray(level + slope * height)


def _weighted_quantile(values: np.ndarray, weights: np.ndarray, q: float) -> float:
    """Return the weighted quantile `q` of `values`."""
    order = np.argsort(values, kind="stable")
    sums = np.cumsum(weights[order])
    return float(values[order][np.searchsorted(sums, sums[-1] * q)])
