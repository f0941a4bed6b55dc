"""FlowNet2 in plain PyTorch: five networks, each of which corrects the flow of the ones before it.

Ilg et al., "FlowNet 2.0: Evolution of Optical Flow Estimation with Deep Networks" (CVPR 2017), as in
NVIDIA/flownet2-pytorch @bce69c88. Parameters have the names of its published checkpoint. Its three compiled operators
(correlation, warping, norm) are written with torch operations here.
"""

from collections.abc import Sequence
from typing import ClassVar

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend
from features.extract.flow.flownet2 import FlowNet2Recipe
from features.extract.runtime.accelerate import accelerated
from features.extract.runtime.devices import inference
from features.extract.runtime.networks import grid, loaded, read_back

MULTIPLE = 64  # the sides of a frame must be multiples of this
FLOW_SCALE = 20.0  # the networks give flow in twentieths of a pixel at a quarter of the resolution
REACH = 10  # the correlation looks 10 steps of 2 cells in each direction
# Level -> number of channels of the maps that the decoder reads again there, and of those from the level below.
LEVELS = {5: (512, 512), 4: (512, 256), 3: (256, 128), 2: (128, 64)}


class FlowNet2(nn.Module):
    """The whole network. `align_corners` says how flow is enlarged: True as in torch 0.3, which LBR-SPR names."""

    def __init__(self, align_corners: bool = True) -> None:
        super().__init__()
        self.align_corners = align_corners
        self.flownetc = FlowNetC()
        self.flownets_1 = FlowNetS()
        self.flownets_2 = FlowNetS()
        self.flownets_d = FlowNetSD()
        self.flownetfusion = FlowNetFusion()

    def forward(self, first: Tensor, second: Tensor) -> Tensor:
        """float32 (n, 2, h, w): the flow in pixels from `first` to `second`, (n, 3, h, w) in 0..255."""
        mean = torch.stack([first, second]).mean(dim=(0, 3, 4))[..., None, None]
        first, second = (first - mean) / 255, (second - mean) / 255
        both = torch.cat([first, second], dim=1)
        flow = self._enlarged(self.flownetc(both))
        for correction in (self.flownets_1, self.flownets_2):
            warped = warp(second, flow)
            seen = torch.cat([both, warped, flow / FLOW_SCALE, norm(first - warped)], dim=1)
            small = correction(seen)
            flow = self._enlarged(small)
        large = functional.interpolate(small * FLOW_SCALE, scale_factor=4, mode="nearest")
        # This network was trained on small motion, and gives twenty times the flow.
        subtle = functional.interpolate(self.flownets_d(both) / FLOW_SCALE, scale_factor=4, mode="nearest")
        errors = [norm(first - warp(second, each)) for each in (subtle, large)]
        fused: Tensor = self.flownetfusion(torch.cat([first, subtle, large, norm(subtle), norm(large), *errors], dim=1))
        return fused

    def _enlarged(self, flow: Tensor) -> Tensor:
        """Flow in pixels, at the full resolution."""
        return functional.interpolate(
            flow * FLOW_SCALE, scale_factor=4, mode="bilinear", align_corners=self.align_corners
        )


def correlate(first: Tensor, second: Tensor) -> Tensor:
    """float32 (n, 441, h, w): the mean product of each cell with 21 x 21 cells of `second`, two cells apart.

    Channel 21 (j + 10) + i + 10 is for the cell 2 j rows and 2 i columns away. Outside the maps are zeros.
    """
    n, channels, h, w = first.shape
    margin = 2 * REACH
    rows = functional.pad(second, (margin, margin, margin, margin)).permute(0, 2, 3, 1)
    cells = first.permute(0, 2, 3, 1) / channels
    found = []
    for j in range(0, 2 * margin + 1, 2):
        # One matrix has all products of two rows. The wanted ones lie on its diagonals.
        products = (cells @ rows[:, j : j + h].transpose(2, 3)).contiguous()
        wide = w + 2 * margin
        found.append(products.as_strided((n, h, w, 2 * REACH + 1), (h * w * wide, w * wide, wide + 1, 2)))
    return torch.cat(found, dim=3).permute(0, 3, 1, 2)


def warp(image: Tensor, flow: Tensor) -> Tensor:
    """The image (n, channels, h, w), moved back by the flow (n, 2, h, w). Outside, the border is repeated."""
    h, w = image.shape[2:]
    x, y = (grid(h, w, flow.device) + flow).unbind(1)
    places = torch.stack([x * 2 / max(w - 1, 1) - 1, y * 2 / max(h - 1, 1) - 1], dim=3)
    return functional.grid_sample(image.float(), places, padding_mode="border", align_corners=True)


def norm(values: Tensor) -> Tensor:
    """(n, 1, h, w): the length of the vector of channels at each place."""
    return values.square().sum(dim=1, keepdim=True).sqrt()


def conv(before: int, after: int, kernel: int = 3, stride: int = 1) -> nn.Sequential:
    """A convolution with its activation."""
    return nn.Sequential(nn.Conv2d(before, after, kernel, stride, kernel // 2), nn.LeakyReLU(0.1))


def deconv(before: int, after: int) -> nn.Sequential:
    """Twice the resolution, with its activation."""
    return nn.Sequential(nn.ConvTranspose2d(before, after, 4, 2, 1), nn.LeakyReLU(0.1))


class Pyramid(nn.Module):
    """What three of the networks have in common: maps down to 1/64 of the resolution, and flow up to 1/4 of it.

    smooth  True if there is a convolution without activation before each correction
    bias    True if the layers that enlarge the flow have a bias
    """

    conv3_1: nn.Module

    def __init__(self, smooth: bool, bias: bool) -> None:
        super().__init__()
        self._smooth = smooth
        self.conv4, self.conv4_1 = conv(256, 512, stride=2), conv(512, 512)
        self.conv5, self.conv5_1 = conv(512, 512, stride=2), conv(512, 512)
        self.conv6, self.conv6_1 = conv(512, 1024, stride=2), conv(1024, 1024)
        self.predict_flow6 = nn.Conv2d(1024, 2, 3, 1, 1)
        before = 1024
        for level, (skipped, width) in LEVELS.items():
            joined = skipped + width + 2
            setattr(self, f"deconv{level}", deconv(before, width))
            setattr(self, f"upsampled_flow{level + 1}_to_{level}", nn.ConvTranspose2d(2, 2, 4, 2, 1, bias=bias))
            if smooth:
                setattr(self, f"inter_conv{level}", nn.Sequential(nn.Conv2d(joined, width, 3, 1, 1)))
            setattr(self, f"predict_flow{level}", nn.Conv2d(width if smooth else joined, 2, 3, 1, 1))
            before = joined

    def coarse(self, seen: Tensor) -> list[Tensor]:
        """The maps of the levels 6 to 3, from the input of `conv3_1`."""
        third = self.conv3_1(seen)
        fourth = self.conv4_1(self.conv4(third))
        fifth = self.conv5_1(self.conv5(fourth))
        return [self.conv6_1(self.conv6(fifth)), fifth, fourth, third]

    def flow(self, maps: Sequence[Tensor]) -> Tensor:
        """(n, 2, h / 4, w / 4) from the maps of the levels 6 to 2."""
        seen, *finer = maps
        flow: Tensor = self.predict_flow6(seen)
        for level, skipped in zip(LEVELS, finer, strict=True):
            enlarged = getattr(self, f"upsampled_flow{level + 1}_to_{level}")(flow)
            seen = torch.cat([skipped, getattr(self, f"deconv{level}")(seen), enlarged], dim=1)
            smooth = getattr(self, f"inter_conv{level}")(seen) if self._smooth else seen
            flow = getattr(self, f"predict_flow{level}")(smooth)
        return flow


class FlowNetC(Pyramid):
    """Finds large motion. It correlates maps of the two images."""

    def __init__(self) -> None:
        super().__init__(smooth=False, bias=True)
        self.conv1, self.conv2, self.conv3 = conv(3, 64, 7, 2), conv(64, 128, 5, 2), conv(128, 256, 5, 2)
        self.conv_redir = conv(256, 32, 1)
        self.conv3_1 = conv(32 + (2 * REACH + 1) ** 2, 256)

    def forward(self, both: Tensor) -> Tensor:
        """Flow (n, 2, h / 4, w / 4) for the joined channels of two images, (n, 6, h, w)."""
        second = [self.conv2(self.conv1(image)) for image in both.chunk(2, dim=1)]
        first, other = (self.conv3(maps) for maps in second)
        related = functional.leaky_relu(correlate(first, other), 0.1)
        return self.flow([*self.coarse(torch.cat([self.conv_redir(first), related], dim=1)), second[0]])


class FlowNetS(Pyramid):
    """Corrects a flow. Its input: both images, the second one warped by the flow, the flow, and the remaining error."""

    def __init__(self, channels: int = 12) -> None:
        super().__init__(smooth=False, bias=False)
        self.conv1, self.conv2, self.conv3 = conv(channels, 64, 7, 2), conv(64, 128, 5, 2), conv(128, 256, 5, 2)
        self.conv3_1 = conv(256, 256)

    def forward(self, seen: Tensor) -> Tensor:
        """Flow (n, 2, h / 4, w / 4) for (n, channels, h, w)."""
        second = self.conv2(self.conv1(seen))
        return self.flow([*self.coarse(self.conv3(second)), second])


class FlowNetSD(Pyramid):
    """Finds small motion: its kernels are small."""

    def __init__(self) -> None:
        super().__init__(smooth=True, bias=True)
        self.conv0 = conv(6, 64)
        self.conv1, self.conv1_1 = conv(64, 64, stride=2), conv(64, 128)
        self.conv2, self.conv2_1 = conv(128, 128, stride=2), conv(128, 128)
        self.conv3, self.conv3_1 = conv(128, 256, stride=2), conv(256, 256)

    def forward(self, both: Tensor) -> Tensor:
        """Twenty times the flow, (n, 2, h / 4, w / 4), for the joined channels of two images, (n, 6, h, w)."""
        second = self.conv2_1(self.conv2(self.conv1_1(self.conv1(self.conv0(both)))))
        return self.flow([*self.coarse(self.conv3(second)), second])


class FlowNetFusion(nn.Module):
    """Chooses between two flows at each place."""

    def __init__(self) -> None:
        super().__init__()
        self.conv0 = conv(11, 64)
        self.conv1, self.conv1_1 = conv(64, 64, stride=2), conv(64, 128)
        self.conv2, self.conv2_1 = conv(128, 128, stride=2), conv(128, 128)
        self.deconv1, self.deconv0 = deconv(128, 32), deconv(162, 16)
        self.inter_conv1 = nn.Sequential(nn.Conv2d(162, 32, 3, 1, 1))
        self.inter_conv0 = nn.Sequential(nn.Conv2d(82, 16, 3, 1, 1))
        self.predict_flow2, self.predict_flow1 = nn.Conv2d(128, 2, 3, 1, 1), nn.Conv2d(32, 2, 3, 1, 1)
        self.predict_flow0 = nn.Conv2d(16, 2, 3, 1, 1)
        self.upsampled_flow2_to_1 = nn.ConvTranspose2d(2, 2, 4, 2, 1)
        self.upsampled_flow1_to_0 = nn.ConvTranspose2d(2, 2, 4, 2, 1)

    def forward(self, seen: Tensor) -> Tensor:
        """Flow (n, 2, h, w) in pixels for (n, 11, h, w)."""
        whole = self.conv0(seen)
        half = self.conv1_1(self.conv1(whole))
        quarter = self.conv2_1(self.conv2(half))
        flow = self.upsampled_flow2_to_1(self.predict_flow2(quarter))
        half = torch.cat([half, self.deconv1(quarter), flow], dim=1)
        flow = self.upsampled_flow1_to_0(self.predict_flow1(self.inter_conv1(half)))
        whole = torch.cat([whole, self.deconv0(half), flow], dim=1)
        found: Tensor = self.predict_flow0(self.inter_conv0(whole))
        return found


class FlowNet2Backend(PairBackend):
    """Flow of a FlowNet2 network. Its first layer already needs both frames, so nothing is computed once per frame."""

    min_side: ClassVar[int] = MULTIPLE
    multiple: ClassVar[int] = MULTIPLE

    def __init__(self, recipe: FlowNet2Recipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.colour, self.precision = recipe.colour, recipe.precision
        self.device = torch.device(machine.device)
        network = loaded(lambda: FlowNet2(recipe.align_corners), recipe.weights, recipe.seed, "a FlowNet2 network")
        self.network = accelerated(network.to(self.device))

    def encode(self, frames: np.ndarray) -> Sequence[np.ndarray]:
        """The frames with their channels in the recipe's order."""
        return list(frames[..., ::-1] if self.colour == "bgr" else frames)

    def match(self, first: Sequence[np.ndarray], second: Sequence[np.ndarray]) -> np.ndarray:
        """float32 (n, 2, height, width)."""
        return np.concatenate([self._flow(one, other) for one, other in zip(first, second, strict=True)])

    def _flow(self, first: np.ndarray, second: np.ndarray) -> np.ndarray:
        one, other = (
            torch.from_numpy(np.ascontiguousarray(frame)).to(self.device).permute(2, 0, 1)[None].float()
            for frame in (first, second)
        )
        with inference(self.device.type, self.precision):
            flow = self.network(one, other)
        return read_back(flow)
