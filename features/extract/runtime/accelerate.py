"""Inference optimisation for torch networks: BatchNorm folding and faster CPU layers, equal up to rounding."""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from copy import deepcopy
from typing import TypeVar, cast

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.winograd import Winograd, WinogradInTime, bordered

Size3 = tuple[int, int, int]  # time, height, width

# Below this many channels, the Winograd transforms of a 2D convolution cost more than they save.
MIN_CHANNELS = 64


def faster_layer(layer: nn.Module, relu: bool) -> nn.Module | None:
    """Return a faster CPU replacement for a torch layer, or None if there is none.

    With `relu`, the replacement also applies the ReLU that follows the convolution.
    """
    if isinstance(layer, nn.MaxPool3d) and layer.dilation == 1:
        return ChannelsLast(MaxPool(layer))
    if isinstance(layer, nn.InstanceNorm2d) and not (layer.affine or layer.track_running_stats):
        # GroupNorm with one group per channel is equivalent and four times as fast.
        return nn.GroupNorm(layer.num_features, layer.num_features, layer.eps, affine=False)
    if not isinstance(layer, nn.Conv2d | nn.Conv3d) or isinstance(layer.padding, str):
        return None
    if layer.groups > 1 or max(layer.dilation) > 1 or layer.padding_mode != "zeros":
        return None
    kernel, stride, padding = _to_3d(layer.kernel_size, 1), _to_3d(layer.stride, 1), _to_3d(layer.padding, 0)
    weight = layer.weight.detach().view(layer.out_channels, layer.in_channels, *kernel)
    bias = torch.zeros(layer.out_channels) if layer.bias is None else layer.bias.detach()
    if (kernel, padding) == ((1, 1, 1), (0, 0, 0)):
        return ChannelsLast(Product(weight, bias, relu, stride))
    if (kernel, stride, padding) == ((3, 1, 1), (1, 1, 1), (1, 0, 0)):
        return ChannelsLast(WinogradInTime(weight, bias, relu))
    if stride == (2, 2, 2) and kernel in ((5, 7, 7), (7, 7, 7)):
        return ChannelsLast(Halving(weight, bias, relu, padding))
    wide = min(layer.in_channels, layer.out_channels) >= MIN_CHANNELS
    if stride == (1, 1, 1) and (kernel == (3, 3, 3) or (kernel == (1, 3, 3) and wide)):
        conv = Winograd(weight, bias, relu)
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


class Product:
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


class Halving:
    """A stride-2 convolution of kernel size 5 or 7, computed as 2x2x2 space-to-depth and a stride-1 convolution."""

    def __init__(self, weight: Tensor, bias: Tensor, relu: bool, padding: Size3) -> None:
        """Take a weight (out, in, time, height, width) and a bias (out,)."""
        outputs, channels, *self.taps = weight.shape
        self.padding = padding
        even = functional.pad(weight, [side for _ in range(3) for side in (0, 1)])
        t, h, w = ((taps + 1) // 2 for taps in self.taps)
        blocks = even.view(outputs, channels, t, 2, h, 2, w, 2).permute(0, 7, 1, 3, 5, 2, 4, 6)
        self.conv = Winograd(blocks.reshape(outputs, 8 * channels, t, h, w), bias, relu)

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
        bordered(pixels, 2, self.padding, used).copy_(clips[:, :, :time, :height, :width])
        # Move whole rows first, then transpose each small matrix: this keeps memory access local.
        lines = pixels.view(n, channels, t, 2, h, 2, 2 * w).permute(0, 2, 4, 1, 3, 5, 6).reshape(n, t, h, -1, 2 * w)
        return self.conv.filtered(lines.transpose(3, 4).reshape(n, t, h, w, -1), counts)


class MaxPool:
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
        size = maps.shape[axis]
        count = (size + 2 * padding - kernel + (stride - 1 if self.partial else 0)) // stride + 1
        if (count - 1) * stride >= size + padding:
            count -= 1  # as in torch, no window starts past the end of the input

        shape = list(maps.shape)
        shape[axis] = count
        result = maps.new_full(shape, -torch.inf)
        # For each offset within the kernel, update the windows in which it falls inside the input.
        for offset in range(-padding, kernel - padding):
            first, last = -(-max(0, -offset) // stride), min(count, (size - 1 - offset) // stride + 1)
            if first < last:
                part = result.narrow(axis, first, last - first)
                values = slice(first * stride + offset, (last - 1) * stride + offset + 1, stride)
                torch.maximum(part, maps[(slice(None),) * axis + (values,)], out=part)
        return result


Network = TypeVar("Network", bound=nn.Module)

# Feature map size (time x height x width) above which a single clip fills a core's cache.
LARGE_MAP = 2000


def accelerated(network: Network) -> Network:
    """Return an optimised copy of a network, in evaluation mode on the same device. It cannot load a state dict.

    BatchNorm is folded into the preceding convolution. On a CPU, layers are replaced using `faster_layer`, and an
    `nn.Sequential` splits its batch across threads (`OverClips`).
    """
    faster = deepcopy(network).eval()
    _fold_norms(faster)
    on_cpu = next(network.parameters()).device.type == "cpu"
    if on_cpu:
        _replace_layers(faster)
    for module in faster.modules():
        if isinstance(module, nn.Conv3d):  # the fastest layout for most 3D convolutions
            module.weight.data = module.weight.data.contiguous(memory_format=torch.channels_last_3d)
    return cast(Network, OverClips(*faster)) if on_cpu and isinstance(faster, nn.Sequential) else faster


class OverClips(nn.Sequential):
    """An `nn.Sequential` that splits a batch of clips across torch's threads.

    The operations of the replacement layers are too small for intra-op parallelism: the threads would synchronise after
    each one.
    """

    _threads: tuple[int, ThreadPoolExecutor] | None = None

    def forward(self, clips: Tensor) -> Tensor:
        """Run the layers on a batch of clips (n, channels, ...)."""
        threads = torch.get_num_threads()
        if threads == 1 or len(clips) == 1:
            return self._forward_serial(clips)
        if self._threads is None or self._threads[0] != threads:
            # torch's thread count is thread-local.
            self._threads = threads, ThreadPoolExecutor(threads, initializer=torch.set_num_threads, initargs=(1,))
        parts = torch.tensor_split(clips, min(threads, len(clips)))
        return torch.cat(list(self._threads[1].map(self._forward_serial, parts)))

    @torch.inference_mode()
    def _forward_serial(self, clips: Tensor) -> Tensor:
        """Run clips one at a time while feature maps are large, then as a batch for the remaining layers."""
        layers = list(self)
        first, *others = torch.split(clips, 1)
        alone = 0
        while alone < len(layers) and first[0, 0].numel() > LARGE_MAP:
            first = layers[alone](first)
            alone += 1
        maps = torch.cat([first, *(_apply_layers(layers[:alone], clip) for clip in others)])
        return _apply_layers(layers[alone:], maps)


def _apply_layers(layers: Iterable[nn.Module], maps: Tensor) -> Tensor:
    for layer in layers:
        maps = layer(maps)
    return maps


def _fold_norms(module: nn.Module) -> None:
    """Fold every BatchNorm that directly follows a convolution, in the order of `module`'s descendants."""
    before: nn.Module | None = None
    for name, child in module.named_children():
        if isinstance(child, nn.BatchNorm2d | nn.BatchNorm3d) and isinstance(before, nn.Conv2d | nn.Conv3d):
            _fold(before, child)
            setattr(module, name, nn.Identity())
        else:
            _fold_norms(child)
        before = child
        while isinstance(before, nn.Sequential) and len(before):
            before = before[-1]


def _fold(conv: nn.Conv2d | nn.Conv3d, norm: nn.BatchNorm2d | nn.BatchNorm3d) -> None:
    """Fold a BatchNorm into a convolution in place. At inference time it is a per-channel scale and shift."""
    assert norm.running_mean is not None and norm.running_var is not None
    factor = norm.weight.detach().double() / torch.sqrt(norm.running_var.double() + norm.eps)
    bias = 0 if conv.bias is None else conv.bias.detach().double()
    weight = conv.weight.detach().double() * factor.view(-1, *[1] * (conv.weight.ndim - 1))
    conv.weight = nn.Parameter(weight.float())
    conv.bias = nn.Parameter((norm.bias.detach().double() + (bias - norm.running_mean.double()) * factor).float())


def _replace_layers(module: nn.Module) -> None:
    """Replace layers recursively with faster equivalents, fusing a following ReLU."""
    children = [(name, child) for name, child in module.named_children() if not isinstance(child, nn.Identity)]
    for (name, child), (next_name, following) in zip(children, [*children[1:], ("", module)], strict=False):
        # Only a Sequential guarantees that its children are called in order.
        relu = isinstance(module, nn.Sequential) and isinstance(following, nn.ReLU)
        relu = relu and isinstance(child, nn.Conv2d | nn.Conv3d)
        faster = faster_layer(child, relu)
        if faster is None:
            _replace_layers(child)
            continue
        setattr(module, name, faster)
        if relu:
            setattr(module, next_name, nn.Identity())
