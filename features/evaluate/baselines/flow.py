"""The measurements of both baselines on `flow`, from one pass, since reading it takes most of an evaluation's time."""

from typing import Any, NamedTuple

import numpy as np

from features.extract.cubes.crop import crop_bounds
from features.store.arrays.table import Table

MEAN_FLOW = "mean flow"
BOX_FLOW = "largest mean flow in a box"
FLOW_CHUNK_FRAMES = 16


class FlowMeans(NamedTuple):
    """The mean flow magnitudes of one video, in pixels.

    of_frames  float64 (frames,), ignoring NaN; 0 if all vectors are NaN
    of_boxes   float64 (boxes,); NaN vectors and empty boxes count as 0
    """

    of_frames: np.ndarray
    of_boxes: np.ndarray


def measure_flow(fields: Any, frames: int, boxes: Table | None = None) -> FlowMeans:
    """Read each of the `fields` (n, 2, height, width) once. A last frame without a field uses the previous one's."""
    means = FlowMeans(np.zeros(frames), np.zeros(0 if boxes is None else len(boxes)))
    count = fields.shape[0]
    for start in range(0, count, FLOW_CHUNK_FRAMES):
        stop = min(start + FLOW_CHUNK_FRAMES, count)
        block = np.asarray(fields[start:stop], np.float32)
        magnitudes = np.hypot(block[:, 0], block[:, 1])
        field_means = _finite_means(magnitudes.reshape(len(block), -1))

        for frame in range(start, frames if stop == count else stop):
            field = min(frame, count - 1) - start
            means.of_frames[frame] = field_means[field]
            if boxes is not None:
                first, last = boxes.frame_offsets[frame : frame + 2]
                means.of_boxes[first:last] = _box_means(magnitudes[field], boxes.frame(frame))
    return means


def _finite_means(rows: np.ndarray) -> np.ndarray:
    finite = np.isfinite(rows)
    total = np.where(finite, rows, 0).sum(axis=1, dtype=np.float64)
    return np.asarray(total / np.maximum(finite.sum(axis=1), 1))


def _box_means(magnitude: np.ndarray, boxes: np.ndarray) -> list[float]:
    if not np.isfinite(magnitude).all():  # the test is several times as fast as the replacement
        magnitude = np.nan_to_num(magnitude)

    # These must be views of the whole field. A copy is summed in another order, which changes the last bits.
    crops = (magnitude[y1:y2, x1:x2] for x1, y1, x2, y2 in crop_bounds(boxes, *magnitude.shape).tolist())
    return [crop.mean() if crop.size else 0.0 for crop in crops]


def scored_boxes(boxes: Table, scores: np.ndarray) -> np.ndarray:
    """Join boxes and their float64 scores into float64 (n, 6): frame, x1, y1, x2, y2, score."""
    return np.column_stack([boxes.frame_numbers(), boxes.values[:, :4], scores])


def largest_per_frame(objects: np.ndarray, frames: int) -> np.ndarray:
    """Return each frame's largest score among such boxes, or 0 without any."""
    largest = np.zeros(frames)
    np.maximum.at(largest, objects[:, 0].astype(np.int64), objects[:, 5])
    return largest
