"""Regions of foreground at rest, and the tests that tell an object from light, a nudge or the gap left by an object."""

from collections.abc import Iterator
from dataclasses import dataclass

import cv2
import numpy as np

from features.models.unusual.measurements.background import KERNEL, BackgroundModel

MIN_AGE_SECONDS = 1.0
MIN_PIXELS = 12
MAX_REGIONS = 8  # only the largest are examined, which bounds the cost in a busy scene
MAX_SHIFT = 3  # pixels by which the background may have been nudged; also the width of a region's surroundings
SAMPLE_PIXELS = 48  # colours are compared on about this many pixels of a region
# Each test gives a confidence that rises linearly from 0 at its first value to 1 at its second.
CONTRAST_RANGE = 0.12, 0.28
TEXTURE_RANGE = 0.8, 0.55
ARRIVAL_RANGE = -0.2, 0.35
ATTACHED_RANGE = 0.7, 0.25
VISIBLE_RANGE = 0.3, 0.7
PIXELS_RANGE = 10, 25
BORDER_WEIGHT = 0.25  # of the pixels of a region at the border, where a sliver may be part of anything outside
DEPARTED_BELOW = -0.1  # a region is a gap if its outline and its colours both point to a departure by this much
_SHIFTS = np.mgrid[: 2 * MAX_SHIFT + 1, : 2 * MAX_SHIFT + 1].reshape(2, -1, 1)


@dataclass(frozen=True)
class StaticRegion:
    """A connected region that has differed from the background, without changing, for `age` seconds.

    box         x1, y1, x2, y2 in fractions of the image
    area        fraction of the image
    elongation  height divided by width
    confidence  from 0 to 1: that it is a whole object which has arrived
    figure_elongation  that of all the foreground connected to it, such as the person whose feet have come to rest
    """

    box: tuple[float, float, float, float]
    area: float
    elongation: float
    age: float
    confidence: float
    figure_elongation: float = 0.0


def ramp(value: float, zero: float, one: float) -> float:
    """Map a value linearly from `zero` to 0 and from `one` to 1, and clip it to that range."""
    return min(max(float(value - zero) / (one - zero), 0.0), 1.0)


def find_static_regions(model: BackgroundModel) -> Iterator[StaticRegion]:
    """Yield the regions that may be objects. Those that clearly are not are absorbed into the background."""
    resting = cv2.morphologyEx((model.age >= MIN_AGE_SECONDS).view(np.uint8), cv2.MORPH_OPEN, KERNEL)
    if not cv2.countNonZero(resting):
        return
    _, labels, stats, _ = cv2.connectedComponentsWithStats(cv2.morphologyEx(resting, cv2.MORPH_CLOSE, KERNEL))
    rows, columns = labels.shape
    figures = cv2.morphologyEx(model.foreground.view(np.uint8) | resting, cv2.MORPH_CLOSE, KERNEL)
    _, figures, extents, _ = cv2.connectedComponentsWithStats(figures)
    for label in (1 + np.argsort(-stats[1:, cv2.CC_STAT_AREA], kind="stable")[:MAX_REGIONS]).tolist():
        x, y, width, height, pixels = stats[label].tolist()
        if pixels < MIN_PIXELS:
            return
        margin = MAX_SHIFT + 1
        window = slice(max(0, y - margin), y + height + margin), slice(max(0, x - margin), x + width + margin)
        mask = labels[window] == label
        inside = 0 < x < columns - width and 0 < y < rows - height
        size = ramp(pixels if inside else BORDER_WEIGHT * pixels, *PIXELS_RANGE)
        if confidence := _examine(model, window, mask) * size:
            box = x / columns, y / rows, (x + width) / columns, (y + height) / rows
            age = float(np.sort(model.age[window][mask])[pixels // 2])
            _, _, figure_width, figure_height, _ = extents[figures[window][mask][0]].tolist()
            yield StaticRegion(box, pixels / labels.size, height / width, age, confidence, figure_height / figure_width)


def _examine(model: BackgroundModel, window: tuple[slice, slice], mask: np.ndarray) -> float:
    """Return the confidence that a region is an object, or absorb it and return 0."""
    now, before = model.candidate[window], model.background[window]
    grown = cv2.dilate(mask.view(np.uint8), KERNEL) > 0
    around = (cv2.dilate(mask.view(np.uint8), KERNEL, iterations=MAX_SHIFT) > 0) & ~grown
    free = around & ~model.foreground[window]
    # A region with other foreground around it is the resting part of something that moves, such as a foot.
    whole = ramp(1 - int(free.sum()) / max(1, int(around.sum())), *ATTACHED_RANGE)
    if not whole:
        return 0.0
    inside = _sample(mask)
    edges = _gradients(now), _gradients(before)
    changed = ramp(_unexplained_contrast(now, before, inside), *CONTRAST_RANGE)
    changed *= ramp(_texture_correlation(*edges, mask), *TEXTURE_RANGE)
    if changed:
        rim = grown & (cv2.erode(mask.view(np.uint8), KERNEL) == 0)
        votes = _outline_vote(*edges, rim), _colour_vote(now[inside], before[inside], before[_sample(free)])
        if max(votes) > DEPARTED_BELOW:
            visible = np.count_nonzero(model.steady[window] & mask) / np.count_nonzero(mask)
            return changed * whole * ramp(sum(votes) / 2, *ARRIVAL_RANGE) * ramp(visible, *VISIBLE_RANGE)
    model.absorb(window, grown)
    return 0.0


def _sample(mask: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and columns of evenly spaced pixels of a mask."""
    rows, columns = np.nonzero(mask)
    step = max(1, len(rows) // SAMPLE_PIXELS)
    return rows[::step], columns[::step]


def _gradients(colours: np.ndarray) -> np.ndarray:
    """Return the x and y derivatives of each channel, (height, width, 6)."""
    return np.concatenate([cv2.Sobel(colours, -1, 1, 0), cv2.Sobel(colours, -1, 0, 1)], axis=2)


def _largest_channel(differences: np.ndarray) -> np.ndarray:
    """Return the largest absolute value along the last axis. NumPy's `max` is slow on so short an axis."""
    sizes = np.abs(differences)
    return np.asarray(np.maximum(np.maximum(sizes[..., 0], sizes[..., 1]), sizes[..., 2]))


def _unexplained_contrast(now: np.ndarray, before: np.ndarray, inside: tuple[np.ndarray, np.ndarray]) -> float:
    """Return the mean contrast that remains after the best small shift, as of a curtain, a chair or the camera."""
    padded = cv2.copyMakeBorder(before, MAX_SHIFT, MAX_SHIFT, MAX_SHIFT, MAX_SHIFT, cv2.BORDER_REPLICATE)
    positions = (inside[0] + _SHIFTS[0]) * padded.shape[1] + inside[1] + _SHIFTS[1]
    return float(_largest_channel(padded.reshape(-1, 3).take(positions, axis=0) - now[inside]).mean(axis=1).min())


def _texture_correlation(now: np.ndarray, before: np.ndarray, mask: np.ndarray) -> float:
    """Correlate two gradient images in a region. Light and shadow keep the texture; an object hides it."""
    # The new outline of a sharp patch of light would outweigh the texture inside it.
    core = cv2.erode(mask.view(np.uint8), KERNEL, iterations=2) > 0
    parts = (mask, core) if np.count_nonzero(core) >= SAMPLE_PIXELS else (mask,)
    pairs = ((now[part].ravel(), before[part].ravel()) for part in parts)
    return max(float(one @ other / np.sqrt((one @ one) * (other @ other) + 1e-9)) for one, other in pairs)


def _outline_vote(now: np.ndarray, before: np.ndarray, rim: np.ndarray) -> float:
    """Compare two gradient images on a region's rim: 1 if its outline has appeared, -1 if it has vanished."""
    new, old = (float(np.linalg.norm(edges[rim], axis=1).mean()) ** 2 for edges in (now, before))
    return (new - old) / (new + old + 1e-9)


def _colour_vote(now: np.ndarray, before: np.ndarray, around: np.ndarray) -> float:
    """Return 1 if only a region's new colours (k, 3) are foreign to those `around` it, -1 if only its old ones are.

    Unlike the outline, this also works on a patterned floor.
    """
    distances = np.sort(_largest_channel(np.stack([now, before])[:, :, None] - around), axis=2)
    new, old = distances[..., len(around) // 10].mean(axis=1).tolist()
    return float((new - old) / (new + old + 1e-9))
