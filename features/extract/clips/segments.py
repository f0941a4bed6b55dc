"""Pooling of a video's clips into a fixed number of segments, following the reference implementations.

The first axis indexes clips; the others (crops, channels) are unchanged. A segment is the mean of adjacent clips. If a
video has fewer clips than segments, some clips are repeated.
"""

from collections.abc import Callable, Mapping
from typing import Protocol

import numpy as np

SEGMENTS = 32

Bounds = tuple[np.ndarray, np.ndarray]


class _LazyRows(Protocol):
    """Rows that are read when they are sliced, such as a `LazyArray`."""

    def __len__(self) -> int: ...

    def __getitem__(self, index: slice, /) -> np.ndarray: ...


def linspace_bounds(clips: int, count: int = SEGMENTS) -> Bounds:
    """Return the first clip and the exclusive end of each segment, as two int64 (count,) arrays.

    The edges are the floor of linspace(0, clips, count + 1) in NumPy floating point, as in the reference code
    (tianyu0207/RTFM @cf938f4 utils.py; Roc-Ng/DeepMIL @f11b964; henrryzh1/UR-DMU @40cfdf5). No segment is empty.
    """
    edges = np.linspace(0, _require_clips(clips), count + 1, dtype=np.int64)
    return edges[:-1], np.maximum(edges[1:], edges[:-1] + 1)


def sultani_bounds(clips: int, count: int = SEGMENTS) -> Bounds:
    """Like `linspace_bounds`, for UCF-Crime's C3D segments, with one-based edges round(linspace(1, clips, count + 1)).

    Halves are rounded up, as in MATLAB (WaqasSultani/AnomalyDetectionCVPR2018 @8aa957c, Save_C3DFeatures_32Segments.m).
    The last clip therefore belongs to no segment, unless segments are single clips.
    """
    # Integer arithmetic keeps halves exact: floor(1 + k (clips - 1) / count + 1 / 2), made zero-based.
    edges = (2 * np.arange(count + 1) * (_require_clips(clips) - 1) + count) // (2 * count)
    return edges[:-1], np.maximum(edges[1:], edges[:-1] + 1)


def arnet_bounds(clips: int, count: int = SEGMENTS) -> Bounds:
    """Like `linspace_bounds`, for the 32-segment files derived from AR-Net's ShanghaiTech features.

    This is Sultani's rule with NumPy's rounding (half to even), except that the last clip is omitted even when segments
    are single clips. The rule was inferred from the files (callbarian/test @3e075d6), where it holds for all videos
    with fewer than 32 clips.
    """
    kept = max(1, _require_clips(clips) - 1)
    edges = np.round(1 + np.arange(count + 1) * kept / count).astype(np.int64) - 1
    start = np.minimum(edges[:-1], kept - 1)
    return start, np.minimum(np.maximum(edges[1:], start + 1), kept)


SEGMENT_RULES: Mapping[str, Callable[[int, int], Bounds]] = {
    "linspace": linspace_bounds,
    "sultani": sultani_bounds,
    "arnet": arnet_bounds,
}


def average_segments(features: np.ndarray | _LazyRows, count: int = SEGMENTS) -> np.ndarray:
    """Average a video's clips into a fixed number of segments, as RTFM, DeepMIL, UR-DMU and MGFN do.

    Args:
        features: Clip features of shape (clips, ...). A lazy array is read one segment at a time.
        count: Number of segments. Their bounds come from `linspace_bounds`.

    Returns:
        The segment means, of shape (count, ...) and the same dtype.

    Raises:
        ValueError: The video has no clips.
    """
    return segment_means(features, linspace_bounds(len(features), count))


def sultani_segments(features: np.ndarray, count: int = SEGMENTS) -> np.ndarray:
    """Average clips (clips, ...) into segments (count, ...) by `sultani_bounds`, without L2 normalisation.

    The dtype is kept.
    """
    return segment_means(features, sultani_bounds(len(features), count))


def segment_means(features: np.ndarray | _LazyRows, bounds: Bounds) -> np.ndarray:
    """Average clips (clips, ...) over each (start, stop) range in `bounds`, giving (count, ...)."""
    return np.stack([features[first:after].mean(axis=0) for first, after in zip(*bounds, strict=True)])


def l2_normalise(features: np.ndarray) -> np.ndarray:
    """L2-normalise features (..., channels). Zero vectors stay zero."""
    norms = np.linalg.norm(features, axis=-1, keepdims=True)
    normalised: np.ndarray = features / np.where(norms > 0, norms, 1)
    return normalised


def _require_clips(clips: int) -> int:
    if clips < 1:
        raise ValueError("a video without clips has no segments")
    return clips
