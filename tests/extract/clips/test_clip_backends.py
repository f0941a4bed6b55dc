"""Every registered backend of `clips` keeps what all have to keep.

A network that the tests do not know has random weights, and is shown small pictures.
"""

from typing import Any

import numpy as np
import pytest

from features.extract.clips.backend import ClipBackend
from features.extract.clips.network import NetworkRecipe
from features.extract.clips.table import ClipRows, concatenate_rows
from features.extract.feature import Machine
from features.registry import find
from tests.extract.clips.conftest import Film
from tests.extract.clips.networks.test_network_backends import WIDTHS
from tests.extract.conformance import panned
from tests.extract.registered import backends, by_default

# The networks of `test_network_backends.py` are shown there what they were published with; two need a model's name.
NAMES = backends("clips", "import", "timm", "transformers", *(name for name, *_ in WIDTHS.values()))


def made(name: str) -> ClipBackend:
    parameters: dict[str, Any] = {}
    if issubclass(find("clips", name), NetworkRecipe):
        small = {"resize": {"rule": "exact", "size": [32, 32]}, "crops": "whole", "side": None}
        parameters = {"weights": "random", **small}
    found: ClipBackend = by_default("clips", name, Machine(), **parameters)
    return found


def clips(backend: ClipBackend) -> ClipRows:
    return concatenate_rows(list(backend.clips(Film(panned(20, 48, 64, (1, 1))), lambda frames: None)))


def keeps_what_all_have_to(backend: ClipBackend) -> None:
    """Its clips lie in the video, and are the same again."""
    found = clips(backend)
    assert found.features.dtype == np.float32 and np.isfinite(found.features).all()
    assert found.features.ndim == 3 and len(found.features) == len(found.start) == len(found.valid)
    assert (found.start < found.stop).all() and (np.diff(found.start) > 0).all() and found.stop[-1] <= 20
    np.testing.assert_array_equal(found.features, clips(backend).features)


@pytest.mark.parametrize("name", NAMES)
class TestEveryBackend:
    __test__ = bool(NAMES)

    def test_clips_lie_in_the_video_and_are_the_same_again(self, name: str) -> None:
        keeps_what_all_have_to(made(name))
