"""Released functions that build labels for clips."""

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.base import Annotation
from features.errors import DatasetError


def ground_truth(annotation: Annotation, clips: int, length: int = CLIP_FRAMES) -> np.ndarray:
    """Return frame labels, int8 (clips * length,), for a video whose length is known only in clips.

    Raises DatasetError for an abnormal video without frame-level annotation.
    """
    if annotation.abnormal and annotation.runs is None:
        raise DatasetError("the abnormal frames are not annotated, so there is no ground truth; use a test video")
    return annotation.labels(clips * length)


def clip_labels(labels: np.ndarray, length: int = CLIP_FRAMES) -> np.ndarray:
    """Max-pool labels (clips * length,) to clip labels, int8 (clips,), as in DexxDing/LEGO @cc22f0e."""
    pooled: np.ndarray = (labels.reshape(-1, length) == 1).any(axis=1).astype(np.int8)
    return pooled
