"""Every registered backend of `clips` keeps what all have to keep.

A network that the tests do not know has random weights, and is shown small pictures.
"""

from typing import Any

import pytest

from features.extract.clips.backend import ClipBackend
from features.extract.clips.network import NetworkRecipe
from features.extract.feature import Machine
from features.registry import find
from tests.extract.clips.clips_conformance import keeps_what_all_have_to
from tests.extract.clips.networks.recipes import WIDTHS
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


@pytest.mark.parametrize("name", NAMES)
class TestEveryBackend:
    __test__ = bool(NAMES)

    def test_clips_lie_in_the_video_and_are_the_same_again(self, name: str) -> None:
        keeps_what_all_have_to(made(name))
