"""RAFT's CUDA graphs on a real GPU. `tests/machines` runs the same tests on the mock devices."""

import os

import pytest

from features.extract.feature import Machine
from tests.compare_devices import DEVICE_VARIABLE
from tests.extract.flow.raft_on_graphs import RaftOnGraphs

DEVICE = os.environ.get(DEVICE_VARIABLE, "cpu")


@pytest.mark.gpu
@pytest.mark.skipif(DEVICE == "cpu", reason="run by make test-gpu")
class TestOnAGpu(RaftOnGraphs):
    machine = Machine(DEVICE)
