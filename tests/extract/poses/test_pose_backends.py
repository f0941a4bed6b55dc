"""Conformance tests for every registered `poses` backend."""

import pytest

from features.extract.feature import Machine
from features.extract.poses.backend import PoseBackend
from tests.extract.poses.poses_conformance import PosesConformance
from tests.extract.registered import backends, load_backend

NAMES = backends("poses", "onnx", "rtmo", "mmpose", "transformers", "alphapose", "import")


@pytest.mark.parametrize("name", NAMES)
class TestEveryBackend(PosesConformance):
    __test__ = bool(NAMES)
    persons = None

    @pytest.fixture(autouse=True)
    def _name(self, name: str) -> None:
        self.name = name

    def backend(self, machine: Machine) -> PoseBackend:
        return load_backend("poses", self.name, machine)
