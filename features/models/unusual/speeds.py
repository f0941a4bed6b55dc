"""Local speeds in a video, and a model of the usual speed at each location.

Speeds are in shorter frame sides per second, averaged over a window about the size of a person.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

import numpy as np
from scipy.ndimage import maximum_filter, uniform_filter

SHAKY = 0.01  # a camera whose median motion exceeds this, in shorter frame sides per second, is moving


def steadied(motion: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Estimate the camera's pan, rotation and zoom in each frame, and subtract them from the motion field.

    The similarity transform is estimated with medians. Most of a frame is static background, so people walking through
    it do not bias the estimate.

    motion  float32 (n, 2, rows, columns): x and y velocities, as in the `motion` feature

    Returns the residual velocities, with the same shape, and the median speed of the camera motion, (n,).
    """
    rows, columns = motion.shape[2:]
    step = max(1, min(rows, columns) // 3)
    (xx, yx), (xy, yy) = (
        _differences(motion, step, axis) for axis in (3, 2)
    )  # differences of (vx, vy) along x, along y
    zoom = _median(np.concatenate([xx, yy], axis=1)) / step
    rotation = _median(np.concatenate([yx, -xy], axis=1)) / step
    y, x = np.mgrid[:rows, :columns] - np.array([rows - 1, columns - 1])[:, None, None] / 2
    linear = np.stack(
        [_scale_plane(zoom, x) - _scale_plane(rotation, y), _scale_plane(rotation, x) + _scale_plane(zoom, y)], axis=1
    )
    shift = _median((motion - linear).reshape(len(motion), 2, -1))
    camera = (linear + shift[..., None, None]).astype(np.float32)
    return motion - camera, _median(np.hypot(camera[:, 0], camera[:, 1]).reshape(len(camera), -1))


def _differences(motion: np.ndarray, step: int, axis: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the differences in x and in y velocity between cells `step` apart along `axis`, (n, pairs) each."""
    count = motion.shape[axis] - step
    change = np.take(motion, range(step, step + count), axis) - np.take(motion, range(count), axis)
    return change[:, 0].reshape(len(change), -1), change[:, 1].reshape(len(change), -1)


def _scale_plane(factor: np.ndarray, plane: np.ndarray) -> np.ndarray:
    return np.asarray(factor[:, None, None] * plane)


def _median(values: np.ndarray) -> np.ndarray:
    return np.asarray(np.median(values, axis=-1))


WINDOW = 4  # side of the averaging window, in cells: an eighth of the shorter frame side
BRISK = 0.6  # the usual speed is this quantile of the speeds, weighted by distance covered
NEAR = 5  # side of the neighbourhood, in cells, whose motion counts towards a location
STILL = 0.01  # slower windows count as static
# Rain and compression flicker add slight motion everywhere. A window counts as moving only if it is this many times
# faster than this quantile of the frame's speeds.
NOISE, QUIET = 3.0, 0.25
EDGE = 2  # border cells ignored while the camera moves: their content is new, so its flow is unreliable
STEPS = 8  # histogram bins per factor of e in speed
FASTEST = 60  # number of bins above the static threshold: up to 18 sides per second

# Perspective: a camera that looks down sees people nearer, and so faster, at the bottom of the frame. The slope of log
# speed over the frame height is shrunk towards 0, with a prior worth this many seconds of motion, and capped at 3.
TILT_SECONDS, STEEPEST = 100.0, 3.0
# Prior on the usual speed for any camera, and its weight in seconds of motion. Without it, one person running through a
# static scene would define the usual speed.
ANYWHERE, ANYWHERE_SECONDS = 0.15, 3.0
# After this many seconds of motion at a location, its own speeds weigh as much as the perspective model.
PLACE_SECONDS = 60.0
FARTHEST = np.log(2)  # cap on a location's log deviation: one fast pass must not turn it into a road


def window_speeds(motion: Iterable[np.ndarray]) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield the window-averaged speeds (n, rows, columns) and the camera speed (n,) for each chunk of a video.

    motion  chunks of the `motion` feature, float32 (n, 2, rows, columns)
    """
    for chunk in motion:
        residual, camera = steadied(chunk)
        speeds = np.hypot(residual[:, 0], residual[:, 1])
        inner = np.zeros(speeds.shape[1:], bool)
        inner[EDGE:-EDGE, EDGE:-EDGE] = True
        speeds[(camera > SHAKY)[:, None, None] & ~inner] = 0
        speeds = uniform_filter(speeds, (0, WINDOW, WINDOW), mode="constant")
        noise = NOISE * np.quantile(speeds, QUIET, axis=(1, 2), keepdims=True)
        yield np.where(speeds > np.maximum(noise, STILL), speeds, 0), camera


@dataclass(frozen=True)
class Passages:
    """Histograms of speed over logarithmic bins, counted in seconds.

    rows    float64 (rows, bins): per grid row, summed over its locations
    places  float64 (rows, columns, bins): per location, including its neighbourhood
    moving  seconds with any motion
    """

    rows: np.ndarray
    places: np.ndarray
    moving: float = 0.0

    @classmethod
    def none(cls) -> "Passages":
        """Return an empty histogram, to start a sum."""
        return cls(np.zeros(0), np.zeros(0))

    def __add__(self, other: "Passages") -> "Passages":
        if not self.rows.size:
            return other
        return Passages(self.rows + other.rows, self.places + other.places, self.moving + other.moving)

    def __sub__(self, other: "Passages") -> "Passages":
        return Passages(self.rows - other.rows, self.places - other.places, self.moving - other.moving)

    @classmethod
    def of(cls, speeds: np.ndarray, fps: float) -> "Passages":
        """Build histograms from the speeds (n, rows, columns) of consecutive frames, using per-second maxima."""
        _, rows, columns = speeds.shape
        starts = np.unique((np.arange(len(speeds)) / fps).astype(np.int64), return_index=True)[1]
        fastest = np.maximum.reduceat(speeds, starts, axis=0)
        near = maximum_filter(fastest, (0, NEAR, NEAR))
        by_row = _histogram(fastest, np.arange(rows)[:, None], rows)
        places = _histogram(near, np.arange(rows * columns).reshape(rows, columns), rows * columns)
        moving = float((fastest.max(axis=(1, 2)) > STILL).sum())
        return cls(by_row, places.reshape(rows, columns, FASTEST), moving)


def _histogram(speeds: np.ndarray, groups: np.ndarray, count: int) -> np.ndarray:
    """Count speeds by bin for each index in `groups`. Returns float64 (count, bins)."""
    moving = speeds > STILL
    bins = np.minimum(np.log(speeds[moving] / STILL) * STEPS, FASTEST - 1).astype(np.int64)
    group = np.broadcast_to(groups, speeds.shape)[moving]
    return np.bincount(group * FASTEST + bins, minlength=count * FASTEST).reshape(count, FASTEST).astype(np.float64)


_LOG_SPEEDS = np.log(STILL) + (np.arange(FASTEST) + 0.5) / STEPS  # log speed at each bin centre
_SPEEDS = np.exp(_LOG_SPEEDS)


def usual_speeds(passages: Passages, by_place: bool = True) -> np.ndarray:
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
    deviation = np.clip(_LOG_SPEEDS[median_bin] - perspective - median_residual, -FARTHEST, FARTHEST)
    return np.asarray(np.exp(perspective + counts / (counts + PLACE_SECONDS) * deviation))


def _fit_perspective(counts: np.ndarray, moving: float) -> np.ndarray:
    """Fit the log usual speed as a linear function of the row, by quantile regression. Returns float64 (rows,).

    Speeds are weighted by the distance covered, so a person who lingers counts no more than one who passes through.
    """
    height = (np.arange(len(counts)) + 0.5) / len(counts) - 0.5
    if not counts.any():
        return np.full(len(counts), np.log(ANYWHERE))
    row, speed = np.nonzero(counts)
    y, log_speeds = height[row], _LOG_SPEEDS[speed]
    distance = counts[row, speed] * _SPEEDS[speed]
    distance *= moving / distance.sum()
    slope = 0.0
    for _ in range(30):
        level = _weighted_quantile(log_speeds - slope * y, distance, BRISK)
        weight = distance / np.maximum(abs(log_speeds - level - slope * y), 1 / STEPS)
        slope = float((weight @ (y * (log_speeds - level))) / (weight @ y**2 + TILT_SECONDS / 6))
        slope = min(max(slope, 0.0), STEEPEST)
    level = (moving * level + ANYWHERE_SECONDS * np.log(ANYWHERE)) / (moving + ANYWHERE_SECONDS)
    return np.asarray(level + slope * height)


def _weighted_quantile(values: np.ndarray, weights: np.ndarray, q: float) -> float:
    """Return the weighted quantile `q` of `values`."""
    order = np.argsort(values, kind="stable")
    sums = np.cumsum(weights[order])
    return float(values[order][np.searchsorted(sums, sums[-1] * q)])


def own_pace(passages: Passages, usual: np.ndarray) -> float:
    """Return a video's typical speed relative to the `usual` speeds (rows, columns), or 1 if nothing moves."""
    if not passages.rows.any():
        return 1.0
    by_row = np.log(usual).mean(axis=1)
    residuals = _LOG_SPEEDS - by_row[:, None]
    return float(np.exp(_weighted_quantile(residuals.ravel(), (passages.rows * _SPEEDS).ravel(), BRISK)))
