"""Convolution on tensor cores as an implicit matrix product, with its bias and ReLU in the same kernel.

Unlike cuDNN, it reads and writes ranges of channels, and it adds up each result in the same order whatever the batch.
"""

from collections.abc import Sequence
from typing import NamedTuple

import torch
import triton
import triton.language as tl
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.kernels.launch import launch
from features.extract.runtime.kernels.layout import GROUP, Sides, new_maps, to_cells, with_time


class Tile(NamedTuple):
    """One program's part of the product: cells x outputs, in steps of `depth` inputs, of which it loads `stages` ahead.

    Each size is compiled once, which takes about a second. None may need more than the 99 kB of shared memory that
    consumer cards have.
    """

    rows: int
    columns: int
    depth: int
    warps: int
    stages: int


def choose_tile(inputs: int, outputs: int) -> Tile:
    """Return a fast tile for these numbers of channels."""
    depth = 64 if inputs % 64 == 0 or inputs > 256 else 32
    stages = 4 if depth == 32 else 3
    if outputs <= 32:
        return Tile(128, 32, depth, 4, stages)
    if -outputs % 128 >= 64:
        return Tile(128, 64, depth, 4, stages)
    return Tile(128, 128, depth, 4, stages)


class Convolution(nn.Module):
    """A 2D or 3D convolution with up to 8 taps per axis, without groups or dilation. It adds in float32.

    An input of very few channels, such as an image, would leave the tensor cores idle. So each row of taps then counts
    as one tap, whose channels are the adjacent pixels.
    """

    def __init__(
        self,
        weight: Tensor,
        bias: Tensor | None,
        stride: Sequence[int],
        padding: Sequence[int],
        relu: bool,
        dtype: torch.dtype,
    ) -> None:
        super().__init__()
        self.outputs, inputs, *self.kernel = weight.shape
        self.stride = tuple(stride)
        self.sides = [(side, side) for side in padding]
        self.floor = 0.0 if relu else -torch.inf
        self.is_thin = inputs <= GROUP // 2 and self.stride[-1] <= 2

        filters = weight.detach().movedim(1, -1)
        if self.is_thin:
            filters = _pad_axis(filters, -1, GROUP // self.stride[-1]).flatten(-2).unsqueeze(-2)
        self.weight = _pad_axis(_pad_axis(filters, 0, GROUP), -1, GROUP).to(dtype).contiguous()
        bias = weight.new_zeros(self.outputs) if bias is None else bias.detach()
        self.bias = _pad_axis(bias.float(), 0, GROUP)

    def forward(self, maps: Tensor, out: Tensor | None = None, sides: Sides | None = None) -> Tensor:
        """Convolve images (n, channels, h, w) or clips (n, channels, t, h, w).

        `out` receives the result, and zeros up to a whole group of channels. `sides` replace the layer's padding.
        """
        sides = sides or self.sides
        axes = zip(maps.shape[2:], sides, self.kernel, self.stride, strict=True)
        size = [(length + sum(padding) - taps) // step + 1 for length, padding, taps, step in axes]
        if out is None:
            out = new_maps(maps, len(self.weight), size, self.weight.dtype)

        before = [side for side, _ in sides]
        if self.is_thin:
            grouped = self._group_pixels(maps, before[-1], size[-1])
            self._launch(grouped, out, (*self.stride[:-1], 1), (*before[:-1], 0))
        else:
            self._launch(maps, out, self.stride, before)
        return out[:, : self.outputs]

    def _group_pixels(self, maps: Tensor, left: int, width: int) -> Tensor:
        """Pad the rows for a result of this `width`, and make one group of channels from the pixels of each step."""
        step = self.stride[-1]
        columns = (width - 1 + self.weight.shape[-1] // GROUP) * step
        padded = maps.new_zeros(len(maps), *maps.shape[2:-1], columns, GROUP // step, dtype=self.weight.dtype)
        used = maps[..., : columns - left].movedim(1, -1)
        padded[..., left : left + used.shape[-2], : used.shape[-1]] = used
        return padded.view(*padded.shape[:-2], -1, GROUP).movedim(-1, 1)

    def _launch(self, maps: Tensor, out: Tensor, stride: Sequence[int], before: Sequence[int]) -> None:
        cells = to_cells(maps, self.weight.dtype)
        targets = out.movedim(1, -1).view(-1, out.shape[1])
        outputs, *taps, inputs = self.weight.shape
        tile = choose_tile(inputs, outputs)

        launch(
            _convolve, triton.cdiv(len(targets), tile.rows) * triton.cdiv(outputs, tile.columns),
            cells, self.weight, self.bias, targets, self.floor,
            len(targets), *with_time(maps.shape[2:], 1), *with_time(out.shape[2:], 1),
            *with_time(taps, 1), *with_time(stride, 1), *with_time(before, 0),
            inputs // GROUP, cells.stride(0) // GROUP, outputs // GROUP, targets.stride(0) // GROUP,
            tile.rows, tile.columns, tile.depth, num_warps=tile.warps, num_stages=tile.stages,
        )  # fmt: skip


def _pad_axis(values: Tensor, axis: int, multiple: int) -> Tensor:
    """Append zeros along an axis, up to a multiple."""
    return functional.pad(values.movedim(axis, -1), (0, -values.shape[axis] % multiple)).movedim(-1, axis)


# Triton would compile again for each pattern of sizes that are 1 or multiples of 16. Channels are counted in groups,
# which shows it their alignment.
@triton.jit(do_not_specialize=range(5, 25))
def _convolve(
    cells, weight, bias, targets, floor,
    count, t, h, w, out_t, out_h, out_w,
    taps_t, taps_h, taps_w, step_t, step_h, step_w, pad_t, pad_h, pad_w,
    in_groups, in_pitch, out_groups, out_pitch,
    rows: tl.constexpr, columns: tl.constexpr, depth: tl.constexpr,
):  # fmt: skip
    """Compute one tile of the `count` rows of `targets`. Results below `floor` are raised to it."""
    inputs = in_groups * 8
    outputs = out_groups * 8
    tiles = tl.cdiv(outputs, columns)
    row = tl.program_id(0) // tiles * rows + tl.arange(0, rows)
    column = tl.program_id(0) % tiles * columns + tl.arange(0, columns)

    # Each row's first tap, and one byte per axis that says which taps miss the padding.
    cell = tl.minimum(row, count - 1)
    x = cell % out_w * step_w - pad_w
    y = cell // out_w % out_h * step_h - pad_h
    z = cell // (out_w * out_h) % out_t * step_t - pad_t
    corner = ((cell // (out_w * out_h * out_t) * t + z) * h + y) * w + x
    inside = _taps_inside(x, w) | _taps_inside(y, h) << 8 | _taps_inside(z, t) << 16

    channel = tl.arange(0, depth)
    taps = taps_t * taps_h * taps_w
    sources = cells + (corner.to(tl.int64) * in_pitch * 8)[:, None] + channel[None, :]
    filters = weight + (tl.minimum(column, outputs - 1) * taps * inputs)[None, :] + channel[:, None]
    total = tl.zeros((rows, columns), tl.float32)

    # One loop with four counters, since Triton loads ahead only within the innermost loop.
    group = 0
    dx = 0
    dy = 0
    dz = 0
    for _ in range(taps * tl.cdiv(inputs, depth)):
        bits = 1 << dx | 256 << dy | 65536 << dz
        exists = channel < (in_groups - group) * 8
        shift = (((dz * h + dy) * w + dx) * in_pitch + group) * 8
        values = tl.load(sources + shift, (inside & bits == bits)[:, None] & exists[None, :], 0.0)
        factors = tl.load(filters + (((dz * taps_h + dy) * taps_w + dx) * in_groups + group) * 8, exists[:, None], 0.0)
        total = tl.dot(values, factors, total)

        group += depth // 8
        dx += (group >= in_groups).to(tl.int32)
        dy += (dx == taps_w).to(tl.int32)
        dz += (dy == taps_h).to(tl.int32)
        group = tl.where(group >= in_groups, 0, group)
        dx = tl.where(dx == taps_w, 0, dx)
        dy = tl.where(dy == taps_h, 0, dy)

    total += tl.load(bias + column, column < outputs)[None, :]
    total = tl.maximum(total, floor, propagate_nan=tl.PropagateNan.ALL)
    place = targets + (row.to(tl.int64) * out_pitch * 8)[:, None] + column[None, :]
    tl.store(place, total.to(targets.dtype.element_ty), (row < count)[:, None] & (column < outputs)[None, :])


@triton.jit
def _taps_inside(first, size):
    """Return a byte whose bit i says whether `first + i` is in [0, size)."""
    low = tl.minimum(tl.maximum(-first, 0), 8)
    high = tl.minimum(tl.maximum(size - first, 0), 8)
    return ((1 << high) - 1) & -(1 << low)
