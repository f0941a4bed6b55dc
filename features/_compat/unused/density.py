"""A released function of the model `attributes`."""

from collections.abc import Sequence

import numpy as np


def sum_ignoring_nan(parts: Sequence[np.ndarray]) -> np.ndarray:
    """Sum several arrays (n,), treating NaN as 0. Returns float64 (n,)."""
    return np.asarray(np.nansum(np.stack(parts), axis=0))
