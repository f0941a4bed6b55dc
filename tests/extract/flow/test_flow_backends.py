"""Conformance tests for every `flow` backend."""

import numpy as np
import pytest
import torch

from features.errors import PackageMissing, WeightsError
from features.extract.feature import Machine
from features.extract.flow.dis import DisRecipe
from features.extract.flow.raft_network import Raft
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from tests.extract.conformance import FlowAccuracyConformance, FlowConformance, panned
from tests.extract.registered import backends, load_backend

pytestmark = pytest.mark.integration


def context(folder):
    return Context("folder", (folder,), {"frames": FramesRecipe()})


def random_weights(folder, size):
    """Save an untrained network's weights, and return a context that finds them."""
    torch.manual_seed(0)
    torch.save(Raft(size).model.state_dict(), folder / f"{size}.pth")
    return context(folder)


@pytest.mark.parametrize("name", backends("flow", "raft", "flownet2", "import"))
class TestEveryBackend(FlowAccuracyConformance):
    @pytest.fixture
    def backend(self, name):
        try:
            return load_backend("flow", name, Machine(), frames=FramesRecipe())
        except PackageMissing as missing:
            pytest.skip(str(missing))


@pytest.mark.parametrize("quality", ["ultrafast", "fast"])
class TestDis(FlowAccuracyConformance):
    @pytest.fixture
    def backend(self, quality):
        return DisRecipe(frames=FramesRecipe(), quality=quality).load(Machine())


class TestRaftWithRandomWeights(FlowConformance):
    tolerance = 1e-3  # an untrained network does not converge, so rounding errors grow with each iteration

    @pytest.fixture(scope="class")
    def backend(self, tmp_path_factory):
        weights_context = random_weights(tmp_path_factory.mktemp("weights"), "small")
        choice = {"preset": "raft-small", "weights": "small.pth", "iterations": 3}
        return FlowRecipe.resolve(choice, weights_context).load(Machine())


@pytest.mark.shared
class TestRaftSmall(FlowAccuracyConformance):
    @pytest.fixture(scope="class")
    def backend(self, shared):
        return FlowRecipe.resolve("raft-small", context(shared / "weights")).load(Machine())


def test_bgr_option_reverses_the_channels(tmp_path):
    weights_context = random_weights(tmp_path, "small")
    choice = {"preset": "raft-small", "weights": "small.pth", "iterations": 1}
    red_first, blue_first = (
        FlowRecipe.resolve({**choice, "colour": colour}, weights_context).load(Machine()) for colour in ("rgb", "bgr")
    )
    first, second = panned(2, 128, 128, (1, 1))[:, None]
    flow = blue_first.pairs(first, second)
    assert np.array_equal(flow, red_first.pairs(first[..., ::-1], second[..., ::-1]))
    assert not np.array_equal(flow, red_first.pairs(first, second))


def test_memory_limit_splits_the_batch_without_changing_the_flow(tmp_path, monkeypatch):
    weights_context = random_weights(tmp_path, "small")
    choice = {"preset": "raft-small", "weights": "small.pth", "iterations": 1}
    backend = FlowRecipe.resolve(choice, weights_context).load(Machine())
    frames = panned(4, 128, 128, (1, 1))
    together = backend.pairs(frames[:-1], frames[1:])
    monkeypatch.setattr("features.extract.flow.raft_network.CORRELATION_BYTES", 1)
    np.testing.assert_allclose(backend.pairs(frames[:-1], frames[1:]), together, atol=1e-4)


@pytest.mark.parametrize(("size", "wrong", "right"), [("small", "raft", "raft-small"), ("large", "raft-small", "raft")])
def test_weights_of_the_other_size_are_rejected_with_their_preset(tmp_path, size, wrong, right):
    weights_context = random_weights(tmp_path, size)
    recipe = FlowRecipe.resolve({"preset": wrong, "weights": f"{size}.pth"}, weights_context)
    with pytest.raises(WeightsError, match=rf"{size}\.pth is not a RAFT \w+ network, .*; set preset: {right},"):
        recipe.load(Machine())
    FlowRecipe.resolve({"preset": right, "weights": f"{size}.pth"}, weights_context).load(Machine())
