"""`precision: tf32` rounds features, but never coordinates. TF32 is emulated on the CPU."""

from functools import partial

import pytest
import torch
from torch.utils._python_dispatch import TorchDispatchMode

from features.extract.flow.flownet2_network import warp
from features.extract.flow.local_correlation import LocalCorrelation
from features.extract.flow.raft_network import LEVELS, CorrelationPyramid, Raft
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import find_weights
from features.extract.runtime.networks import coordinate_grid
from features.recipe import Context
from tests.extract.conformance import panned

pytestmark = pytest.mark.integration

aten = torch.ops.aten
FIRST_FACTOR = {aten.convolution: 0, aten.mm: 0, aten.bmm: 0, aten.addmm: 1, aten.baddbmm: 1}


class Tf32(TorchDispatchMode):
    """Rounds both factors of every product to 10 mantissa bits."""

    def __torch_dispatch__(self, func, types, args=(), kwargs=None):
        args = list(args)
        if (first := FIRST_FACTOR.get(func.overloadpacket)) is not None:
            for position in (first, first + 1):
                args[position] = ((args[position].view(torch.int32) + 0x1000) & ~0x1FFF).view(torch.float32)
        return func(*args, **(kwargs or {}))


@torch.no_grad()
def rounding_error(compute):
    with Tf32():
        rounded = compute()
    return (rounded - compute()).abs()


def test_the_emulation_rounds_a_position_to_half_a_pixel():
    assert rounding_error(lambda: torch.tensor([[600.625]]) @ torch.ones(1, 1)) == 0.125


@pytest.mark.parametrize("method", [CorrelationPyramid, partial(LocalCorrelation, levels=LEVELS)])
def test_raft_looks_up_exact_positions(method):
    torch.manual_seed(0)
    first, second = torch.randn(2, 1, 8, 16, 107)
    centres = coordinate_grid(16, 107, first.device) + torch.randn(1, 2, 16, 107)
    assert 0 < rounding_error(lambda: method(first, second, 3).look_up(centres)).max() < 0.005


def test_flownet2_warps_to_exact_positions():
    torch.manual_seed(0)
    image, flow = torch.randn(1, 5, 8, 1024).split([3, 2], 1)
    assert not rounding_error(lambda: warp(image, flow)).any()


@pytest.mark.shared
def test_trained_raft_changes_by_less_than_the_storage_error(shared):
    network = Raft("small", find_weights("raft-small.pth", (shared / "weights",)))
    images = torch.from_numpy(panned(2, 128, 856, (2, 1))).permute(0, 3, 1, 2) / 127.5 - 1
    error = rounding_error(lambda: network(network.encode(images[:1]), network.encode(images[1:]).features, 12))
    assert 0 < error.mean() < 1 / 128


@pytest.mark.parametrize("precision", ["float32", "tf32", "float16", "bfloat16"])
@pytest.mark.parametrize("backend", ["raft", "flownet2"])
def test_only_raft_in_tf32_has_a_revision_in_its_key(backend, precision, tmp_path):
    (tmp_path / "own.pth").write_text("weights")
    context = Context("folder", (tmp_path,), {"frames": FramesRecipe()})
    recipe = FlowRecipe.resolve({"backend": backend, "weights": "own.pth", "precision": precision}, context)
    assert ("revision" in recipe.content()["parameters"]) == ((backend, precision) == ("raft", "tf32"))
