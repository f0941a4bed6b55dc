"""Cell-level localisation metrics, on a grid over each frame."""

from dataclasses import dataclass

import numpy as np

from features.evaluate.metrics import Figure, Frames, average_precision, f1_elsewhere, pooled
from features.extract.cells.grid import Grid, grid_of

# Cells are 10x10 pixels, as in sudhir5595/Anomaly_Detection, but larger if that would exceed the row limit.
CELL = 10
MOST_ROWS = 24
# Fraction of anomalous pixels at which a cell is labelled anomalous.
SHARE = 0.5


@dataclass(frozen=True)
class Maps:
    """A model's per-cell output for one video, on a grid that divides the frame evenly.

    scores     float32 (frames, rows, columns); higher is more anomalous
    attention  same shape, summing to 1 in each frame; None if the model has no attention
    """

    scores: np.ndarray
    attention: np.ndarray | None = None


def judged_grid(height: int, width: int) -> Grid:
    """Return the rows and columns of the common grid on which all systems are compared."""
    return grid_of(height, width, max(CELL, height / MOST_ROWS))


def at_centres(drawn: np.ndarray, grid: Grid) -> np.ndarray:
    """Sample a pixel map at the centre of each cell. Returns (rows, columns)."""
    y, x = (((np.arange(n) + 0.5) * side / n).astype(int) for n, side in zip(grid, drawn.shape, strict=True))
    return drawn[np.ix_(y, x)]


def cell_figures(videos: dict[str, Frames]) -> dict[str, Figure]:
    """Compute the cell-level average precision and F1 from each video's cell labels and scores."""
    return {"cell_ap": average_precision(pooled(videos)), "cell_f1": f1_elsewhere(videos)}
