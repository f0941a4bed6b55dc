"""Validation of labels and scores before evaluation."""

from collections.abc import Mapping

import numpy as np

from features.errors import DatasetError
from features.evaluate.metrics.frame_level import UNKNOWN_LABEL
from features.utils.text.formatting import format_count


def check_labels(video: str, labels: np.ndarray) -> np.ndarray:
    """Validate a video's frame labels and return them as int8 (frames,).

    Raises DatasetError unless they are a 1-D array of 1 (anomalous), 0 (normal) and -1 (unknown). This rejects pixel
    masks, arrays with 255, and lists of intervals.
    """
    values = np.asarray(labels)
    if values.ndim != 1:
        raise DatasetError(f"labels of video {video!r} have shape {values.shape}, expected one number per frame")
    invalid = np.setdiff1d(np.unique(values), [UNKNOWN_LABEL, 0, 1])
    if len(invalid):
        raise DatasetError(
            f"labels of video {video!r} contain {invalid[0]}; expected 1 (abnormal), 0 (normal), -1 (unknown)"
        )
    return values.astype(np.int8)


def check_scores(scores: Mapping[str, np.ndarray], labels: Mapping[str, np.ndarray]) -> dict[str, np.ndarray]:
    """Validate the scores of the labelled videos. Returns video ID -> float64 (frames,), in the order of `labels`.

    Raises DatasetError if a labelled video does not have exactly one finite score per frame.
    """
    checked = {video: _video_scores(video, scores, len(values)) for video, values in labels.items()}
    bad = {video: int((~np.isfinite(values)).sum()) for video, values in checked.items()}
    if total := sum(bad.values()):
        first = next(video for video, count in bad.items() if count)
        frames = sum(map(len, checked.values()))
        raise DatasetError(f"{total} of {frames} scores are not finite, the first in video {first!r}")
    return checked


def _video_scores(video: str, scores: Mapping[str, np.ndarray], frames: int) -> np.ndarray:
    """Return a video's scores as float64, checking that there is one per frame."""
    if video not in scores:
        raise DatasetError(
            f"video {video!r} has labels but no scores; found scores for {format_count(len(scores), 'video')}"
        )
    values = np.asarray(scores[video], np.float64)
    if values.shape != (frames,):
        raise DatasetError(
            f"video {video!r} has {frames} labels but scores of shape {values.shape}; expected one score per frame"
        )
    return values
