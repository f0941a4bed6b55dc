"""Inception I3D in half precision on the kernels of a GPU. Nothing is copied to be padded or concatenated."""

from typing import Any

import torch
from torch import Tensor, nn

from features.extract.clips.networks.inception import InceptionBlock, SamePadding
from features.extract.runtime.kernels.convolution import Convolution
from features.extract.runtime.kernels.layers import use_kernels
from features.extract.runtime.kernels.layout import new_maps


def fuse_layers(layers: nn.Sequential, dtype: torch.dtype) -> None:
    """Change the layers of an `InceptionI3d` in place, after `optimize_for_inference`."""
    for position, layer in enumerate(layers):
        if isinstance(layer, InceptionBlock):
            layers[position] = FusedBlock(layer, dtype)
    use_kernels(layers, dtype)

    for position, layer in enumerate(layers):
        if isinstance(layer, nn.Sequential) and isinstance(padding := layer[0], SamePadding):
            layers[position] = PaddedLayer(padding, layer[1])


class PaddedLayer(nn.Module):
    """A kernel that applies the `SamePadding` before it. A pool ignores it, which is the same after a ReLU."""

    def __init__(self, padding: SamePadding, layer: nn.Module) -> None:
        super().__init__()
        self.padding = padding
        self.layer = layer

    def forward(self, maps: Tensor) -> Tensor:
        """Pad and transform maps (n, channels, t, h, w)."""
        result: Tensor = self.layer(maps, sides=self.padding.sides(maps))
        return result


class FusedBlock(nn.Module):
    """An `InceptionBlock` in one buffer: the inputs of its 3x3x3 convolutions, and then its four branches.

    So the three convolutions of the block's input write adjacent channels, and run as one.
    """

    def __init__(self, block: Any, dtype: torch.dtype) -> None:
        super().__init__()
        first = [unit.conv3d for unit in (block.b1a, block.b2a, block.b0)]
        weight = torch.cat([conv.weight for conv in first])
        bias = torch.cat([conv.bias for conv in first])
        self.first = Convolution(weight, bias, (1, 1, 1), (0, 0, 0), relu=True, dtype=dtype)
        self.pool = block.b3a
        self.second: Any = nn.ModuleList([block.b1b, block.b2b, block.b3b])
        second = [unit.conv3d for unit in (block.b1b, block.b2b, block.b3b)]
        self.widths: list[int] = [conv.out_channels for conv in (*first, *second)]

    def forward(self, maps: Tensor) -> Tensor:
        """Return the concatenated branches, as a view."""
        buffer = new_maps(maps, sum(self.widths), maps.shape[2:])
        wide, narrow, _, *targets = torch.split(buffer, self.widths, 1)
        self.first(maps, buffer[:, : self.first.outputs])
        for unit, source, target in zip(self.second, (wide, narrow, self.pool(maps)), targets, strict=True):
            unit.conv3d(source, target)
        return buffer[:, sum(self.widths[:2]) :]
