"""Intersection over union (IoU) of boxes, in the two pixel conventions that reference code uses."""

import numpy as np

from features.utils.boxes import corner_areas, intersection_areas


def box_iou(boxes: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Compute the pairwise IoU (n, m) of `boxes` (n, 4 or more) and `others` (m, 4 or more), with width x2 - x1."""
    intersection = intersection_areas(boxes, others)
    area = corner_areas(boxes)
    other_area = corner_areas(others)
    return np.asarray(intersection / np.maximum(area[:, None] + other_area - intersection, np.finfo(np.float32).tiny))


def inclusive_iou(box: np.ndarray, boxes: np.ndarray) -> np.ndarray:
    """Compute the IoU (n,) of one box (4,) with several (n, 4), with width x2 - x1 + 1 (inclusive pixels)."""
    low = np.maximum(box[:2], boxes[:, :2])
    high = np.minimum(box[2:], boxes[:, 2:])
    intersection = np.clip(high - low + 1, 0, None).prod(axis=1)
    area = (box[2:] - box[:2] + 1).prod()
    areas = (boxes[:, 2:] - boxes[:, :2] + 1).prod(axis=1)
    return np.asarray(intersection / (area + areas - intersection))
