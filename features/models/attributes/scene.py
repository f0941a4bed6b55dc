"""`speed: scene`: the height of a typical object at each row of a camera's view, as the unit of velocity.

An object's own height is a noisy unit, since a box on a foot makes it look fast.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from features.models.attributes.memory import ObjectAttributes
from features.models.base import Features

HEIGHT_LINES = "height_lines"  # the model's statistic: view -> [slope, intercept, minimum height], in pixels
MAX_OBJECTS = 2000  # the Theil-Sen estimator compares all pairs
MIN_HEIGHT_PERCENTILE = 10  # the line reaches 0 at the horizon


def view_of(video: Features) -> str:
    """Return a name that videos share if they have the same camera and frame size."""
    return f"{video.camera} {video.width}x{video.height}".lstrip()


def fit_height_lines(videos: Sequence[Features], objects: Sequence[ObjectAttributes]) -> dict[str, list[float]]:
    """Fit the height of the objects against the lower edge of their boxes, for each view that has any."""
    by_view = defaultdict(list)
    for video, part in zip(videos, objects, strict=True):
        if len(part.boxes):
            by_view[view_of(video)].append(part.boxes)
    return {view: _fit_line(np.concatenate(boxes, dtype=np.float64)) for view, boxes in by_view.items()}


def _fit_line(boxes: np.ndarray) -> list[float]:
    from scipy.stats import theilslopes

    boxes = boxes[:: -(-len(boxes) // MAX_OBJECTS)]
    heights = _heights(boxes)
    edges = boxes[:, 3]
    slope = float(theilslopes(heights, edges).slope) if np.ptp(edges) else 0.0
    return [slope, float(np.median(heights - slope * edges)), float(np.percentile(heights, MIN_HEIGHT_PERCENTILE))]


def in_scene_heights(
    objects: ObjectAttributes, video: Features, lines: Mapping[str, Sequence[float]]
) -> ObjectAttributes:
    """Convert velocities from the objects' own heights to those of the video's line. Without one, they stay."""
    if view_of(video) not in lines or "velocity" not in objects.values:
        return objects
    slope, intercept, minimum = lines[view_of(video)]
    factors = _heights(objects.boxes) / np.maximum(slope * objects.boxes[:, 3] + intercept, minimum)
    velocity = np.asarray(objects.values["velocity"] * factors[:, None], np.float32)
    return replace(objects, values={**objects.values, "velocity": velocity})


def _heights(boxes: np.ndarray) -> np.ndarray:
    return np.asarray(np.maximum(boxes[:, 3] - boxes[:, 1], 1))
