"""The LBR-SPR autoencoders, with the parameter names and shapes of yuguangnudt/LBR_SPR @420d334, model/cae.py.

One autoencoder reconstructs a cube of five RGB frames. An optional second one predicts the five flow fields from the
same frames. Neither has skip connections; the bottleneck is 4x4 with 256 channels.
"""

from collections import OrderedDict

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.devices import deterministic_float32
from features.models.networks import Precision, autocast

PATCH_SIZE = 32
RGB_CHANNELS = 15
FLOW_CHANNELS = 10


def named_sequential(**layers: nn.Module) -> nn.Sequential:
    """Build a `Sequential` with named layers, to match the reference state dict."""
    return nn.Sequential(OrderedDict(layers))


class DoubleConvolution(nn.Sequential):
    """Twice a convolution, batch norm and ReLU. With `folds_bias`, batch norm applies the convolution's bias."""

    folds_bias = False

    def forward(self, maps: Tensor) -> Tensor:
        """Apply the layers to (n, channels, height, width)."""
        if not self.folds_bias:
            for layer in self:
                maps = layer(maps)
            return maps

        for start in (0, 3):
            maps = _convolve_and_normalise(self[start], self[start + 1], maps).relu_()
        return maps


def _convolve_and_normalise(conv: nn.Module, norm: nn.Module, maps: Tensor) -> Tensor:
    """Compute `norm(conv(maps))`, but subtract the bias from the running mean instead of adding it to the maps.

    On a GPU, the bias and its gradient each take a pass over the maps. Batch norm cancels it, so that gradient is zero.
    """
    assert isinstance(conv, nn.Conv2d) and isinstance(norm, nn.BatchNorm2d)
    assert conv.bias is not None and norm.momentum is not None
    assert norm.running_mean is not None and norm.num_batches_tracked is not None
    bias = conv.bias.detach()
    mean = norm.running_mean - bias

    maps = functional.conv2d(maps, conv.weight, padding=conv.padding)
    maps = functional.batch_norm(
        maps, mean, norm.running_var, norm.weight, norm.bias, norm.training, norm.momentum, norm.eps
    )
    if norm.training:
        torch.add(mean, bias, out=norm.running_mean)
        norm.num_batches_tracked += 1
    return maps


def double_conv(channels_in: int, channels_out: int) -> nn.Sequential:
    """Build two 3x3 convolutions with bias, each followed by batch norm and ReLU."""
    layers = DoubleConvolution(
        nn.Conv2d(channels_in, channels_out, 3, padding=1),
        nn.BatchNorm2d(channels_out),
        nn.ReLU(inplace=True),
        nn.Conv2d(channels_out, channels_out, 3, padding=1),
        nn.BatchNorm2d(channels_out),
        nn.ReLU(inplace=True),
    )
    return named_sequential(conv=layers)


def down_block(channels: int) -> nn.Sequential:
    """Build an encoder block: 2x max pooling, then a double convolution that doubles the channels."""
    return named_sequential(mpconv=nn.Sequential(nn.MaxPool2d(2), double_conv(channels, 2 * channels)))


def up_block(channels: int) -> nn.Sequential:
    """Build a decoder block: a 2x transposed convolution, then a double convolution that halves the channels."""
    upsample = nn.ConvTranspose2d(channels, channels, 3, stride=2, padding=1, output_padding=1)
    return named_sequential(up=upsample, conv=double_conv(channels, channels // 2))


def build_autoencoder(channels_out: int, width: int = 32) -> nn.Sequential:
    """Build an autoencoder from (n, 15, 32, 32) to (n, channels_out, 32, 32), with `width` base channels."""
    return nn.Sequential(
        named_sequential(conv=double_conv(RGB_CHANNELS, width)),
        down_block(width),
        down_block(2 * width),
        down_block(4 * width),
        up_block(8 * width),
        up_block(4 * width),
        up_block(2 * width),
        named_sequential(conv=nn.Conv2d(width, channels_out, 1)),
    )


class AutoEncoders(nn.Module):
    """The LBR-SPR network: `raw_ae` reconstructs the frames, and the optional `of_ae` predicts their flow."""

    def __init__(self, use_flow: bool) -> None:
        super().__init__()
        self.use_flow = use_flow
        self.raw_ae = build_autoencoder(RGB_CHANNELS)
        if use_flow:
            self.of_ae = build_autoencoder(FLOW_CHANNELS)

    def forward(self, frames: Tensor) -> tuple[Tensor, Tensor | None]:
        """Map frames (n, 15, 32, 32) in 0..1 to their reconstruction and the flow (n, 10, 32, 32) or None."""
        reconstructed = self.raw_ae(frames)
        predicted_flow = self.of_ae(frames) if self.use_flow else None
        return reconstructed, predicted_flow


def cube_errors(out: Tensor, target: Tensor) -> Tensor:
    """Return each cube's sum of squared errors over all channels and pixels, float32 (n,)."""
    return (out - target).square().sum(dim=(1, 2, 3))


CubeErrors = tuple[Tensor, Tensor | None]


class AutoEncoderRunner:
    """Runs the network on a device, under autocast if `precision` is `bfloat16`. The network stays in train mode."""

    def __init__(self, network: AutoEncoders, device: torch.device, precision: Precision) -> None:
        self.device = device
        network.to(device)
        # Convolutions are fastest with channels last.
        self.network = network.to(memory_format=torch.channels_last).train()
        self._precision = precision

        for layers in network.modules():
            if isinstance(layers, DoubleConvolution):
                layers.folds_bias = device.type == "cuda"

    def train_errors(self, frames: Tensor, flow: Tensor | None) -> CubeErrors:
        """Compute the frame and flow errors (n,) with gradients. The flow error is None without `flow`."""
        return self.frame_errors(frames), self.flow_errors(frames, flow)

    def frame_errors(self, frames: Tensor) -> Tensor:
        """Compute the errors (n,) of the reconstructed frames."""
        return self._errors(self.network.raw_ae, frames, target=frames)

    def flow_errors(self, frames: Tensor, flow: Tensor | None) -> Tensor | None:
        """Compute the errors (n,) of the predicted flow, or return None without `flow`."""
        return None if flow is None else self._errors(self.network.of_ae, frames, target=flow)

    def _errors(self, autoencoder: nn.Module, frames: Tensor, target: Tensor) -> Tensor:
        with autocast(self._precision, self.device):
            out = autoencoder(frames)
        return cube_errors(out.float(), target)

    @torch.no_grad()
    def eval_errors(self, frames: Tensor, flow: Tensor | None) -> CubeErrors:
        """Compute the frame and flow errors (n,) in eval mode, without gradients."""
        self.network.eval()
        with deterministic_float32(self._precision):
            errors = self.train_errors(frames, flow)
        self.network.train()
        return errors
