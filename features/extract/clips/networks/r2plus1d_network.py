"""The R(2+1)D-18 network, with torchvision's parameter names and random initialisation.

Tran et al., "A Closer Look at Spatiotemporal Convolutions for Action Recognition" (CVPR 2018): each convolution of a 3D
ResNet is factored into a spatial and a temporal one. torchvision has the same network, but takes 1.5 s to import.
"""

from collections import OrderedDict

from torch import Tensor, nn
from torch.nn import functional

EMBEDDING_DIM = 512


class R2Plus1d(nn.Module):
    """R(2+1)D-18. The forward pass returns the last feature maps."""

    def __init__(self, classes: int = 400) -> None:
        super().__init__()
        stem = _factored_conv(3, 45, 64, side=7, stride=(1, 2))
        self.stem = nn.Sequential(*stem, nn.BatchNorm3d(64), nn.ReLU(inplace=True))
        self.layer1 = nn.Sequential(R2Plus1dBlock(64, 64), R2Plus1dBlock(64, 64))
        self.layer2 = nn.Sequential(R2Plus1dBlock(64, 128), R2Plus1dBlock(128, 128))
        self.layer3 = nn.Sequential(R2Plus1dBlock(128, 256), R2Plus1dBlock(256, 256))
        self.layer4 = nn.Sequential(R2Plus1dBlock(256, EMBEDDING_DIM), R2Plus1dBlock(EMBEDDING_DIM, EMBEDDING_DIM))
        self.fc = nn.Linear(EMBEDDING_DIM, classes)
        for module in self.modules():  # same order as torchvision, so a seed gives the same network
            if isinstance(module, nn.Conv3d):
                nn.init.kaiming_normal_(module.weight, mode="fan_out", nonlinearity="relu")
        nn.init.normal_(self.fc.weight, 0, 0.01)
        nn.init.zeros_(self.fc.bias)

    def layers(self) -> nn.Sequential:
        """Return the layers before the classifier."""
        return nn.Sequential(OrderedDict(entry for entry in self.named_children() if entry[0] != "fc"))

    def forward(self, clips: Tensor) -> Tensor:
        """Map clips (n, 3, t, h, w) to feature maps (n, 512, t', h', w')."""
        maps: Tensor = self.layers()(clips)
        return maps


class R2Plus1dBlock(nn.Module):
    """A residual block of two (2+1)D convolutions. It downsamples by 2 when the channel count changes."""

    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        stride = 1 if inputs == outputs else 2
        hidden = 27 * inputs * outputs // (9 * inputs + 3 * outputs)  # matches a 3x3x3 convolution's parameter count
        first = _factored_conv(inputs, hidden, outputs, stride=(stride, stride))
        second = _factored_conv(outputs, hidden, outputs)
        self.conv1 = nn.Sequential(first, nn.BatchNorm3d(outputs), nn.ReLU(inplace=True))
        self.conv2 = nn.Sequential(second, nn.BatchNorm3d(outputs))
        self.downsample: nn.Sequential | None = None
        if stride > 1:
            shortcut = nn.Conv3d(inputs, outputs, 1, stride, bias=False)
            self.downsample = nn.Sequential(shortcut, nn.BatchNorm3d(outputs))

    def forward(self, maps: Tensor) -> Tensor:
        """Return feature maps (n, outputs, t / stride, h / stride, w / stride)."""
        shortcut = maps if self.downsample is None else self.downsample(maps)
        return functional.relu_(self.conv2(self.conv1(maps)).add_(shortcut))


def _factored_conv(
    inputs: int, hidden: int, outputs: int, side: int = 3, stride: tuple[int, int] = (1, 1)
) -> nn.Sequential:
    """Build a spatial convolution followed by a 3-frame temporal one. `stride` is (temporal, spatial)."""
    time, space = stride
    return nn.Sequential(
        nn.Conv3d(inputs, hidden, (1, side, side), (1, space, space), (0, side // 2, side // 2), bias=False),
        nn.BatchNorm3d(hidden),
        nn.ReLU(inplace=True),
        nn.Conv3d(hidden, outputs, (3, 1, 1), (time, 1, 1), (1, 0, 0), bias=False),
    )
