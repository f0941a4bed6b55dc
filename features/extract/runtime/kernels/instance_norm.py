"""Instance normalisation of channels-last images. torch would first copy them to channels-first."""

import torch
import triton
import triton.language as tl
from torch import Tensor, nn

from features.extract.runtime.kernels.launch import launch
from features.extract.runtime.kernels.layout import new_maps, to_cells

CELLS_PER_SUM = 512
VALUES_PER_STEP = 4096


class InstanceNorm(nn.Module):
    """An `nn.InstanceNorm2d` without parameters, and optionally a ReLU. It takes whole groups of channels."""

    def __init__(self, eps: float, relu: bool) -> None:
        super().__init__()
        self.eps = eps
        self.floor = 0.0 if relu else -torch.inf

    def forward(self, maps: Tensor) -> Tensor:
        """Normalise each channel of each image (n, channels, h, w)."""
        n, channels, h, w = maps.shape
        cells = to_cells(maps).contiguous()
        width = triton.next_power_of_2(channels)
        sizes = (h * w, channels, width, VALUES_PER_STEP // width)

        parts = maps.new_empty(n, triton.cdiv(h * w, CELLS_PER_SUM), 2, channels, dtype=torch.float32)
        launch(_sum_moments, (parts.shape[1], n), cells, parts, *sizes, CELLS_PER_SUM)
        # torch's order of summation depends on the batch, but in float64 that does not show.
        sums = parts.sum(1, dtype=torch.float64)

        out = new_maps(maps, channels, (h, w))
        launch(_normalise, (triton.cdiv(h * w, sizes[-1]), n), cells, sums, out, self.eps, self.floor, *sizes)
        return out


@triton.jit
def _centre(image, count, channel, channels: tl.constexpr):
    """Load the cell that is subtracted from all others. Their plain sum of squares would cancel in a flat image."""
    return tl.load(image + count // 3 * channels + channel, channel < channels, 0.0).to(tl.float32)


@triton.jit(do_not_specialize=["count"])
def _sum_moments(
    cells, parts, count, channels: tl.constexpr, width: tl.constexpr, rows: tl.constexpr, length: tl.constexpr
):
    """Write each channel's sum and sum of squares, for `length` cells of one image."""
    image = cells + tl.program_id(1).to(tl.int64) * count * channels
    channel = tl.arange(0, width)
    centre = _centre(image, count, channel, channels)[None, :]
    total = tl.zeros((rows, width), tl.float32)
    squares = tl.zeros((rows, width), tl.float32)
    for start in range(0, length, rows):
        cell = tl.program_id(0) * length + start + tl.arange(0, rows)[:, None]
        exists = (cell < count) & (channel[None, :] < channels)
        values = tl.where(exists, tl.load(image + cell * channels + channel[None, :], exists) - centre, 0.0)
        total += values
        squares += values * values

    place = parts + (tl.program_id(1) * tl.num_programs(0) + tl.program_id(0)) * 2 * channels + channel
    tl.store(place, tl.sum(total, 0), channel < channels)
    tl.store(place + channels, tl.sum(squares, 0), channel < channels)


@triton.jit(do_not_specialize=["count"])
def _normalise(cells, sums, out, eps, floor, count, channels: tl.constexpr, width: tl.constexpr, rows: tl.constexpr):
    start = tl.program_id(1).to(tl.int64) * count * channels
    channel = tl.arange(0, width)
    moments = sums + tl.program_id(1) * 2 * channels + channel
    shift = tl.load(moments, channel < channels, 0.0).to(tl.float32) / count
    variance = tl.load(moments + channels, channel < channels, 0.0).to(tl.float32) / count - shift * shift
    mean = _centre(cells + start, count, channel, channels) + shift
    scale = tl.rsqrt(tl.maximum(variance, 0.0) + eps)

    cell = tl.program_id(0) * rows + tl.arange(0, rows)[:, None]
    exists = (cell < count) & (channel[None, :] < channels)
    place = start + cell * channels + channel[None, :]
    values = (tl.load(cells + place, exists) - mean[None, :]) * scale[None, :]
    tl.store(out + place, tl.maximum(values, floor, propagate_nan=tl.PropagateNan.ALL).to(out.dtype.element_ty), exists)
