"""An optimised network matches the original up to rounding."""

from collections.abc import Callable

import pytest
import torch
from torch import nn

from features.extract.clips.networks.inception import InceptionI3d
from features.extract.clips.networks.resnet3d import ResNet3d
from features.extract.flow.raft_network import Raft, RaftEncoding
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.networks import init_random
from features.extract.runtime.torchvision_shim import import_torchvision
from tests.extract.clips.networks.closed_form import clip, difference


def with_norms(network: nn.Module) -> nn.Module:
    """Randomise the network's BatchNorm statistics, as if it had been trained."""
    for module in network.modules():
        if isinstance(module, nn.BatchNorm2d | nn.BatchNorm3d):
            for values, low in ((module.running_mean, -0.1), (module.running_var, 0.5), (module.weight, 0.5)):
                nn.init.uniform_(values, low, low + 1)
    return network


def norms(network: nn.Module) -> int:
    return sum(isinstance(module, nn.BatchNorm2d | nn.BatchNorm3d) for module in network.modules())


@pytest.mark.integration
@pytest.mark.parametrize(
    "make",
    [
        lambda: InceptionI3d(3, "port_old").layers(),
        lambda: ResNet3d(non_local=True).layers(),
        lambda: import_torchvision("torchvision.models.video").r2plus1d_18(),
        lambda: import_torchvision("torchvision.models.video").s3d().features,
    ],
    ids=["inception", "resnet50", "r2plus1d", "s3d"],
)
@pytest.mark.slow
def test_video_networks(make: Callable[[], nn.Module]) -> None:
    plain = with_norms(init_random(make, 0))
    fast = optimize_for_inference(plain)
    inputs = torch.cat([clip(3, 17, 48, 50).roll(step, 3) for step in range(3)])
    assert norms(plain) > 0
    assert norms(fast) == 0
    with torch.inference_mode():
        assert difference(fast(inputs), plain(inputs)) < 1e-4


@pytest.mark.integration
@pytest.mark.parametrize("size", ["small", "large"])
def test_raft(size: str) -> None:
    torch.manual_seed(1)
    plain = with_norms(Raft(size))
    frames = clip(3, 3, 128, 144)[0].transpose(0, 1)

    def flow(network: nn.Module) -> torch.Tensor:
        first, second, third = network.encode(frames).split()
        return network(RaftEncoding.join([first, second]), torch.cat([second.features, third.features]), 3)

    with torch.inference_mode():
        assert difference(flow(optimize_for_inference(plain)), flow(plain)) < 1e-4


@pytest.mark.parametrize("size", [(4, 4, 4), (5, 6, 7), (9, 16, 21)])
@pytest.mark.parametrize(
    "layer",
    [
        nn.Conv3d(5, 7, 3, padding=1),
        nn.Conv3d(5, 7, 1, stride=(1, 2, 2), bias=False),
        nn.Conv3d(5, 7, (3, 1, 1), padding=(1, 0, 0)),
        nn.Conv3d(5, 7, (5, 7, 7), 2, (2, 3, 3)),
        nn.Conv3d(5, 7, (3, 1, 1), dilation=(2, 1, 1), padding=(2, 0, 0)),
        nn.Conv3d(64, 64, (1, 3, 3), padding=(0, 1, 1)),
        nn.MaxPool3d((1, 3, 3), (1, 2, 2)),
        nn.MaxPool3d(3, 2, padding=1, ceil_mode=True),
        nn.MaxPool3d(2, 2, padding=1),
        nn.MaxPool3d(3, 1, padding=1),
    ],
    ids=str,
)
def test_layers_3d(layer: nn.Module, size: tuple[int, int, int]) -> None:
    check(layer, torch.randn(2, getattr(layer, "in_channels", 5), *size))


@pytest.mark.parametrize("size", [(4, 4), (5, 6), (16, 21)])
@pytest.mark.parametrize(
    "layer",
    [
        nn.Conv2d(64, 70, 3, padding=1, bias=False),
        nn.Conv2d(5, 7, 1, stride=2),
        nn.InstanceNorm2d(5),
    ],
    ids=str,
)
def test_layers_2d(layer: nn.Module, size: tuple[int, int]) -> None:
    check(layer, torch.randn(2, getattr(layer, "in_channels", 5), *size))


def check(layer: nn.Module, maps: torch.Tensor) -> None:
    fast = optimize_for_inference(nn.ModuleList([layer, nn.Linear(1, 1)]))[0]
    with torch.inference_mode():
        assert difference(fast(maps), layer(maps)) < 1e-4


def test_batch_norm_without_a_preceding_convolution_is_kept() -> None:
    network = nn.Sequential(nn.BatchNorm3d(3), nn.Conv3d(3, 3, 1), nn.ReLU(), nn.BatchNorm3d(3))
    assert norms(optimize_for_inference(network)) == 2


@pytest.mark.slow
def test_thread_count_does_not_affect_results() -> None:
    network = optimize_for_inference(init_random(lambda: InceptionI3d(3, "slash").layers(), 0))
    inputs = torch.cat([clip(3, 16, 64, 64).roll(step, 3) for step in range(5)])
    before = torch.get_num_threads()
    try:
        outputs = []
        for threads in (1, 3):
            torch.set_num_threads(threads)
            outputs.append(network(inputs))
        unbatched = torch.cat([network(single) for single in inputs.split(1)])
    finally:
        torch.set_num_threads(before)
    assert difference(outputs[0], outputs[1]) < 1e-5
    assert difference(outputs[0], unbatched) < 1e-5
