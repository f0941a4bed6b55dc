"""FlowNet2 in plain PyTorch: a stack of five subnetworks that refine and fuse flow estimates.

Ilg et al., "FlowNet 2.0: Evolution of Optical Flow Estimation with Deep Networks" (CVPR 2017), following
NVIDIA/flownet2-pytorch @bce69c88. Parameter names match its checkpoint. Its three compiled operators (correlation,
warping, channel norm) are implemented with torch operations.
"""

from collections.abc import Callable, Sequence
from typing import ClassVar

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, convert_colour
from features.extract.flow.flownet2 import FlowNet2Recipe
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.devices import inference, without_autocast
from features.extract.runtime.networks import build_network, coordinate_grid, to_numpy

SIZE_MULTIPLE = 64  # the sides of a frame must be multiples of this
FLOW_SCALE = 20.0  # the subnetworks predict flow in units of 20 pixels, at quarter resolution
CORRELATION_RADIUS = 10  # correlation search radius, in steps of 2 cells
# Pixels per forward pass on a GPU: eight pairs of 512 x 384, or two of 1024 x 768.
BATCH_PIXELS = 8 * 512 * 384
# Decoder level -> channels of the skip connection, and channels upsampled from the coarser level.
DECODER_LEVELS = {5: (512, 512), 4: (512, 256), 3: (256, 128), 2: (128, 64)}


class FlowNet2(nn.Module):
    """The full network. `align_corners=True` upsamples flow as in torch 0.3, the version that LBR-SPR specifies."""

    def __init__(self, align_corners: bool = True) -> None:
        super().__init__()
        self.align_corners = align_corners
        self.flownetc = FlowNetC()
        self.flownets_1 = FlowNetS()
        self.flownets_2 = FlowNetS()
        self.flownets_d = FlowNetSD()
        self.flownetfusion = FlowNetFusion()

    def forward(self, first: Tensor, second: Tensor) -> Tensor:
        """Compute flow in pixels, float32 (n, 2, h, w), from `first` to `second`, both (n, 3, h, w) in 0..255."""
        mean = torch.stack([first, second]).mean(dim=(0, 3, 4))[..., None, None]
        first, second = (first - mean) / 255, (second - mean) / 255
        both = torch.cat([first, second], dim=1)
        flow = self._upsample(self.flownetc(both))
        for refiner in (self.flownets_1, self.flownets_2):
            warped = warp(second, flow)
            inputs = torch.cat([both, warped, flow / FLOW_SCALE, channel_norm(first - warped)], dim=1)
            low_res = refiner(inputs)
            flow = self._upsample(low_res)
        large_motion = functional.interpolate(low_res * FLOW_SCALE, scale_factor=4, mode="nearest")
        # FlowNetSD is trained on small displacements and predicts flow multiplied by 20.
        small_motion = functional.interpolate(self.flownets_d(both) / FLOW_SCALE, scale_factor=4, mode="nearest")
        errors = [channel_norm(first - warp(second, each)) for each in (small_motion, large_motion)]
        fused: Tensor = self.flownetfusion(
            torch.cat(
                [first, small_motion, large_motion, channel_norm(small_motion), channel_norm(large_motion), *errors],
                dim=1,
            )
        )
        return fused

    def _upsample(self, flow: Tensor) -> Tensor:
        """Upsample a subnetwork's output to full resolution, in pixels."""
        return functional.interpolate(
            flow * FLOW_SCALE, scale_factor=4, mode="bilinear", align_corners=self.align_corners
        )


def correlate(first: Tensor, second: Tensor) -> Tensor:
    """Compute the cost volume, float32 (n, 441, h, w): each cell against 21 x 21 cells of `second`, at stride 2.

    Products are averaged over channels. Channel 21 (j + 10) + i + 10 is the displacement of 2 j rows and 2 i columns.
    `second` is zero-padded.
    """
    n, channels, h, w = first.shape
    margin = 2 * CORRELATION_RADIUS
    rows = functional.pad(second, (margin, margin, margin, margin)).permute(0, 2, 3, 1)
    cells = first.permute(0, 2, 3, 1) / channels
    costs = []
    for j in range(0, 2 * margin + 1, 2):
        # One matmul gives all products between two rows; the required ones are on its diagonals.
        products = (cells @ rows[:, j : j + h].transpose(2, 3)).contiguous()
        padded_width = w + 2 * margin
        costs.append(
            products.as_strided(
                (n, h, w, 2 * CORRELATION_RADIUS + 1), (h * w * padded_width, w * padded_width, padded_width + 1, 2)
            )
        )
    return torch.cat(costs, dim=3).permute(0, 3, 1, 2)


def warp(image: Tensor, flow: Tensor) -> Tensor:
    """Backward-warp an image (n, channels, h, w) by flow (n, 2, h, w), with border replication."""
    h, w = image.shape[2:]
    x, y = (coordinate_grid(h, w, flow.device) + flow).unbind(1)
    coordinates = torch.stack([x * 2 / max(w - 1, 1) - 1, y * 2 / max(h - 1, 1) - 1], dim=3)
    return functional.grid_sample(image.float(), coordinates, padding_mode="border", align_corners=True)


def channel_norm(values: Tensor) -> Tensor:
    """Compute the L2 norm over channels, (n, 1, h, w)."""
    return values.square().sum(dim=1, keepdim=True).sqrt()


def conv(before: int, after: int, kernel: int = 3, stride: int = 1) -> nn.Sequential:
    """Build a convolution with LeakyReLU."""
    return nn.Sequential(nn.Conv2d(before, after, kernel, stride, kernel // 2), nn.LeakyReLU(0.1))


def deconv(before: int, after: int) -> nn.Sequential:
    """Build a 2x upsampling transposed convolution with LeakyReLU."""
    return nn.Sequential(nn.ConvTranspose2d(before, after, 4, 2, 1), nn.LeakyReLU(0.1))


class FlowNetBase(nn.Module):
    """The encoder-decoder shared by FlowNetC, FlowNetS and FlowNetSD: down to 1/64 resolution, with flow at 1/4.

    smooth  whether a convolution without activation precedes each flow prediction
    bias    whether the flow upsampling layers have a bias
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
        for level, (skipped, width) in DECODER_LEVELS.items():
            joined = skipped + width + 2
            setattr(self, f"deconv{level}", deconv(before, width))
            setattr(self, f"upsampled_flow{level + 1}_to_{level}", nn.ConvTranspose2d(2, 2, 4, 2, 1, bias=bias))
            if smooth:
                setattr(self, f"inter_conv{level}", nn.Sequential(nn.Conv2d(joined, width, 3, 1, 1)))
            setattr(self, f"predict_flow{level}", nn.Conv2d(width if smooth else joined, 2, 3, 1, 1))
            before = joined

    def coarse(self, seen: Tensor) -> list[Tensor]:
        """Return the feature maps of levels 6 to 3, given the input of `conv3_1`."""
        third = self.conv3_1(seen)
        fourth = self.conv4_1(self.conv4(third))
        fifth = self.conv5_1(self.conv5(fourth))
        return [self.conv6_1(self.conv6(fifth)), fifth, fourth, third]

    def flow(self, maps: Sequence[Tensor]) -> Tensor:
        """Decode flow (n, 2, h / 4, w / 4) from the feature maps of levels 6 to 2."""
        decoded, *finer = maps
        flow: Tensor = self.predict_flow6(decoded)
        for level, skip in zip(DECODER_LEVELS, finer, strict=True):
            upsampled = getattr(self, f"upsampled_flow{level + 1}_to_{level}")(flow)
            decoded = torch.cat([skip, getattr(self, f"deconv{level}")(decoded), upsampled], dim=1)
            smooth = getattr(self, f"inter_conv{level}")(decoded) if self._smooth else decoded
            flow = getattr(self, f"predict_flow{level}")(smooth)
        return flow


class FlowNetC(FlowNetBase):
    """The large-displacement subnetwork, which correlates the feature maps of the two images."""

    def __init__(self) -> None:
        super().__init__(smooth=False, bias=True)
        self.conv1, self.conv2, self.conv3 = conv(3, 64, 7, 2), conv(64, 128, 5, 2), conv(128, 256, 5, 2)
        self.conv_redir = conv(256, 32, 1)
        self._correlate: Callable[[Tensor, Tensor], Tensor] = correlate
        self.conv3_1 = conv(32 + (2 * CORRELATION_RADIUS + 1) ** 2, 256)

    def forward(self, both: Tensor) -> Tensor:
        """Predict flow (n, 2, h / 4, w / 4) from two concatenated images (n, 6, h, w)."""
        second = [self.conv2(self.conv1(image)) for image in both.chunk(2, dim=1)]
        first, other = (self.conv3(maps) for maps in second)
        correlation = functional.leaky_relu(self._correlate(first, other), 0.1)
        return self.flow([*self.coarse(torch.cat([self.conv_redir(first), correlation], dim=1)), second[0]])


class FlowNetS(FlowNetBase):
    """The refinement subnetwork. Input: both images, the warped second image, the flow and the brightness error."""

    def __init__(self, channels: int = 12) -> None:
        super().__init__(smooth=False, bias=False)
        self.conv1, self.conv2, self.conv3 = conv(channels, 64, 7, 2), conv(64, 128, 5, 2), conv(128, 256, 5, 2)
        self.conv3_1 = conv(256, 256)

    def forward(self, seen: Tensor) -> Tensor:
        """Predict flow (n, 2, h / 4, w / 4) from the stacked input (n, channels, h, w)."""
        second = self.conv2(self.conv1(seen))
        return self.flow([*self.coarse(self.conv3(second)), second])


class FlowNetSD(FlowNetBase):
    """The small-displacement subnetwork, with 3x3 kernels only."""

    def __init__(self) -> None:
        super().__init__(smooth=True, bias=True)
        self.conv0 = conv(6, 64)
        self.conv1, self.conv1_1 = conv(64, 64, stride=2), conv(64, 128)
        self.conv2, self.conv2_1 = conv(128, 128, stride=2), conv(128, 128)
        self.conv3, self.conv3_1 = conv(128, 256, stride=2), conv(256, 256)

    def forward(self, both: Tensor) -> Tensor:
        """Predict 20 times the flow, (n, 2, h / 4, w / 4), from two concatenated images (n, 6, h, w)."""
        second = self.conv2_1(self.conv2(self.conv1_1(self.conv1(self.conv0(both)))))
        return self.flow([*self.coarse(self.conv3(second)), second])


class FlowNetFusion(nn.Module):
    """The subnetwork that fuses the large- and small-displacement flows."""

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
        """Predict flow in pixels (n, 2, h, w) from the stacked input (n, 11, h, w)."""
        full = self.conv0(seen)
        half = self.conv1_1(self.conv1(full))
        quarter = self.conv2_1(self.conv2(half))
        flow = self.upsampled_flow2_to_1(self.predict_flow2(quarter))
        half = torch.cat([half, self.deconv1(quarter), flow], dim=1)
        flow = self.upsampled_flow1_to_0(self.predict_flow1(self.inter_conv1(half)))
        full = torch.cat([full, self.deconv0(half), flow], dim=1)
        fused: Tensor = self.predict_flow0(self.inter_conv0(full))
        return fused


class _InFloat32(nn.Module):
    """A layer or function that is exempt from autocast."""

    def __init__(self, layer: Callable[..., Tensor]) -> None:
        super().__init__()
        self.layer = layer

    def forward(self, *inputs: Tensor) -> Tensor:
        """Apply the layer to the inputs in float32."""
        with without_autocast(inputs[0].device.type):
            return self.layer(*(each.float() for each in inputs))


def _keep_flow_in_float32(network: FlowNet2) -> FlowNet2:
    """Exempt the correlation and each subnetwork's result from autocast: bfloat16 rounds 20 pixels to an eighth."""
    network.flownetc._correlate = _InFloat32(correlate)
    for part in network.children():
        name = "predict_flow0" if part is network.flownetfusion else "predict_flow2"
        setattr(part, name, _InFloat32(getattr(part, name)))
    return network


class FlowNet2Backend(PairBackend):
    """The FlowNet2 backend. The first layer takes both frames, so there is no per-frame computation to reuse."""

    min_side: ClassVar[int] = SIZE_MULTIPLE
    multiple: ClassVar[int] = SIZE_MULTIPLE

    def __init__(self, recipe: FlowNet2Recipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.colour, self.precision = recipe.colour, recipe.precision
        self.device = torch.device(machine.device)
        network = build_network(
            lambda: FlowNet2(recipe.align_corners), recipe.weights, recipe.seed, "a FlowNet2 network"
        )
        if self.precision == "bfloat16":
            self.network = _keep_flow_in_float32(optimize_for_inference(network.to(self.device), self.precision))
        else:  # the keys of float16 stand for the same layers as those of float32
            self.network = optimize_for_inference(network.to(self.device))

    def encode(self, frames: np.ndarray) -> Sequence[np.ndarray]:
        """Reorder the channels of the frames according to the recipe."""
        return list(convert_colour(frames, self.colour))

    def match(self, first: Sequence[np.ndarray], second: Sequence[np.ndarray]) -> np.ndarray:
        """Compute the flow of each pair, float32 (n, 2, height, width)."""
        height, width = first[0].shape[:2]
        # A CPU gains nothing from batches, and they would change the last bits of its results.
        size = 1 if self.device.type == "cpu" else max(1, BATCH_PIXELS // (height * width))
        batches = (slice(start, start + size) for start in range(0, len(first), size))
        return np.concatenate([self._compute_flow(first[batch], second[batch]) for batch in batches])

    def _upload(self, frames: Sequence[np.ndarray]) -> Tensor:
        """Copy uint8 frames to the device, and convert them there to float32 (n, 3, height, width)."""
        images = [torch.from_numpy(np.ascontiguousarray(frame)).to(self.device).permute(2, 0, 1) for frame in frames]
        # The memory layout selects the convolution algorithm, so a single frame keeps its own.
        return (images[0][None] if len(images) == 1 else torch.stack(images)).float()

    def _compute_flow(self, first: Sequence[np.ndarray], second: Sequence[np.ndarray]) -> np.ndarray:
        one, other = self._upload(first), self._upload(second)
        with inference(self.device.type, self.precision):
            flow = self.network(one, other)
        return to_numpy(flow)
