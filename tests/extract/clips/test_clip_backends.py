"""Conformance tests for every registered `clips` backend.

Networks without their own tests get random weights and small images.
"""

from typing import Any

import pytest

from features.extract.clips.backend import ClipBackend
from features.extract.clips.networks.base import NetworkRecipe
from features.extract.feature import Machine
from features.registry import find
from tests.extract.clips.clips_conformance import check_conformance
from tests.extract.clips.networks.recipes import WIDTHS
from tests.extract.registered import backends, load_backend

# `test_network_backends.py` tests the built-in networks at their reference sizes; timm and transformers need a model
# name.
NAMES = backends("clips", "import", "timm", "transformers", *(name for name, *_ in WIDTHS.values()))


def make_backend(name: str) -> ClipBackend:
    parameters: dict[str, Any] = {}
    if issubclass(find("clips", name), NetworkRecipe):
        small = {"resize": {"rule": "exact", "size": [32, 32]}, "crops": "whole", "side": None}
        parameters = {"weights": "random", **small}
    backend: ClipBackend = load_backend("clips", name, Machine(), **parameters)
    return backend


@pytest.mark.parametrize("name", NAMES)
class TestEveryBackend:
    __test__ = bool(NAMES)

    def test_clips_are_inside_the_video_and_deterministic(self, name: str) -> None:
        check_conformance(make_backend(name))
