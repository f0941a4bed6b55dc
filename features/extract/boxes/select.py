"""Filtering of detections by score, area and coverage: steps 1 and 2 of LBR-SPR (fore_det/obj_det_with_motion.py)."""

from collections.abc import Iterator

import numpy as np
from pydantic import Field

from features.extract.parameters import RecipePart
from features.utils.iou import box_iou

# Boxes of different classes with a higher IoU show one object. Two cells' boxes of an object differ a little.
_SAME_OBJECT_IOU = 0.85
_BLOCK_ROWS = 128


class DetectionFilter(RecipePart):
    """Thresholds that decide which detections are kept.

    score      a detection must score above this; no effect below the detector's `floor`
    min_area   minimum box area, counting both border pixels, in pixels or, if below 1, as a fraction of the frame
    cover      a box is dropped if a larger box covers more than this fraction of it
    per_class  only a box of the same class can cover another, so that a person on a bed or in front of a car is kept
    best_class  if one object has boxes of several classes (IoU above 0.85), keep only the one with the highest score
    clip       set negative coordinates to 0, as LBR-SPR does and VEC does not
    """

    score: float = Field(ge=0, le=1)
    min_area: float = Field(ge=0)
    cover: float = Field(default=0.6, gt=0, le=1)
    # Stored recipes omit these two if false. A config gets its defaults from `preset_thresholds`.
    per_class: bool = Field(default=False, exclude_if=lambda per_class: not per_class)
    best_class: bool = Field(default=False, exclude_if=lambda best_class: not best_class)
    clip: bool = True

    def choose(self, boxes: np.ndarray, height: int, width: int) -> np.ndarray:
        """Filter the detections (k, 6) of a frame of this size. The result is sorted by ascending area."""
        min_area = area_in_pixels(self.min_area, height, width)
        kept = filter_by_score_and_area(boxes, self.score, min_area, self.clip)
        return drop_covered(_drop_weaker_classes(kept) if self.best_class else kept, self.cover, self.per_class)


def _drop_weaker_classes(boxes: np.ndarray) -> np.ndarray:
    """Drop each box (k, 6) that nearly equals a box of another class with a higher score."""
    boxes = boxes[np.argsort(-boxes[:, 4], kind="stable")]
    weaker = np.zeros(len(boxes), bool)
    for rows in _row_blocks(len(boxes)):
        rivals = (box_iou(boxes[rows], boxes) > _SAME_OBJECT_IOU) & (boxes[rows, None, 5] != boxes[None, :, 5])
        weaker |= np.triu(rivals, k=rows.start + 1).any(axis=0)
    return np.asarray(boxes[~weaker])


def _row_blocks(count: int) -> Iterator[slice]:
    """Split the rows of a pairwise comparison, so that its memory does not grow with the square of a crowd."""
    return (slice(start, start + _BLOCK_ROWS) for start in range(0, count, _BLOCK_ROWS))


def area_in_pixels(area: float, height: int, width: int) -> float:
    """Convert an area to pixels. Values below 1 are a fraction of the frame."""
    return area * height * width if area < 1 else area


def box_areas(boxes: np.ndarray) -> np.ndarray:
    """Return the areas (k,) of boxes (k, 4 or more). Both border pixels count, as in the reference code."""
    return np.asarray((boxes[:, 2] - boxes[:, 0] + 1) * (boxes[:, 3] - boxes[:, 1] + 1))


def filter_by_score_and_area(boxes: np.ndarray, score: float, min_area: float, clip: bool = True) -> np.ndarray:
    """Keep the boxes (k, 6: x1, y1, x2, y2, score, label) that score above `score` and have at least `min_area`.

    `clip` sets negative coordinates to 0, as LBR-SPR does and VEC does not. Boxes are never clipped at the right or
    bottom of the frame.
    """
    kept = boxes[(boxes[:, 4] > score) & (box_areas(boxes) >= min_area)]
    if clip:
        kept[:, :4] = np.maximum(kept[:, :4], 0)
    return kept


def drop_covered(boxes: np.ndarray, threshold: float, per_class: bool = False) -> np.ndarray:
    """Drop each box (k, 4 or more) of which a larger box covers more than `threshold`. Sort by ascending area.

    With `per_class`, the larger box must have the same label, in column 5.
    """
    area = box_areas(boxes)
    order = np.argsort(area)
    boxes, area = boxes[order], area[order]

    covered = np.zeros(len(boxes), bool)
    for rows in _row_blocks(len(boxes)):
        low = np.maximum(boxes[rows, None, :2], boxes[None, :, :2])
        high = np.minimum(boxes[rows, None, 2:4], boxes[None, :, 2:4])
        sides = np.maximum(0, high - low + 1)
        cover = sides[..., 0] * sides[..., 1] / area[rows, None]
        by_larger = np.triu(cover > threshold, k=rows.start + 1)
        if per_class:
            by_larger &= boxes[rows, None, 5] == boxes[None, :, 5]
        covered[rows] = by_larger.any(axis=1)
    return np.asarray(boxes[~covered])
