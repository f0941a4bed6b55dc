"""Filtering of detections by score, area and coverage: steps 1 and 2 of LBR-SPR (fore_det/obj_det_with_motion.py)."""

from collections.abc import Iterator, Sequence

import numpy as np
from pydantic import Field

from features.extract.boxes.batch import BoxBatch, group_tables, padded_iou
from features.extract.parameters import RecipePart
from features.recipe import omitted_at_default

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
    per_class: bool = omitted_at_default(False)
    best_class: bool = omitted_at_default(False)
    clip: bool = True

    def choose(self, tables: Sequence[np.ndarray], height: int, width: int) -> list[np.ndarray]:
        """Filter the detections (k, 6) of each frame of this size. Each result is sorted by ascending area."""
        min_area = area_in_pixels(self.min_area, height, width)
        chosen = []
        for batch in group_tables(tables):
            kept = filter_by_score_and_area(batch, self.score, min_area, self.clip)
            if self.best_class:
                kept = _drop_weaker_classes(kept)
            chosen += drop_covered(kept, self.cover, self.per_class).split()
        return chosen


def _drop_weaker_classes(batch: BoxBatch) -> BoxBatch:
    """Drop each box that nearly equals a box of another class with a higher score."""
    batch = batch.best_first()
    columns = batch.padded()
    labels = columns[5]
    weaker = np.zeros(labels.shape, bool)
    for rows in _row_blocks(labels.shape[1]):
        rivals = (padded_iou(columns[..., rows], columns) > _SAME_OBJECT_IOU) & (
            labels[:, rows, None] != labels[:, None]
        )
        weaker |= np.triu(rivals, k=rows.start + 1).any(axis=1)
    return batch.drop(weaker)


def _row_blocks(count: int) -> Iterator[slice]:
    """Split the rows of a pairwise comparison, so that its memory does not grow with the square of a crowd."""
    return (slice(start, start + _BLOCK_ROWS) for start in range(0, count, _BLOCK_ROWS))


def area_in_pixels(area: float, height: int, width: int) -> float:
    """Convert an area to pixels. Values below 1 are a fraction of the frame."""
    return area * height * width if area < 1 else area


def box_areas(boxes: np.ndarray) -> np.ndarray:
    """Return the areas (k,) of boxes (k, 4 or more). Both border pixels count, as in the reference code."""
    return np.asarray((boxes[:, 2] - boxes[:, 0] + 1) * (boxes[:, 3] - boxes[:, 1] + 1))


def filter_by_score_and_area(batch: BoxBatch, score: float, min_area: float, clip: bool = True) -> BoxBatch:
    """Keep the boxes that score above `score` and have at least `min_area`.

    `clip` sets negative coordinates to 0, as LBR-SPR does and VEC does not. Boxes are never clipped at the right or
    bottom of the frame.
    """
    kept = batch.select((batch.boxes[:, 4] > score) & (box_areas(batch.boxes) >= min_area))
    if clip:
        kept.boxes[:, :4] = np.maximum(kept.boxes[:, :4], 0)
    return kept


def drop_covered(batch: BoxBatch, threshold: float, per_class: bool = False) -> BoxBatch:
    """Drop each box of which a larger box covers more than `threshold`. Sort each image's boxes by ascending area.

    With `per_class`, the larger box must have the same label.
    """
    batch = _smallest_first(batch)
    columns = batch.padded()
    others = columns[..., None, :]

    covered = np.zeros(columns.shape[1:], bool)
    for rows in _row_blocks(columns.shape[2]):
        boxes = columns[..., rows, None]
        sides = np.maximum(0, np.minimum(boxes[2:4], others[2:4]) - np.maximum(boxes[:2], others[:2]) + 1)
        width, height = boxes[2:4] - boxes[:2] + 1
        by_larger = np.triu(sides[0] * sides[1] / (width * height) > threshold, k=rows.start + 1)
        if per_class:
            by_larger &= boxes[5] == others[5]
        covered[:, rows] = by_larger.any(axis=2)
    return batch.drop(covered)


def _smallest_first(batch: BoxBatch) -> BoxBatch:
    # Image by image, since equal areas must get the order that the reference code's unstable sort gives them.
    order = np.concatenate([areas.argsort() for areas in batch.split(box_areas(batch.boxes))])
    first_rows = np.arange(len(order)) - batch.ranks
    return batch.select(first_rows + order)
