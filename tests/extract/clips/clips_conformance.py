"""The checks that every backend of `clips` must pass."""

import numpy as np

from features.extract.clips.backend import ClipBackend
from features.extract.clips.table import ClipRows, concatenate_rows
from tests.extract.clips.mock_video import MockVideo
from tests.extract.conformance import panned


def clips(backend: ClipBackend) -> ClipRows:
    return concatenate_rows(list(backend.clips(MockVideo(panned(20, 48, 64, (1, 1))), lambda frames: None)))


def check_conformance(backend: ClipBackend) -> None:
    """Check that the backend's clips are inside the video and deterministic."""
    rows = clips(backend)
    assert rows.features.dtype == np.float32 and np.isfinite(rows.features).all()
    assert rows.features.ndim == 3 and len(rows.features) == len(rows.start) == len(rows.valid)
    assert (rows.start < rows.stop).all() and (np.diff(rows.start) > 0).all() and rows.stop[-1] <= 20
    np.testing.assert_array_equal(rows.features, clips(backend).features)
