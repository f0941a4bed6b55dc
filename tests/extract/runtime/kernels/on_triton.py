"""Each kernel equals torch's or Pillow's result. `test_kernels.py` runs this on a GPU, or in Triton's interpreter."""

import os
from copy import deepcopy
from functools import partial

import numpy as np
import pytest
import torch
from PIL import Image
from torch import nn

from features.extract.clips.networks import inception, inception_embedder, inception_fused
from features.extract.flow import raft_backend, raft_fused, raft_kernels
from features.extract.flow.raft_network import Raft, RaftEncoding
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.kernels import convolution, pooling, support
from features.extract.runtime.kernels.layers import use_kernels
from features.extract.runtime.kernels.layout import new_maps
from features.extract.runtime.kernels.resizing import resize_like_pillow
from features.extract.runtime.networks import init_random
from tests.compare_devices import DEVICE_VARIABLE

DEVICE = "cpu" if os.environ.get("TRITON_INTERPRET") else os.environ[DEVICE_VARIABLE]
# Three roundings to float16: of the input, the weights and the result.
LAYER_ERROR = 1e-3
NETWORK_ERROR = 5e-3


@pytest.fixture(autouse=True)
def _seeded():
    torch.manual_seed(0)
    with torch.no_grad():
        yield


@pytest.fixture
def large_steps(monkeypatch):
    """The interpreter's time goes by the number of steps."""
    if DEVICE == "cpu":
        monkeypatch.setattr(convolution, "choose_tile", lambda inputs, outputs: convolution.Tile(512, 256, 256, 4, 2))
        monkeypatch.setattr(raft_kernels, "BLOCK", 2**15)


def on_kernels(*layers):
    # The replacements of a CPU do not apply to float16.
    network = deepcopy(nn.Sequential(*layers)).to(DEVICE)
    use_kernels(network, torch.float16)
    return network


def error(actual, expected):
    assert actual.shape == expected.shape
    return ((actual.float().cpu() - expected).norm() / expected.norm()).item()


@pytest.mark.parametrize(
    ("shape", "outputs", "kernel", "stride", "padding"),
    [
        ((2, 3, 9, 11), 16, 7, 2, 3),
        ((1, 3, 10, 12), 8, 3, 2, 0),
        ((1, 2, 9, 11), 10, 7, 1, 3),
        ((2, 72, 5, 7), 40, (1, 5), 1, (0, 2)),
        ((3, 13, 9, 10), 2, 1, 2, 0),
        ((1, 3, 8, 9, 10), 64, (5, 7, 7), 2, (2, 3, 3)),
        ((2, 24, 3, 9, 6), 136, 3, (1, 2, 1), 1),
        ((1, 128, 1, 1, 1), 256, (3, 1, 1), 1, (1, 0, 0)),
    ],
)
@pytest.mark.parametrize("relu", [False, True])
def test_convolution(shape, outputs, kernel, stride, padding, relu):
    conv = (nn.Conv2d if len(shape) == 4 else nn.Conv3d)(shape[1], outputs, kernel, stride, padding, bias=relu)
    layers = [conv, nn.ReLU()] if relu else [conv]
    maps = torch.randn(shape)
    assert error(on_kernels(*layers)(maps.to(DEVICE)), nn.Sequential(*layers)(maps)) < LAYER_ERROR


def test_a_convolution_reads_and_writes_only_its_range_of_channels():
    conv = nn.Conv2d(24, 16, 3, padding=1)
    maps = torch.randn(2, 24, 5, 7)
    buffer = new_maps(maps.to(DEVICE), 64, (5, 7), torch.float16).fill_(torch.nan)
    buffer[:, 8:32] = maps
    on_kernels(conv)[0](buffer[:, 8:32], buffer[:, 40:56])
    assert error(buffer[:, 40:56], conv(maps)) < LAYER_ERROR
    assert buffer.isnan().sum() == 24 * 2 * 5 * 7


def test_nan_survives_a_relu_and_a_pool():
    """The check of stored values must see an overflow."""
    clips = torch.ones(1, 8, 2, 2, 2, device=DEVICE)
    clips[0, 0, 0, 0, 0] = torch.nan
    assert on_kernels(nn.Conv3d(8, 8, 1), nn.ReLU(), nn.MaxPool3d(2))(clips).isnan().all()


@pytest.mark.parametrize(
    "pool", [nn.MaxPool3d(3, 1, 1), nn.MaxPool3d((2, 3, 3), 2), nn.MaxPool3d(2, 2, 1, ceil_mode=True)], ids=str
)
def test_pooling(pool):
    clips = torch.randn(2, 12, 5, 6, 7).half()
    assert torch.equal(on_kernels(pool)(clips.to(DEVICE)).cpu(), pool(clips.float()).half())


@pytest.mark.parametrize(("channels", "offset"), [(8, 0), (96, 0), (24, 300)])
def test_instance_normalisation(channels, offset):
    layers = [nn.InstanceNorm2d(channels), nn.ReLU()]
    maps = (torch.randn(2, channels, 23, 25) + offset).half()
    assert error(on_kernels(*layers)(maps.to(DEVICE)), nn.Sequential(*layers)(maps.float())) < LAYER_ERROR


@pytest.mark.parametrize("resample", [Image.Resampling.BILINEAR, Image.Resampling.BICUBIC, Image.Resampling.LANCZOS])
@pytest.mark.parametrize(("height", "width"), [(11, 14), (40, 23), (31, 9)])
def test_resizing_has_the_bits_of_pillow(resample, height, width):
    frames = np.random.default_rng(0).choice(np.uint8([0, 3, 128, 255]), (2, 31, 37, 3))
    expected = [Image.fromarray(frame).resize((width, height), resample) for frame in frames]
    actual = resize_like_pillow(torch.from_numpy(frames).to(DEVICE), height, width, resample)
    np.testing.assert_array_equal(actual.cpu(), expected)


@pytest.mark.parametrize("variant", inception.PORT_SETTINGS)
def test_the_layers_of_i3d_at_odd_sizes(variant):
    form = inception.PORT_SETTINGS[variant]

    def build():
        return nn.Sequential(
            inception.conv_stem(form, 3, 16),
            inception.max_pool(form, (3, 3, 3), (2, 2, 2)),
            inception.InceptionBlock(form, 16, 8, 16, 24, 8, 32, 8),
            inception.max_pool(form, (2, 2, 2), (2, 2, 2)),
        )

    network = init_random(build, 0)
    clips = torch.randn(1, 3, 9, 14, 17)
    fused = optimize_for_inference(deepcopy(network).to(DEVICE), "float16")
    inception_fused.fuse_layers(fused, torch.float16)
    assert error(fused(clips.to(DEVICE)), network(clips)) < NETWORK_ERROR


@pytest.mark.parametrize(("size", "batch"), [("small", 1), ("large", 1), ("small", 0)], ids=["small", "large", "local"])
def test_the_updates_of_raft(size, batch, large_steps):
    """Steps of several cells make the look-up leave the frame. Without a budget, it correlates patches."""
    network = Raft(size)
    network.model.update_block.flow_head.conv2.bias.copy_(torch.tensor([3.3, -5.6]))
    encoded = network.encode(torch.rand(2, 3, 128, 136) * 2 - 1)
    first, second = encoded.split()
    expected = network(first, second.features, 2)

    def moved(maps):
        return maps.to(DEVICE, torch.float16, memory_format=torch.channels_last)

    fused = raft_fused.FusedRaft(optimize_for_inference(network.to(DEVICE), "float16"), torch.float16, batch)
    first = RaftEncoding(moved(first.features), moved(first.hidden), tuple(map(moved, first.terms)))
    actual = fused(first, moved(second.features), 2).cpu()
    motion = expected.mean((2, 3), keepdim=True)
    assert error(actual - motion, expected - motion) < (0.1 if size == "small" else NETWORK_ERROR)
    assert (actual - expected).abs().max() < 0.1


def checked_raft():
    network = optimize_for_inference(Raft("small").to(DEVICE), "float16")
    run_sample = partial(raft_backend._run_sample, torch.device(DEVICE))
    return support.checked_kernels(network, partial(raft_backend._fuse, 1), run_sample, DEVICE, "float16")


def checked_i3d():
    layers = init_random(lambda: inception.InceptionI3d(3, "slash"), 0).layers()
    if DEVICE == "cpu":
        layers = layers[:2]
    network = optimize_for_inference(layers.to(DEVICE), "float16")
    return support.checked_kernels(
        network, inception_embedder._fuse, partial(inception_embedder._run_sample, 3, DEVICE), DEVICE, "float16"
    )


def shifted(launch, position):
    """Plant a fault in a kernel: one of its numbers is off by one."""

    def faulty(kernel, programs, *arguments, **options):
        arguments = list(arguments)
        arguments[position] += 1
        launch(kernel, programs, *arguments, **options)

    return faulty


@pytest.mark.parametrize(
    ("load", "fault"),
    [
        pytest.param(checked_raft, None, marks=pytest.mark.slow),
        pytest.param(checked_raft, (raft_kernels, "reset_state", lambda *_: None), marks=pytest.mark.slow),
        (checked_i3d, None),
        (checked_i3d, (pooling, "launch", shifted(pooling.launch, 16))),
    ],
    ids=["raft", "raft without its reset gate", "i3d", "i3d with shifted pools"],
)
def test_the_check_of_a_network_finds_a_planted_fault(load, fault, large_steps, monkeypatch, caplog):
    monkeypatch.setattr(support, "has_kernels", lambda device: True)
    monkeypatch.setattr(support, "_FAILED_DEVICES", set())
    if DEVICE == "cpu":
        monkeypatch.setattr(inception_embedder, "SAMPLE_CLIP", (4, 14, 18))
    if fault:
        monkeypatch.setattr(*fault)
    assert (load() is None) == ("differ from torch's layers" in caplog.text) == bool(fault)
