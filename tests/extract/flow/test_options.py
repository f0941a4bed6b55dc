"""The options of the flow backends, away from their defaults, against direct calls of OpenCV and the networks."""

from functools import partial

import cv2
import numpy as np
import pytest
import torch
from torch import nn

from features.extract.feature import Machine
from features.extract.flow import flownet2_network
from features.extract.flow.raft_network import Raft
from features.extract.flow.recipe import FlowRecipe
from tests.extract.conformance import panned
from tests.extract.flow.test_flow_feature import context


def flow_of(frames, folders=(), **entry):
    backend = FlowRecipe.resolve(entry, context(weights=folders)).load(Machine())
    return backend.pairs(frames[:1], frames[1:])


def noise(height, width):
    """Return two RGB frames, and the same as BGR tensors (1, 3, height, width)."""
    frames = np.random.default_rng(0).integers(0, [256, 150, 60], (2, height, width, 3)).astype(np.uint8)
    return frames, torch.from_numpy(frames).permute(0, 3, 1, 2).flip(1).float().split(1)


@pytest.mark.parametrize(
    ("options", "preset", "level"),
    [
        ({"quality": "ultrafast"}, cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST, 2),
        ({"quality": "fast", "finest_scale": 0}, cv2.DISOPTICAL_FLOW_PRESET_FAST, 0),
        ({"finest_scale": 2}, cv2.DISOPTICAL_FLOW_PRESET_MEDIUM, 2),
    ],
)
def test_dis(options, preset, level):
    frames = panned(2, 96, 128, (2, 1))
    dis = cv2.DISOpticalFlow.create(preset)
    dis.setFinestScale(level)
    expected = dis.calc(*(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames), None)
    np.testing.assert_allclose(flow_of(frames, backend="dis", **options)[0], expected.transpose(2, 0, 1), atol=1e-5)


@pytest.mark.integration
@torch.no_grad()
def test_raft(tmp_path):
    torch.manual_seed(0)
    network = Raft("small").model.eval()
    torch.save(network.state_dict(), tmp_path / "own.pth")
    frames, images = noise(128, 136)

    expected = network(*(2 * image / 255 - 1 for image in images), num_flow_updates=3)[-1]
    flow = flow_of(frames, [tmp_path], backend="raft", model="small", weights="own.pth", iterations=3, colour="bgr")
    np.testing.assert_allclose(flow, expected, atol=1e-3)


@pytest.mark.integration
@pytest.mark.parametrize("align_corners", [False, True])
@torch.no_grad()
def test_flownet2_with_one_layer_for_each_subnetwork(monkeypatch, align_corners):
    layers = {"FlowNetC": (6, 4), "FlowNetS": (12, 4), "FlowNetSD": (6, 4), "FlowNetFusion": (11, 1)}
    for name, (channels, stride) in layers.items():
        monkeypatch.setattr(flownet2_network, name, partial(nn.Conv2d, channels, 2, stride, stride))
    torch.manual_seed(7)
    network = flownet2_network.FlowNet2()
    frames, images = noise(64, 128)
    mean = torch.cat(images).mean(dim=(0, 2, 3), keepdim=True)
    first, second = ((image - mean) / 255 for image in images)

    def length(vectors):
        return vectors.norm(dim=1, keepdim=True)

    large = network.flownetc(torch.hstack([first, second]))
    for refiner in (network.flownets_1, network.flownets_2):
        upsampled = nn.Upsample((64, 128), mode="bilinear", align_corners=align_corners)(large)
        warped = flownet2_network.warp(second, 20 * upsampled)
        large = refiner(torch.hstack([first, second, warped, upsampled, length(first - warped)]))

    small = network.flownets_d(torch.hstack([first, second]))
    flows = [nn.Upsample((64, 128))(each) for each in (small / 20, large * 20)]
    errors = [first - flownet2_network.warp(second, each) for each in flows]
    expected = network.flownetfusion(torch.hstack([first, *flows, *map(length, flows + errors)]))

    flow = flow_of(frames, backend="flownet2", weights="random", seed=7, colour="bgr", align_corners=align_corners)
    np.testing.assert_allclose(flow, expected, atol=1e-3)


@pytest.mark.parametrize(
    ("entry", "seconds"),
    [
        ({"backend": "dis"}, 0.06 * 0.1),
        ({"backend": "flownet2", "weights": "random"}, 0.06 * 15),
        ({"backend": "raft", "weights": "own.pth", "iterations": 5}, 0.06 * (3 + 5) + 2 * 0.06**2),
        ({"backend": "raft", "weights": "own.pth", "model": "small"}, 0.06 * (0.9 + 12 * 0.3) + 2 * 0.06**2),
    ],
)
def test_estimates_count_the_megapixels_of_the_working_size(tmp_path, entry, seconds):
    (tmp_path / "own.pth").write_text("weights")
    recipe = FlowRecipe.resolve({**entry, "size": 200}, context(weights=[tmp_path]))
    assert recipe.estimated_seconds(400, 600) == pytest.approx(seconds)
    if recipe.backend == "raft":
        assert recipe.estimated_extra_memory(400, 600) == pytest.approx(4 * (25 * 38) ** 2 * 4 / 3)
