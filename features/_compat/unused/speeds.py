"""A released function of the model `unusual`, which only its version 2 calls."""

import numpy as np

from features.models.unusual._measurements.speeds import (
    _LOG_SPEEDS,
    _SPEEDS,
    USUAL_SPEED_QUANTILE,
    SpeedHistograms,
    _weighted_quantile,
)


def relative_pace(passages: SpeedHistograms, usual: np.ndarray) -> float:
    """Return a video's typical speed relative to the `usual` speeds (rows, columns), or 1 if nothing moves."""
    if not passages.rows.any():
        return 1.0
    by_row = np.log(usual).mean(axis=1)
    residuals = _LOG_SPEEDS - by_row[:, None]
    return float(np.exp(_weighted_quantile(residuals.ravel(), (passages.rows * _SPEEDS).ravel(), USUAL_SPEED_QUANTILE)))
