"""The files with the training errors, by which scores are standardised. Reading them needs no torch."""

from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.formats.unpickle import read_torch_pickle
from features.errors import WeightsError
from features.utils.readers.safe_read import reading

Block = tuple[int, int]


def by_block(rows: Any) -> dict[Block, Any]:
    """Index a nested list by (row, column). Raises ValueError unless it is a full grid."""
    is_nested = isinstance(rows, list) and all(isinstance(row, list) and row for row in rows)
    if not is_nested or len({len(row) for row in rows}) != 1:
        raise ValueError("expected a list of rows of blocks")
    return {(row, column): cell for row, cells in enumerate(rows) for column, cell in enumerate(cells)}


def read_training_errors(path: Path) -> dict[Block, np.ndarray]:
    """Read each block's errors, float32 (cubes,); empty for a block without a model. Raises WeightsError."""
    with reading(path, "file of LBR-SPR's training scores", WeightsError):
        errors = {block: np.asarray(cell, np.float32) for block, cell in by_block(read_torch_pickle(path)).items()}
        if not all(each.ndim == 1 and np.isfinite(each).all() for each in errors.values()):
            raise ValueError("expected one finite score per cube")
    return errors
