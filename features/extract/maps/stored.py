"""Reader for stored feature maps. It needs only NumPy, so that training code can use it without the pipeline."""

import numpy as np

from features.store.artifact import Artifact

LEVELS = 127  # int8 quantisation levels on each side of 0


def read_maps(artifact: Artifact, start: int, stop: int) -> np.ndarray:
    """Read and dequantise the feature maps of a range of frames.

    Args:
        artifact: A `maps` artifact.
        start: Index of the first frame.
        stop: Index after the last frame.

    Returns:
        A float32 array (frames, channels, rows, columns). Values are rounded to 1/127 of the largest absolute value in
            their frame.
    """
    stored, peaks = artifact["maps"][start:stop], artifact["peaks"][start:stop]
    maps: np.ndarray = stored.astype(np.float32) * (peaks / LEVELS)[:, None, None, None]
    return maps
