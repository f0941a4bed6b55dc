"""Faster CPU replacements for torch layers, on channels-last tensors (n, time, height, width, channels)."""

from collections.abc import Callable, Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.winograd import TemporalWinogradConv, WinogradConv, zero_border

Size3 = tuple[int, int, int]  # time, height, width

# Below this many channels, the Winograd transforms of a 2D convolution cost more than they save.
MIN_WINOGRAD_CHANNELS = 64


def faster_layer(layer: nn.Module, relu: bool) -> nn.Module | None:
    """Return a faster CPU replacement for a torch layer, or None if there is none.

    With `relu`, the replacement also applies the ReLU that follows the layer.
    """
    if isinstance(layer, nn.MaxPool3d) and layer.dilation == 1:
        return ChannelsLast(SeparableMaxPool(layer))
    if isinstance(layer, nn.InstanceNorm2d) and not (layer.affine or layer.track_running_stats):
        # GroupNorm with one group per channel is equivalent and four times as fast.
        norm = nn.GroupNorm(layer.num_features, layer.num_features, layer.eps, affine=False)
        return nn.Sequential(norm, nn.ReLU(inplace=True)) if relu else norm
    if not isinstance(layer, nn.Conv2d | nn.Conv3d) or isinstance(layer.padding, str):
        return None
    if layer.groups > 1 or max(layer.dilation) > 1 or layer.padding_mode != "zeros":
        return None
    kernel, stride, padding = _to_3d(layer.kernel_size, 1), _to_3d(layer.stride, 1), _to_3d(layer.padding, 0)
    weight = layer.weight.detach().view(layer.out_channels, layer.in_channels, *kernel)
    bias = torch.zeros(layer.out_channels) if layer.bias is None else layer.bias.detach()
    if (kernel, padding) == ((1, 1, 1), (0, 0, 0)):
        return ChannelsLast(PointwiseConv(weight, bias, relu, stride))
    if (kernel, stride, padding) == ((3, 1, 1), (1, 1, 1), (1, 0, 0)):
        return ChannelsLast(TemporalWinogradConv(weight, bias, relu))
    if stride == (2, 2, 2) and kernel in ((5, 7, 7), (7, 7, 7)):
        return ChannelsLast(SpaceToDepthConv(weight, bias, relu, padding))
    wide = min(layer.in_channels, layer.out_channels) >= MIN_WINOGRAD_CHANNELS
    if stride == (1, 1, 1) and (kernel == (3, 3, 3) or (kernel == (1, 3, 3) and wide)):
        conv = WinogradConv(weight, bias, relu)
        return ChannelsLast(lambda maps: conv(maps, padding))
    return None


def _to_3d(values: Sequence[int], time: int) -> Size3:
    """Extend a 2D convolution parameter to 3D with the given `time` value. 3D parameters are unchanged."""
    *first, height, width = values
    return (first[0] if first else time), height, width


class ChannelsLast(nn.Module):
    """A module that wraps a function of channels-last tensors. It only permutes axes and copies nothing."""

    def __init__(self, function: Callable[[Tensor], Tensor]) -> None:
        super().__init__()
        self.function = function

    def forward(self, maps: Tensor) -> Tensor:
        """Apply the function to clips (n, channels, time, height, width) or images (n, channels, height, width)."""
        clips = maps if maps.ndim == 5 else maps[:, :, None]
        result = self.function(clips.permute(0, 2, 3, 4, 1)).permute(0, 4, 1, 2, 3)
        return result if maps.ndim == 5 else result[:, :, 0]


class PointwiseConv:
    """A 1x1x1 convolution, computed as a matrix multiplication."""

    def __init__(self, weight: Tensor, bias: Tensor, relu: bool, stride: Size3) -> None:
        """Take a weight (out, in, 1, 1, 1) and a bias (out,)."""
        self.weight = weight.flatten(1).T.contiguous()
        self.bias, self.relu, self.stride = bias, relu, stride

    def __call__(self, maps: Tensor) -> Tensor:
        """Convolve (n, t, h, w, in) to (n, t', h', w', out)."""
        stride_t, stride_h, stride_w = self.stride
        strided = maps[:, ::stride_t, ::stride_h, ::stride_w]
        result = torch.addmm(self.bias, strided.reshape(-1, strided.shape[-1]), self.weight)
        return (result.relu_() if self.relu else result).view(*strided.shape[:-1], -1)


class SpaceToDepthConv:
    """A stride-2 convolution of kernel size 5 or 7, computed as 2x2x2 space-to-depth and a stride-1 convolution."""

    def __init__(self, weight: Tensor, bias: Tensor, relu: bool, padding: Size3) -> None:
        """Take a weight (out, in, time, height, width) and a bias (out,)."""
        outputs, channels, *self.taps = weight.shape
        self.padding = padding
        even = functional.pad(weight, [side for _ in range(3) for side in (0, 1)])
        t, h, w = ((taps + 1) // 2 for taps in self.taps)
        blocks = even.view(outputs, channels, t, 2, h, 2, w, 2).permute(0, 7, 1, 3, 5, 2, 4, 6)
        self.conv = WinogradConv(blocks.reshape(outputs, 8 * channels, t, h, w), bias, relu)

    def __call__(self, maps: Tensor) -> Tensor:
        """Convolve (n, t, h, w, in) to (n, t', h', w', out)."""
        clips = maps.permute(0, 4, 1, 2, 3)  # the network input is channels-first in memory
        n, channels, *sizes = clips.shape
        counts = [
            (size + 2 * border - taps) // 2 + 1
            for size, border, taps in zip(sizes, self.padding, self.taps, strict=True)
        ]
        t, h, w = self.conv.reach(counts)
        pixels = clips.new_empty(n, channels, 2 * t, 2 * h, 2 * w)
        used = [
            min(size, 2 * extent - front) for size, extent, front in zip(sizes, (t, h, w), self.padding, strict=True)
        ]
        time, height, width = used
        zero_border(pixels, 2, self.padding, used).copy_(clips[:, :, :time, :height, :width])
        # Move whole rows first, then transpose each small matrix: this keeps memory access local.
        lines = pixels.view(n, channels, t, 2, h, 2, 2 * w).permute(0, 2, 4, 1, 3, 5, 6).reshape(n, t, h, -1, 2 * w)
        return self.conv.filtered(lines.transpose(3, 4).reshape(n, t, h, w, -1), counts)


class SeparableMaxPool:
    """Separable 3D max pooling, applied one axis at a time."""

    def __init__(self, pool: nn.MaxPool3d) -> None:
        sizes = (pool.kernel_size, pool.stride, pool.padding)
        kernels, strides, paddings = ((size,) * 3 if isinstance(size, int) else size for size in sizes)
        self.axes = list(zip((1, 2, 3), kernels, strides, paddings, strict=True))
        self.partial = pool.ceil_mode

    def __call__(self, maps: Tensor) -> Tensor:
        """Pool (n, t, h, w, channels) to (n, t', h', w', channels)."""
        for axis, kernel, stride, padding in self.axes:
            if kernel > 1 or stride > 1:
                maps = self._pool_axis(maps, axis, kernel, stride, padding)
        return maps

    def _pool_axis(self, maps: Tensor, axis: int, kernel: int, stride: int, padding: int) -> Tensor:
        """Max-pool along one axis by taking the maximum of strided slices."""
        size = maps.shape[axis]
        count = (size + 2 * padding - kernel + (stride - 1 if self.partial else 0)) // stride + 1
        if (count - 1) * stride >= size + padding:
            count -= 1  # as in torch, no window starts past the end of the input

        shape = list(maps.shape)
        shape[axis] = count
        result = maps.new_full(shape, -torch.inf)
        # For each offset within the kernel, update the windows in which it falls inside the input.
        for offset in range(-padding, kernel - padding):
            first = -(-max(0, -offset) // stride)
            last = min(count, (size - 1 - offset) // stride + 1)
            if first < last:
                part = result.narrow(axis, first, last - first)
                values = slice(first * stride + offset, (last - 1) * stride + offset + 1, stride)
                torch.maximum(part, maps[(slice(None),) * axis + (values,)], out=part)
        return result
