"""The video-optimised RAFT matches the reference model."""

from copy import deepcopy

import numpy as np
import pytest
import torch

from features.extract.feature import Machine
from features.extract.flow.backend import flow_geometry
from features.extract.flow.raft_backend import RaftBackend
from features.extract.flow.raft_network import Raft, RaftEncoding, to_torchvision_names
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.accelerate import optimize_for_inference
from features.recipe import Context
from tests.extract.conformance import panned

pytestmark = pytest.mark.integration


def images(count, height=128, width=144):
    pixels = torch.from_numpy(panned(count, height, width, (2, 1))).permute(0, 3, 1, 2)
    return pixels.float() / 127.5 - 1


@pytest.mark.parametrize("fast", [False, True], ids=["plain", "accelerated"])
@pytest.mark.parametrize("size", ["small", "large"])
def test_matches_torchvision_pair_by_pair(size, fast):
    torch.manual_seed(1)
    network = Raft(size)
    reference = deepcopy(network.model)
    if fast:
        network = optimize_for_inference(network)
    frames = images(4)
    with torch.inference_mode():
        encoded = network.encode(frames).split()
        flow = network(RaftEncoding.join(encoded[:-1]), torch.cat([frame.features for frame in encoded[1:]]), 4)
        expected = torch.cat([reference(frames[i : i + 1], frames[i + 1 : i + 2], 4)[-1] for i in range(3)])
    assert expected.abs().max() > 0.1
    assert (flow - expected).abs().max() < 1e-4


PARAMETER_NAMES = {
    "module.fnet.conv1.weight": "feature_encoder.convnormrelu.0.weight",
    "module.fnet.layer2.0.conv3.bias": "feature_encoder.layer2.0.convnormrelu3.0.bias",
    "module.cnet.norm1.running_mean": "context_encoder.convnormrelu.1.running_mean",
    "module.cnet.layer1.1.norm2.weight": "context_encoder.layer1.1.convnormrelu2.1.weight",
    "module.cnet.layer3.0.downsample.1.weight": "context_encoder.layer3.0.downsample.1.weight",
    "module.cnet.conv2.weight": "context_encoder.conv.weight",
    "module.update_block.encoder.convc2.weight": "update_block.motion_encoder.convcorr2.0.weight",
    "module.update_block.encoder.convf1.bias": "update_block.motion_encoder.convflow1.0.bias",
    "module.update_block.encoder.conv.bias": "update_block.motion_encoder.conv.0.bias",
    "module.update_block.gru.convz.weight": "update_block.recurrent_block.convgru1.convz.weight",
    "module.update_block.gru.convq2.weight": "update_block.recurrent_block.convgru2.convq.weight",
    "module.update_block.flow_head.conv2.bias": "update_block.flow_head.conv2.bias",
    "module.update_block.mask.0.weight": "mask_predictor.convrelu.0.weight",
    "module.update_block.mask.2.bias": "mask_predictor.conv.bias",
}


@pytest.mark.parametrize(("published", "here"), PARAMETER_NAMES.items())
def test_original_parameter_names_map_to_torchvision(published, here):
    name = published.removeprefix("module.")
    assert to_torchvision_names({name: 1, "fnet.conv2.weight": 2}) == {here: 1, "feature_encoder.conv.weight": 2}


def test_duplicate_norm_parameters_are_dropped():
    assert to_torchvision_names({"cnet.layer2.0.norm3.weight": 1}) == {}


def test_torchvision_names_are_unchanged():
    names = dict.fromkeys(Raft("large").model.state_dict())
    assert to_torchvision_names(names) == names


@pytest.fixture(scope="module")
def golden(shared):
    """A UCSD Ped2 frame pair with flow from the reference code."""
    with np.load(shared / "golden/raft/ped2_test001_100_101.npz") as arrays:
        return dict(arrays)


def compute_flow(shared, golden, choice, crop=(240, 360)):
    """Return our flow for the golden pair, (2, h, w) in frame pixels."""
    frames = [np.repeat(golden[name][None, : crop[0], : crop[1], None], 3, axis=-1) for name in ("frame1", "frame2")]
    context = Context("ucsdped2", (shared / "weights",), {"frames": FramesRecipe()})
    recipe = FlowRecipe.resolve({"backend": "raft", "model": "small", **choice}, context)
    backend = RaftBackend(recipe, Machine())
    size = flow_geometry(*crop, recipe.size, backend.min_side, backend.multiple)
    return size.vectors(backend.pairs(*(size.frames(frame) for frame in frames)))[0]


@pytest.mark.shared
@pytest.mark.parametrize("iterations", [12, 20])
def test_raft_small_matches_the_reference(shared, golden, iterations):
    expected = golden[f"flow_native_it{iterations}"].astype(np.float32)
    flow = compute_flow(shared, golden, {"iterations": iterations})
    assert np.abs(flow - expected).max() < 1e-3


@pytest.mark.shared
def test_odd_sizes_are_padded_as_in_the_reference(shared, golden):
    flow = compute_flow(shared, golden, {"iterations": 12}, crop=(237, 355))
    assert np.abs(flow - golden["flow_crop237x355_it12"].astype(np.float32)).max() < 1e-3


@pytest.mark.shared
def test_lbrspr_working_size_matches_the_reference_after_rescaling(shared, golden):
    """The golden vectors are in pixels at 512 x 384; ours are scaled by 360 / 512 and 240 / 384."""
    flow = compute_flow(shared, golden, {"preset": "lbrspr", "iterations": 20, "pairing": "forward"})
    unscaled = flow / np.float32([360 / 512, 240 / 384])[:, None, None]
    expected = golden["flow_512x384_it20_resized_unscaled"].astype(np.float32).transpose(2, 0, 1)
    assert np.abs(unscaled - expected).max() < 2e-3  # float16 has a precision of about 1e-3 for values up to 4


@pytest.mark.gpu
@pytest.mark.shared
@pytest.mark.parametrize(("precision", "tolerance"), [("float32", 1e-3), ("auto", 2e-2)])
def test_a_gpu_gives_the_same_flow(precision, tolerance, shared, golden):
    if not torch.cuda.is_available():
        pytest.skip("no CUDA device")
    frames = np.repeat(np.stack([golden["frame1"], golden["frame2"]])[..., None], 3, axis=-1)
    context = Context("ucsdped2", (shared / "weights",), {"frames": FramesRecipe()})
    recipe = FlowRecipe.resolve({"preset": "raft-small", "precision": precision}, context)
    flow = RaftBackend(recipe, Machine("cuda:0")).pairs(frames[:1], frames[1:])[0]
    assert np.abs(flow - golden["flow_native_it12"].astype(np.float32)).max() < tolerance
