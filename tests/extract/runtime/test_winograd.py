"""Winograd minimal filtering matches direct convolution."""

import numpy as np
import pytest
import torch
from torch.nn import functional

from features.extract.runtime.winograd import TemporalWinogradConv, WinogradConv, toom_cook_matrices
from tests.extract.clips.networks.closed_form import difference


@pytest.mark.parametrize(("results", "taps"), [(1, 1), (1, 3), (2, 3), (4, 3), (8, 3), (2, 4), (4, 4), (8, 4)])
def test_matrices_compute_a_1d_correlation(results: int, taps: int) -> None:
    output, kernel, entry = (matrix.numpy() for matrix in toom_cook_matrices(results, taps))
    rng = np.random.default_rng(0)
    data, weights = rng.normal(size=results + taps - 1), rng.normal(size=taps)
    expected = np.correlate(data, weights, "valid")
    assert np.allclose(output @ ((kernel @ weights) * (entry @ data)), expected, atol=1e-9)


@pytest.mark.parametrize("size", [(1, 1, 1), (2, 7, 7), (3, 5, 4), (4, 14, 14), (8, 9, 12), (9, 4, 17), (16, 8, 3)])
@pytest.mark.parametrize("taps", [(3, 3, 3), (4, 4, 4), (3, 4, 4), (1, 3, 3)])
@pytest.mark.parametrize("clips", [1, 3])
def test_matches_conv3d_with_relu(size: tuple[int, int, int], taps: tuple[int, int, int], clips: int) -> None:
    torch.manual_seed(0)
    weight, bias = torch.randn(5, 6, *taps), torch.randn(5)
    inputs = torch.randn(clips, *(side + tap - 1 for side, tap in zip(size, taps, strict=True)), 6)
    expected = functional.conv3d(inputs.permute(0, 4, 1, 2, 3).double(), weight.double(), bias.double()).relu()
    actual = WinogradConv(weight, bias, relu=True)(inputs, (0, 0, 0))
    assert difference(actual, expected.permute(0, 2, 3, 4, 1)) < 5e-5


@pytest.mark.parametrize("size", [(1, 3, 4), (2, 7, 7), (3, 5, 4), (4, 14, 14), (8, 9, 12), (9, 4, 17), (16, 15, 14)])
@pytest.mark.parametrize("relu", [True, False])
def test_temporal_variant_matches_conv3d(size: tuple[int, int, int], relu: bool) -> None:
    torch.manual_seed(0)
    weight, bias, inputs = torch.randn(5, 6, 3, 1, 1), torch.randn(5), torch.randn(2, *size, 6)
    channels_first = inputs.permute(0, 4, 1, 2, 3).double()
    expected = functional.conv3d(channels_first, weight.double(), bias.double(), padding=(1, 0, 0)).permute(
        0, 2, 3, 4, 1
    )
    assert difference(TemporalWinogradConv(weight, bias, relu)(inputs), expected.relu() if relu else expected) < 5e-5


@pytest.mark.parametrize(("side", "canvas"), [(7, 10), (14, 17), (28, 30), (55, 57)])
def test_tile_size_minimises_multiplications(side: int, canvas: int) -> None:
    conv = WinogradConv(torch.zeros(1, 1, 3, 3, 3), torch.zeros(1), relu=False)
    assert conv.reach((4, side, side)) == [6, canvas, canvas]
