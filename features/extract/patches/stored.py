"""Reader for stored patch tokens. It needs only NumPy, so that models can use it without a network."""

import numpy as np

from features.store.artifact import Artifact

PATCHES, START = "patches", "start"


def read_patches(artifact: Artifact, frames: slice = slice(None)) -> tuple[np.ndarray, np.ndarray]:
    """Read the patch tokens of a range of frames.

    Args:
        artifact: A `patches` artifact.
        frames: The range of frames. Only one frame per second has tokens.

    Returns:
        The indices of these frames in the video, int64 (k,), and their tokens as unit vectors, float32 (k, rows,
            columns, channels). k may be 0.
    """
    starts = np.asarray(artifact[START][:])
    first, last = np.searchsorted(starts, frames.indices(int(starts.max(initial=0)) + 1)[:2]).tolist()
    return starts[first:last], unit_vectors(artifact[PATCHES][first:last])


def quantise(tokens: np.ndarray) -> np.ndarray:
    """Round vectors (..., channels) to int8. Only their direction is kept."""
    peaks = np.abs(tokens).max(axis=-1, keepdims=True)
    return np.asarray(np.rint(tokens * (127 / np.maximum(peaks, 1e-12))), np.int8)


def unit_vectors(tokens: np.ndarray) -> np.ndarray:
    """Scale vectors (..., channels) to float32 of length 1."""
    vectors = tokens.astype(np.float32)
    return np.asarray(vectors / np.maximum(np.linalg.norm(vectors, axis=-1, keepdims=True), 1e-12))
