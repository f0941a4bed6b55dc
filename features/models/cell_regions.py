"""Helpers for models that score grid cells: cell labels from masks, and regions from cell scores."""

import numpy as np
from scipy.ndimage import find_objects, label

from features.extract.cells.grid import Grid, pool_to_cells
from features.models.base import FrameTruth

# Minimum score of a cell in a region. Anomalous cells are rare, so few probabilities reach 0.5.
MIN_REGION_SCORE = 0.25


def label_cells(truth: FrameTruth, grid: Grid, share: float) -> np.ndarray:
    """Label the cells in which at least the fraction `share` of pixels is anomalous, bool (frames, rows, columns).

    Without masks, all cells are normal.
    """
    if truth.masks is None:
        return np.zeros((len(truth.labels), *grid), bool)
    return np.stack([pool_to_cells(mask, grid) >= share for mask in truth.masks()])


def find_regions(scores: np.ndarray, height: int, width: int) -> np.ndarray:
    """Find connected regions of high-scoring cells. Returns float32 (n, 6): frame, x1, y1, x2, y2, score.

    `scores` (frames, rows, columns) are probabilities. A region's score is that of its highest cell. Boxes are in
    pixels of a `height` x `width` frame.
    """
    cell_size = np.array([width / scores.shape[2], height / scores.shape[1]] * 2)
    rows = [np.empty((0, 6))]
    for frame, cells in enumerate(scores):
        parts = find_objects(label(cells >= MIN_REGION_SCORE, np.ones((3, 3)))[0])
        boxes = np.array([(x.start, y.start, x.stop, y.stop) for y, x in parts]).reshape(-1, 4) * cell_size
        peaks = [cells[part].max() for part in parts]
        rows.append(np.column_stack([np.full(len(parts), frame), boxes, np.array(peaks).reshape(-1)]))
    return np.concatenate(rows).astype(np.float32)
