"""Every backend of `flow` keeps what all have to keep."""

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
from tests.extract.conformance import FlowConformance, FlowThatFollows, panned
from tests.extract.registered import backends, by_default


def context(folder):
    return Context("folder", (folder,), {"frames": FramesRecipe()})


def random_weights(folder, size):
    """A weights file of a network that was never trained."""
    torch.manual_seed(0)
    torch.save(Raft(size).model.state_dict(), folder / f"{size}.pth")
    return context(folder)


@pytest.mark.parametrize("name", backends("flow", "raft", "flownet2", "import"))
class TestEveryBackend(FlowThatFollows):
    @pytest.fixture
    def backend(self, name):
        try:
            return by_default("flow", name, Machine(), frames=FramesRecipe())
        except PackageMissing as missing:
            pytest.skip(str(missing))


@pytest.mark.parametrize("quality", ["ultrafast", "fast"])
class TestDis(FlowThatFollows):
    @pytest.fixture
    def backend(self, quality):
        return DisRecipe(frames=FramesRecipe(), quality=quality).load(Machine())


class TestRaftOfRandomWeights(FlowConformance):
    tolerance = 1e-3  # an untrained network does not converge: rounding grows in each of its iterations

    @pytest.fixture(scope="class")
    def backend(self, tmp_path_factory):
        where = random_weights(tmp_path_factory.mktemp("weights"), "small")
        choice = {"preset": "raft-small", "weights": "small.pth", "iterations": 3}
        return FlowRecipe.resolve(choice, where).load(Machine())


@pytest.mark.shared
class TestRaftSmall(FlowThatFollows):
    @pytest.fixture(scope="class")
    def backend(self, shared):
        return FlowRecipe.resolve("raft-small", context(shared / "weights")).load(Machine())


def test_a_recipe_that_says_bgr_feeds_blue_first(tmp_path):
    where = random_weights(tmp_path, "small")
    choice = {"preset": "raft-small", "weights": "small.pth", "iterations": 1}
    red_first, blue_first = (
        FlowRecipe.resolve({**choice, "colour": colour}, where).load(Machine()) for colour in ("rgb", "bgr")
    )
    first, second = panned(2, 128, 128, (1, 1))[:, None]
    flow = blue_first.pairs(first, second)
    assert np.array_equal(flow, red_first.pairs(first[..., ::-1], second[..., ::-1]))
    assert not np.array_equal(flow, red_first.pairs(first, second))


def test_pairs_are_computed_fewer_at_a_time_where_memory_says_so(tmp_path, monkeypatch):
    where = random_weights(tmp_path, "small")
    choice = {"preset": "raft-small", "weights": "small.pth", "iterations": 1}
    backend = FlowRecipe.resolve(choice, where).load(Machine())
    frames = panned(4, 128, 128, (1, 1))
    together = backend.pairs(frames[:-1], frames[1:])
    monkeypatch.setattr("features.extract.flow.raft_network.CORRELATION_BYTES", 1)
    np.testing.assert_allclose(backend.pairs(frames[:-1], frames[1:]), together, atol=1e-4)


def test_a_weights_file_of_another_network_is_refused(tmp_path):
    where = random_weights(tmp_path, "small")
    recipe = FlowRecipe.resolve({"backend": "raft", "model": "large", "weights": "small.pth"}, where)
    with pytest.raises(WeightsError, match=r"small\.pth is not a RAFT large network"):
        recipe.load(Machine())
