"""The ResNet-50 I3D network, with optional non-local blocks.

Wang et al., "Non-local Neural Networks" (CVPR 2018), following Tushar-N/pytorch-resnet3d @8d3e1da (models/resnet.py),
which loads the authors' Caffe2 weights. Gowtham's extractor is a copy of it.
"""

from collections import OrderedDict

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.devices import without_autocast

EMBEDDING_DIM = 2048
# For each layer: the block width, and the temporal radius of each block's first convolution.
LAYERS: tuple[tuple[int, tuple[int, ...]], ...] = (
    (64, (1, 1, 1)),
    (128, (1, 0, 1, 0)),
    (256, (1, 0, 1, 0, 1, 0)),
    (512, (0, 1, 0)),
)
NON_LOCAL_LAYERS = (1, 2)  # zero-based; in these layers, a non-local block follows every second block
EXPANSION = 4
# Initial BatchNorm scale of residual branches, small enough to keep activations stable with random weights.
INITIAL_RESIDUAL_SCALE = 0.25


class NonLocal(nn.Module):
    """A non-local block: residual self-attention over all spatio-temporal positions."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.inner = channels // 2
        self.theta, self.phi, self.g = (nn.Conv3d(channels, self.inner, 1) for _ in range(3))
        self.out = nn.Conv3d(self.inner, channels, 1)
        self.bn = nn.BatchNorm3d(channels)
        nn.init.constant_(self.bn.weight, INITIAL_RESIDUAL_SCALE)

    def forward(self, maps: Tensor) -> Tensor:
        """Return feature maps of the input's shape, (n, channels, t, h, w)."""
        coarse = functional.max_pool3d(maps, (1, 2, 2), (1, 2, 2))
        queries = self.theta(maps).flatten(2).transpose(1, 2)
        keys = self.phi(coarse).flatten(2)
        with without_autocast(maps.device.type):  # the unscaled products can overflow float16
            weights = torch.softmax(queries.float() @ keys.float() * self.inner**-0.5, dim=-1)
        attended = weights @ self.g(coarse).flatten(2).transpose(1, 2)
        residual: Tensor = self.bn(self.out(attended.transpose(1, 2).reshape(-1, self.inner, *maps.shape[2:])))
        return residual + maps


class Bottleneck(nn.Module):
    """A bottleneck residual block: 1x1x1 or 3x1x1, then 1x3x3 and 1x1x1 convolutions."""

    def __init__(self, inputs: int, width: int, stride: int, reach: int, shortcut: bool, non_local: bool) -> None:
        super().__init__()
        outputs = EXPANSION * width
        self.conv1 = nn.Conv3d(inputs, width, (1 + 2 * reach, 1, 1), padding=(reach, 0, 0), bias=False)
        self.bn1 = nn.BatchNorm3d(width)
        self.conv2 = nn.Conv3d(width, width, (1, 3, 3), (1, stride, stride), (0, 1, 1), bias=False)
        self.bn2 = nn.BatchNorm3d(width)
        self.conv3 = nn.Conv3d(width, outputs, 1, bias=False)
        self.bn3 = nn.BatchNorm3d(outputs)
        nn.init.constant_(self.bn3.weight, INITIAL_RESIDUAL_SCALE)
        self.downsample: nn.Sequential | None = None
        if shortcut:
            conv = nn.Conv3d(inputs, outputs, 1, (1, stride, stride), bias=False)
            self.downsample = nn.Sequential(conv, nn.BatchNorm3d(outputs))
        self.nl: NonLocal | None = NonLocal(outputs) if non_local else None

    def forward(self, maps: Tensor) -> Tensor:
        """Return feature maps (n, 4 * width, t, h / stride, w / stride)."""
        shortcut = maps if self.downsample is None else self.downsample(maps)
        inner = functional.relu_(self.bn1(self.conv1(maps)))
        inner = functional.relu_(self.bn2(self.conv2(inner)))
        result = functional.relu_(self.bn3(self.conv3(inner)).add_(shortcut))
        return result if self.nl is None else self.nl(result)


class ResNet3d(nn.Module):
    """ResNet-50 I3D, with the parameter names of Tushar-N/pytorch-resnet3d."""

    def __init__(self, non_local: bool = False, classes: int = 400) -> None:
        super().__init__()
        self.conv1 = nn.Conv3d(3, 64, (5, 7, 7), 2, (2, 3, 3), bias=False)
        self.bn1 = nn.BatchNorm3d(64)
        self.relu = nn.ReLU(inplace=True)
        self.maxpool1 = nn.MaxPool3d((2, 3, 3), 2)
        self.layer1 = _make_layer(0, 64, non_local)
        self.maxpool2 = nn.MaxPool3d((2, 1, 1), (2, 1, 1))
        self.layer2, self.layer3, self.layer4 = (
            _make_layer(number, 256 * 2 ** (number - 1), non_local) for number in (1, 2, 3)
        )
        self.fc = nn.Linear(EMBEDDING_DIM, classes)

    def layers(self) -> nn.Sequential:
        """Return the layers up to and including layer4."""
        return nn.Sequential(OrderedDict(entry for entry in self.named_children() if entry[0] != "fc"))

    def forward(self, clips: Tensor) -> Tensor:
        """Map clips (n, 3, t, h, w) to the layer4 feature maps (n, 2048, t', h', w')."""
        maps: Tensor = self.layers()(clips)
        return maps


def _make_layer(index: int, inputs: int, non_local: bool) -> nn.Sequential:
    """Build one ResNet stage of bottleneck blocks, optionally with non-local blocks."""
    width, reaches = LAYERS[index]
    blocks = []
    for block, reach in enumerate(reaches):
        attention = non_local and index in NON_LOCAL_LAYERS and block % 2 == 1
        stride = 2 if index and not block else 1
        in_channels = inputs if not block else EXPANSION * width
        blocks.append(Bottleneck(in_channels, width, stride, reach, not block, attention))
    return nn.Sequential(*blocks)
