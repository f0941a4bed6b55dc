"""The checks that every backend of `clips` must pass."""

import numpy as np

from features.extract.clips.backend import ClipBackend
from features.extract.clips.table import ClipRows, concatenate_rows
from tests.extract.clips.mock_video import Film
from tests.extract.conformance import panned


def clips(backend: ClipBackend) -> ClipRows:
    return concatenate_rows(list(backend.clips(Film(panned(20, 48, 64, (1, 1))), lambda frames: None)))


def keeps_what_all_have_to(backend: ClipBackend) -> None:
    """Its clips lie in the video, and are the same again."""
    found = clips(backend)
    assert found.features.dtype == np.float32 and np.isfinite(found.features).all()
    assert found.features.ndim == 3 and len(found.features) == len(found.start) == len(found.valid)
    assert (found.start < found.stop).all() and (np.diff(found.start) > 0).all() and found.stop[-1] <= 20
    np.testing.assert_array_equal(found.features, clips(backend).features)
