"""Which values of a mask are abnormal: all but 0, or the brighter half of an image with JPEG noise or soft edges."""

from collections.abc import Iterable
from pathlib import Path

import numpy as np

from features.errors import DatasetError

UNKNOWN = -1  # a mask with only this value belongs to a frame whose label is unknown
WHITE = (1, 255, 65535)
FAINT, NEARLY_WHITE = 0.01, 0.98  # fractions of white


def mask_levels(masks: Iterable[np.ndarray], path: Path) -> np.ndarray:
    """Return the distinct values other than 0, rounded and sorted: float64 (levels,).

    Raises DatasetError for NaN, or a negative value in a part of a mask.
    """
    levels = np.empty(0)
    for frame, mask in enumerate(masks):
        marked = np.unique(mask[mask != 0]).astype(np.float64)
        if not (marked > 0).all() and not (mask == UNKNOWN).all():
            raise DatasetError(
                f"{path}: the mask of frame {frame} contains {marked.min():g}, which may be normal or abnormal; save "
                "only 0 and 1, or -1 in all pixels of a frame whose label is unknown"
            )
        levels = np.union1d(levels, marked.round(3))
    return levels


def mask_threshold(levels: np.ndarray, path: Path) -> float:
    """Return the value above which a pixel is abnormal. Raises DatasetError if the levels leave that open."""
    levels = levels[levels != UNKNOWN]
    if not levels.size or levels[-1] not in WHITE or levels[0] >= FAINT * levels[-1]:
        return 0  # one value, or the numbers of objects or classes
    if levels[-2] > NEARLY_WHITE * levels[-1] or levels[-2] == 0:  # 0 stands for rounding errors
        return float(levels[-1] / 2)
    raise DatasetError(
        f"{path}: the masks contain both {levels[0]:g} and {levels[-1]:g}, either of which may mean abnormal; "
        "save only 0 and 1"
    )


def has_normal_marks(levels: np.ndarray, path: Path) -> bool:
    """Return whether some values other than 0 are not abnormal."""
    return mask_threshold(levels, path) > 0 or UNKNOWN in levels


def labels_of_masks(masks: Iterable[np.ndarray], threshold: float) -> np.ndarray:
    """Return int8 (frames,): 1 where any pixel is abnormal, and -1 where all are unknown."""
    peaks = np.array([mask.max(initial=UNKNOWN if mask.dtype.kind in "if" else 0) for mask in masks])
    return np.where(peaks == UNKNOWN, UNKNOWN, peaks > threshold).astype(np.int8)
