"""Cell-level localisation metrics, on a grid over each frame."""

from dataclasses import dataclass

import numpy as np

from features.evaluate.metrics.frame_level import (
    LabelledFrames,
    MetricValue,
    average_precision,
    cross_validated_f1,
    pool_frames,
)
from features.extract.cells.grid import Grid, grid_shape

# Cells are 10x10 pixels, as in sudhir5595/Anomaly_Detection, but larger if that would exceed the row limit.
CELL_PIXELS = 10
MAX_GRID_ROWS = 24
# Fraction of anomalous pixels at which a cell is labelled anomalous.
MIN_ABNORMAL_FRACTION = 0.5


@dataclass(frozen=True)
class ScoreMaps:
    """A model's per-cell output for one video, on a grid that divides the frame evenly.

    scores     float32 (frames, rows, columns); higher is more anomalous
    attention  same shape, summing to 1 in each frame; None if the model has no attention
    limits     the scores that are drawn as transparent and as the full colour
    """

    scores: np.ndarray
    attention: np.ndarray | None = None
    limits: tuple[float, float] = (0.0, 1.0)


def evaluation_grid(height: int, width: int) -> Grid:
    """Return the rows and columns of the common grid on which all systems are compared."""
    return grid_shape(height, width, max(CELL_PIXELS, height / MAX_GRID_ROWS))


def sample_cell_centres(drawn: np.ndarray, grid: Grid) -> np.ndarray:
    """Sample a pixel map at the centre of each cell. Returns (rows, columns)."""
    y, x = cell_centres(drawn.shape, grid)
    return np.asarray(drawn[np.ix_(y, x)])


def cell_centres(shape: tuple[int, ...], grid: Grid) -> list[np.ndarray]:
    """Return the pixel rows and the pixel columns of the cells' centres."""
    return [((np.arange(n) + 0.5) * side / n).astype(int) for n, side in zip(grid, shape, strict=True)]


def cell_metrics(videos: dict[str, LabelledFrames]) -> dict[str, MetricValue]:
    """Compute the cell-level average precision and F1 from each video's cell labels and scores."""
    return {"cell_ap": average_precision(pool_frames(videos)), "cell_f1": cross_validated_f1(videos)}
