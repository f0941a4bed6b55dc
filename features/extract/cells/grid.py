"""Conversion between pixels and the cells of a grid that divides a frame evenly."""

import numpy as np

Grid = tuple[int, int]


def grid_shape(height: int, width: int, side: float) -> Grid:
    """Return the rows and columns of a grid whose cells are about `side` pixels square."""
    return max(1, round(height / side)), max(1, round(width / side))


def pool_to_cells(values: np.ndarray, grid: Grid) -> np.ndarray:
    """Average an array (height, width, ...) over each cell, giving float32 (rows, columns, ...).

    For a mask, this is the fraction of each cell that it covers.
    """
    import cv2  # stored scores are read without OpenCV

    planes = values.reshape(*values.shape[:2], -1).astype(np.float32, copy=False)
    # OpenCV resizes at most four channels at a time.
    parts = [np.ascontiguousarray(planes[..., start : start + 4]) for start in range(0, planes.shape[2], 4)]
    means = np.dstack([cv2.resize(part, grid[::-1], interpolation=cv2.INTER_AREA) for part in parts])
    return means.reshape(*grid, *values.shape[2:])


def largest_mean_bound(values: np.ndarray, grid: Grid) -> float:
    """Return a cheap lower bound of `pool_to_cells(values, grid).max()` for uint8 values (height, width).

    It counts only the whole pixels of each cell, from a summed-area table.
    """
    import cv2

    sums = cv2.integral(values)  # int32: if it wraps around, its differences are still right
    for side, cells in zip(values.shape, grid, strict=True):
        edges = np.arange(cells + 1) * side
        starts = -(-edges[:-1] // cells)
        stops = np.maximum(edges[1:] // cells, starts)
        sums = (sums[stops] - sums[starts]).T
    return float(sums.max()) * grid[0] * grid[1] / values.size


def upsample_cells(cells: np.ndarray, height: int, width: int) -> np.ndarray:
    """Upsample cell values to float32 (height, width) by nearest neighbour."""
    import cv2

    return np.asarray(cv2.resize(cells.astype(np.float32), (width, height), interpolation=cv2.INTER_NEAREST))
