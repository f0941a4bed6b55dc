"""Replacing a torch network's layers with the kernels."""

from functools import partial

import torch
from torch import nn

from features.extract.runtime.accelerate import replace_layers
from features.extract.runtime.kernels.convolution import Convolution
from features.extract.runtime.kernels.instance_norm import InstanceNorm
from features.extract.runtime.kernels.pooling import MaxPool


def use_kernels(network: nn.Module, dtype: torch.dtype) -> None:
    """Replace the layers of a network from `optimize_for_inference` in place. Its convolutions compute in `dtype`."""
    replace_layers(network, partial(_kernel_layer, dtype))


def _kernel_layer(dtype: torch.dtype, layer: nn.Module, relu: bool) -> nn.Module | None:
    if isinstance(layer, nn.MaxPool3d):
        return MaxPool(layer)
    if isinstance(layer, nn.InstanceNorm2d):
        return InstanceNorm(layer.eps, relu)
    if isinstance(layer, nn.Conv2d | nn.Conv3d):
        assert not isinstance(layer.padding, str)
        return Convolution(layer.weight, layer.bias, layer.stride, layer.padding, relu, dtype)
    return None
