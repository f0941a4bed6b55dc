"""ResNet-50 for clips, with and without non-local blocks, as it was published.

Wang et al., "Non-local Neural Networks" (CVPR 2018), in the form of Tushar-N/pytorch-resnet3d @8d3e1da
(models/resnet.py), which loads the authors' Caffe2 weights. Gowtham's extractor is a copy of it.
"""

import re
from collections import OrderedDict
from collections.abc import Mapping

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.datasets.formats.unpickle import read_plain
from features.errors import WeightsError
from features.extract.pretrained.weights import load_torch, weights_path
from features.extract.runtime.networks import Entry
from features.recipe import Weights
from features.utils.safe_read import reading

FEATURES = 2048
# For each layer: the width of its blocks, and how many steps of time each block's first convolution reads on each side.
LAYERS: tuple[tuple[int, tuple[int, ...]], ...] = (
    (64, (1, 1, 1)),
    (128, (1, 0, 1, 0)),
    (256, (1, 0, 1, 0, 1, 0)),
    (512, (0, 1, 0)),
)
NON_LOCAL_LAYERS = (1, 2)  # counted from 0; a non-local block follows every second block there
EXPANSION = 4
# The initial scale of what a block adds to its input. It is so small that the maps of random weights keep their size.
FIRST_SCALE = 0.25


class NonLocal(nn.Module):
    """Attention between all positions of a clip. The result is added to the input."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.inner = channels // 2
        self.theta, self.phi, self.g = (nn.Conv3d(channels, self.inner, 1) for _ in range(3))
        self.out = nn.Conv3d(self.inner, channels, 1)
        self.bn = nn.BatchNorm3d(channels)
        nn.init.constant_(self.bn.weight, FIRST_SCALE)

    def forward(self, maps: Tensor) -> Tensor:
        """(n, channels, t, h, w), as the input."""
        coarse = functional.max_pool3d(maps, (1, 2, 2), (1, 2, 2))
        queries = self.theta(maps).flatten(2).transpose(1, 2)
        weights = torch.softmax(queries @ self.phi(coarse).flatten(2) * self.inner**-0.5, dim=-1)
        seen = weights @ self.g(coarse).flatten(2).transpose(1, 2)
        answer: Tensor = self.bn(self.out(seen.transpose(1, 2).reshape(-1, self.inner, *maps.shape[2:])))
        return answer + maps


class Bottleneck(nn.Module):
    """1x1x1 or 3x1x1, 1x3x3, 1x1x1, and a shortcut around them."""

    def __init__(self, inputs: int, width: int, stride: int, reach: int, shortcut: bool, non_local: bool) -> None:
        super().__init__()
        outputs = EXPANSION * width
        self.conv1 = nn.Conv3d(inputs, width, (1 + 2 * reach, 1, 1), padding=(reach, 0, 0), bias=False)
        self.bn1 = nn.BatchNorm3d(width)
        self.conv2 = nn.Conv3d(width, width, (1, 3, 3), (1, stride, stride), (0, 1, 1), bias=False)
        self.bn2 = nn.BatchNorm3d(width)
        self.conv3 = nn.Conv3d(width, outputs, 1, bias=False)
        self.bn3 = nn.BatchNorm3d(outputs)
        nn.init.constant_(self.bn3.weight, FIRST_SCALE)
        self.downsample: nn.Sequential | None = None
        if shortcut:
            conv = nn.Conv3d(inputs, outputs, 1, (1, stride, stride), bias=False)
            self.downsample = nn.Sequential(conv, nn.BatchNorm3d(outputs))
        self.nl: NonLocal | None = NonLocal(outputs) if non_local else None

    def forward(self, maps: Tensor) -> Tensor:
        """(n, 4 width, t, h / stride, w / stride)."""
        past = maps if self.downsample is None else self.downsample(maps)
        inner = functional.relu_(self.bn1(self.conv1(maps)))
        inner = functional.relu_(self.bn2(self.conv2(inner)))
        result = functional.relu_(self.bn3(self.conv3(inner)).add_(past))
        return result if self.nl is None else self.nl(result)


class ResNet3d(nn.Module):
    """The network, with the parameter names of Tushar-N/pytorch-resnet3d."""

    def __init__(self, non_local: bool = False, classes: int = 400) -> None:
        super().__init__()
        self.conv1 = nn.Conv3d(3, 64, (5, 7, 7), 2, (2, 3, 3), bias=False)
        self.bn1 = nn.BatchNorm3d(64)
        self.relu = nn.ReLU(inplace=True)
        self.maxpool1 = nn.MaxPool3d((2, 3, 3), 2)
        self.layer1 = _layer(0, 64, non_local)
        self.maxpool2 = nn.MaxPool3d((2, 1, 1), (2, 1, 1))
        self.layer2, self.layer3, self.layer4 = (
            _layer(number, 256 * 2 ** (number - 1), non_local) for number in (1, 2, 3)
        )
        self.fc = nn.Linear(FEATURES, classes)

    def layers(self) -> nn.Sequential:
        """Every layer up to layer4, in order."""
        return nn.Sequential(OrderedDict(entry for entry in self.named_children() if entry[0] != "fc"))

    def forward(self, clips: Tensor) -> Tensor:
        """The maps of layer4, (n, 2048, t', h', w'), for (n, 3, t, h, w)."""
        maps: Tensor = self.layers()(clips)
        return maps


def _layer(number: int, inputs: int, non_local: bool) -> nn.Sequential:
    width, reaches = LAYERS[number]
    blocks = []
    for block, reach in enumerate(reaches):
        attention = non_local and number in NON_LOCAL_LAYERS and block % 2 == 1
        stride = 2 if number and not block else 1
        entering = inputs if not block else EXPANSION * width
        blocks.append(Bottleneck(entering, width, stride, reach, not block, attention))
    return nn.Sequential(*blocks)


# Entries that a training run stores in addition to the parameters.
_OTHERS = re.compile(r".*momentum.*|lr|model_iter|.*_LR|optimizer_iteration.*")
# `riv` is Caffe2's name for the running variance.
_PARTS = {"s": "weight", "b": "bias", "rm": "running_mean", "riv": "running_var", "w": "weight"}
_BRANCHES = {"2a": "1", "2b": "2", "2c": "3"}
_BLOCK = re.compile(r"res(\d)_(\d+)_branch(1|2[abc])(_bn)?_([a-z]+)")
_NON_LOCAL = re.compile(r"nonlocal_conv(\d)_(\d+)_(theta|phi|g|out|bn)_([a-z]+)")
_HEAD = re.compile(r"(conv1|res_conv1_bn|pred)_([a-z]+)")
_HEADS = {"conv1": "conv1", "res_conv1_bn": "bn1", "pred": "fc"}


def read_parameters(weights: Weights) -> dict[str, Tensor]:
    """The parameters of a torch file, or of the authors' Caffe2 file (a `.pkl` with a pickle of arrays), by name.

    Names are changed as in Tushar-N/pytorch-resnet3d @8d3e1da (utils/convert_weights.py).
    Raises WeightsError if the file has anything but arrays by name.
    """
    if not weights.name.endswith(".pkl"):
        return load_torch(weights)
    path = weights_path(weights)
    with reading(path, "pickle of arrays", WeightsError):
        content = read_plain(path)
    blobs = content.get("blobs", content) if isinstance(content, dict) else None
    if not isinstance(blobs, dict):
        raise WeightsError(f"{weights.name} does not hold arrays by name; get i3d_baseline_32x2_IN_pretrain_400k.pkl")
    named = torch_names(blobs)
    if not all(isinstance(entry, np.ndarray) and entry.dtype == np.float32 for entry in named.values()):
        raise WeightsError(f"{weights.name} has parameters that are not float32 arrays; get it again")
    return {name: torch.from_numpy(entry) for name, entry in named.items()}


def torch_names(blobs: Mapping[str, Entry]) -> dict[str, Entry]:
    """The parameters with their new names. Unknown names are not changed, so that a strict loader refuses them."""
    return {_renamed(name): entry for name, entry in blobs.items() if not _OTHERS.fullmatch(name)}


def _renamed(name: str) -> str:
    if found := _BLOCK.fullmatch(name):
        layer, block, branch, norm, part = found.groups()
        place = f"layer{int(layer) - 1}.{block}"
        if branch == "1":
            return f"{place}.downsample.{1 if norm else 0}.{_PARTS.get(part, part)}"
        return f"{place}.{'bn' if norm else 'conv'}{_BRANCHES[branch]}.{_PARTS.get(part, part)}"
    if found := _NON_LOCAL.fullmatch(name):
        layer, block, module, part = found.groups()
        return f"layer{int(layer) - 1}.{block}.nl.{module}.{_PARTS.get(part, part)}"
    if found := _HEAD.fullmatch(name):
        return f"{_HEADS[found[1]]}.{_PARTS.get(found[2], found[2])}"
    return name
