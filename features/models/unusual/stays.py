"""Stays: the detections of one stationary object, from its arrival to its departure."""

import numpy as np

from features.models.unusual.cue import Detections
from features.models.unusual.measurements.background import MAX_OCCLUSION_SECONDS

MIN_OVERLAP = 0.5  # of the smaller box, because a region grows and shrinks as parts of it move or are hidden


def find_stays(found: Detections, fps: float) -> np.ndarray:
    """Return the first, last and highest-scoring frame of the stay that each detection belongs to, (k, 3)."""
    # A region is repeated in every frame until the next thumbnail, so only the distinct ones are linked.
    regions, region_of = np.unique(np.column_stack([found.since, found.boxes]), axis=0, return_inverse=True)
    last = np.full(len(regions), -np.inf)
    np.maximum.at(last, region_of, found.frames)
    order = np.argsort(last, kind="stable")
    labels = np.zeros(len(regions), np.int64)
    labels[order] = _link(regions[order, 0] - MAX_OCCLUSION_SECONDS * fps, last[order], regions[order, 1:])
    stay_of = labels[region_of]
    stays = np.tile([np.inf, -np.inf, 0], (len(regions), 1))
    np.minimum.at(stays[:, 0], stay_of, found.since)
    np.maximum.at(stays[:, 1], stay_of, found.frames)
    ranked = np.argsort(-found.amounts, kind="stable")
    present, highest = np.unique(stay_of[ranked], return_index=True)
    stays[present, 2] = found.frames[ranked[highest]]
    return np.asarray(stays[stay_of])


def _link(first: np.ndarray, last: np.ndarray, boxes: np.ndarray) -> np.ndarray:
    """Label regions, sorted by `last`. Each joins the oldest stay that was at its location in its frames."""
    labels = np.arange(len(boxes))
    areas = np.prod(boxes[:, 2:] - boxes[:, :2], axis=1)
    for row, start in enumerate(np.searchsorted(last, first).tolist()):
        earlier = boxes[start:row]
        sides = np.minimum(earlier[:, 2:], boxes[row, 2:]) - np.maximum(earlier[:, :2], boxes[row, :2])
        same = np.prod(np.maximum(sides, 0), axis=1) >= MIN_OVERLAP * np.minimum(areas[start:row], areas[row])
        labels[row] = labels[start:row][same].min(initial=row)
    return labels
