"""2D and 3D convolutions by Winograd's minimal filtering algorithm, for CPUs.

Computing m outputs of an r-tap filter takes m + r - 1 multiplications instead of m r, and the savings multiply across
axes (Lavin & Gray, "Fast Algorithms for Convolutional Neural Networks", CVPR 2016). A 3x3x3 convolution of 8 frames
takes 2.8 multiplications per output instead of 27. Tensors are channels-last: (n, time, height, width, channels).
"""

from collections.abc import Sequence
from functools import cache
from itertools import product
from math import inf

import torch
from torch import Tensor

Tile = tuple[int, int, int]  # outputs per tile along time, height, width

# Candidate tile sizes along time, and along height or width by kernel size. The one with the fewest multiplications is
# used. Larger tiles lose precision: 8x7x7 has errors of 5e-4 of the largest value. With 4 taps, a spatial size of 5 is
# slower than 4.
TEMPORAL_TILE_SIZES = (1, 2, 4, 8)
SPATIAL_TILE_SIZES = {3: (4, 5), 4: (4,)}
# Tiles per matrix multiplication: enough to reuse each weight, few enough to stay in the cache.
TILES_PER_STEP = 128
POSITIONS_PER_STEP = 196  # likewise for purely temporal tiles
WEIGHTS_PER_STEP = 1 << 14  # per tap; a whole layer in float64 would not fit in the cache

# Interpolation points by the number of multiplications per axis; the last point is always infinity. They minimise the
# rounding error sqrt(sum((A |G| |B|)^2)) over sets of points +-p, plus 0 for odd counts. The integer points that are
# common in the literature have up to ten times the error.
_POINTS: dict[int, tuple[float, ...]] = {
    1: (),
    3: (1, -1),
    4: (0, 1, -1),
    5: (0.39, -0.39, 1.27, -1.27),
    6: (0, 0.5**0.5, -(0.5**0.5), 2**0.5, -(2**0.5)),
    7: (0.285, -0.285, 0.848, -0.848, 1.78, -1.78),
    10: (0, 0.42, -0.42, 0.81, -0.81, 1.24, -1.24, 2.4, -2.4),
    11: (0.2, -0.2, 0.57, -0.57, 0.914, -0.914, 1.35, -1.35, 2.58, -2.58),
}


class WinogradKernel:
    """The weights of a stride-1 convolution with optional ReLU, and their cached Winograd transforms."""

    def __init__(self, weight: Tensor, bias: Tensor, relu: bool = True) -> None:
        """Take a weight (out, in, time, height, width) and a bias (out,)."""
        self.outputs, self.channels = weight.shape[:2]
        self.taps = weight.shape[2:]
        self.bias = bias
        self.least = 0.0 if relu else -inf
        self._weight = weight
        self._transformed: dict[Tile, Tensor] = {}

    def weights(self, tile: Tile) -> Tensor:
        """Return the transformed weights for a tile size, (time points, width points x height points, in, out)."""
        if tile not in self._transformed:
            g_time, g_height, g_width = (toom_cook_matrices(*each)[1] for each in zip(tile, self.taps, strict=True))
            kernel = torch.kron(torch.kron(g_time, g_width), g_height)
            taps = self._weight.permute(2, 4, 3, 1, 0).reshape(kernel.shape[1], -1)
            transformed = taps.new_empty(len(kernel), taps.shape[1])
            parts = (torch.split(each, WEIGHTS_PER_STEP, 1) for each in (taps, transformed))
            for source, target in zip(*parts, strict=True):
                target.copy_(kernel @ source.double())
            self._transformed[tile] = transformed.view(len(g_time), -1, self.channels, self.outputs)
        return self._transformed[tile]


class WinogradConv(WinogradKernel):
    """A Winograd convolution with 3 or 4 taps per axis, or 1 tap in time.

    Outputs differ from direct convolution by 2e-6 to 6e-5 of the largest value.
    """

    def reach(self, sizes: Sequence[int]) -> list[int]:
        """Return the padded input size (t, h, w) needed to cover an output of `sizes` with whole tiles."""
        tiled = zip(sizes, self._tile(*sizes), self.taps, strict=True)
        return [-(-size // tile) * tile + taps - 1 for size, tile, taps in tiled]

    def __call__(self, maps: Tensor, padding: Sequence[int]) -> Tensor:
        """Convolve (n, t, h, w, in) to (n, t', h', w', out), with symmetric zero `padding` per axis."""
        n, *input_sizes, channels = maps.shape
        sizes = [size + 2 * side - taps + 1 for size, side, taps in zip(input_sizes, padding, self.taps, strict=True)]
        padded = maps.new_empty(n, *self.reach(sizes), channels)
        zero_border(padded, 1, padding, input_sizes).copy_(maps)
        return self.filtered(padded, sizes)

    def filtered(self, canvas: Tensor, sizes: Sequence[int]) -> Tensor:
        """Convolve a padded, contiguous input (n, *reach, in) to an output (n, *sizes, out)."""
        clips, (time, height, width) = len(canvas), sizes
        out = canvas.new_empty(clips, time, height, width, self.outputs)
        tile = self._tile(time, height, width)
        tiles_t, tiles_h, tiles_w = (-(-size // step) for size, step in zip(sizes, tile, strict=True))
        tiles_per_row = tiles_t * tiles_w
        parts = -(-tiles_h // max(1, TILES_PER_STEP // tiles_per_row))
        rows = -(-tiles_h // parts)
        clips_per_step = max(1, min(clips, TILES_PER_STEP // (tiles_per_row * tiles_h)))
        for clip, row in product(range(0, clips, clips_per_step), range(0, tiles_h, rows)):
            top, bottom = tile[1] * row, tile[1] * min(row + rows, tiles_h)
            lines = canvas[clip : clip + clips_per_step, :, top : bottom + self.taps[1] - 1]
            region = out[clip : clip + clips_per_step, :, top:bottom]
            _write_tiles(self._output_tiles(lines, tile), region, self.least)
        return out

    def _output_tiles(self, lines: Tensor, tile: Tile) -> Tensor:
        """Compute output tiles (n, tiles_t, time, tiles_h, height, tiles_w, width, out) from padded input rows."""
        clips, frames, height, width, _ = lines.shape
        tiles_t, tiles_h, tiles_w = (
            (size - taps + 1) // step for size, taps, step in zip((frames, height, width), self.taps, tile, strict=True)
        )
        shape = (tile[2], tile[1], clips * tiles_t * tiles_h * tiles_w * self.outputs)
        if self.taps[0] == 1:
            results = lines.new_empty(shape)
            self._convolve_spatial(
                lines.reshape(-1, height, width, self.channels), self.weights(tile)[0], tile, results
            )
            results.view(-1, self.outputs).add_(self.bias)
        else:
            output_transform = _with_bias(tile[0], self.taps[0])
            input_transform = _matrices(tile[0], self.taps[0])[2]
            transformed = _transform_time(lines.reshape(clips, frames, -1), input_transform, tile[0])
            components = transformed.view(len(input_transform), -1, height, width, self.channels)
            sums = lines.new_empty(len(input_transform) + 1, *shape)
            for component, weight, target in zip(components, self.weights(tile), sums[:-1], strict=True):
                self._convolve_spatial(component, weight, tile, target)
            sums[-1].view(-1, self.outputs).copy_(self.bias)
            results = output_transform @ sums.flatten(1)
        tiles = results.view(tile[0], *shape[:2], clips, tiles_t, tiles_h, tiles_w, self.outputs)
        return tiles.permute(3, 4, 0, 5, 2, 6, 1, 7)

    def _convolve_spatial(self, frames: Tensor, weights: Tensor, tile: Tile, out: Tensor) -> None:
        """Convolve one temporal component (n, h, w, in) spatially, into `out` (tile w, tile h, tiles x out)."""
        output_h, _, input_h = _matrices(tile[1], self.taps[1])
        output_w, _, input_w = _matrices(tile[2], self.taps[2])
        count, height, width, channels = frames.shape
        tiles_h, tiles_w = (height - self.taps[1] + 1) // tile[1], (width - self.taps[2] + 1) // tile[2]
        line = width * channels
        overlapping = frames.as_strided(
            (count, tiles_h, len(input_h), line), (frames.stride(0), tile[1] * line, line, 1), frames.storage_offset()
        )
        lines = torch.matmul(input_h, overlapping)
        per_frame, per_row, per_line, _ = lines.stride()
        tiles = lines.as_strided(
            (len(input_w), len(input_h), count, tiles_h, tiles_w, channels),
            (channels, per_line, per_frame, per_row, tile[2] * channels, 1),
        ).reshape(len(input_w), -1)
        products = torch.bmm((input_w @ tiles).view(len(weights), -1, channels), weights)
        columns = (output_w @ products.view(len(input_w), -1)).view(tile[2], len(input_h), -1)
        torch.matmul(output_h, columns, out=out)

    def _tile(self, time: int, height: int, width: int) -> Tile:
        """Choose the tile size for an output of this shape."""
        t, h, w = self.taps
        return (
            _best_tile_size(time, TEMPORAL_TILE_SIZES, t),
            _best_tile_size(height, SPATIAL_TILE_SIZES[h], h),
            _best_tile_size(width, SPATIAL_TILE_SIZES[w], w),
        )


class TemporalWinogradConv(WinogradKernel):
    """A temporal (3x1x1) Winograd convolution, zero-padded by one frame at each end."""

    def __call__(self, maps: Tensor) -> Tensor:
        """Convolve (n, t, h, w, in) to (n, t, h, w, out)."""
        n, time, height, width, _ = maps.shape
        tile = _best_tile_size(time, TEMPORAL_TILE_SIZES, 3)
        output_transform = _with_bias(tile, 3)
        input_transform = _matrices(tile, 3)[2]
        weights = self.weights((tile, 1, 1))[:, 0]
        clips = maps.reshape(n, time, height * width, self.channels)
        out = maps.new_empty(n, time, height * width, self.outputs)
        parts = -(-height * width // POSITIONS_PER_STEP)
        for clip, results in zip(clips, out, strict=True):
            for source, target in zip(clip.chunk(parts, 1), results.chunk(parts, 1), strict=True):
                sums = maps.new_empty(len(input_transform) + 1, source.shape[1], self.outputs)
                sums[-1] = self.bias
                for start in range(0, time, tile):
                    first = max(0, start - 1)
                    last = min(time, start + tile + 1)
                    transformed = input_transform[:, first - start + 1 : last - start + 1] @ source[first:last].flatten(
                        1
                    )
                    torch.bmm(transformed.view(len(input_transform), -1, self.channels), weights, out=sums[:-1])
                    region = target[start : start + tile]
                    torch.mm(output_transform[: len(region)], sums.flatten(1), out=region.flatten(1))
                    region.clamp_min_(self.least)
        return out.view(n, time, height, width, self.outputs)


def zero_border(canvas: Tensor, first: int, fronts: Sequence[int], sizes: Sequence[int]) -> Tensor:
    """Zero the padding of a buffer and return a view of its interior, for the caller to fill.

    `fronts` and `sizes` give the interior's offset and length along each axis, starting at axis `first`.
    """
    inside = canvas
    for axis, (front, size) in enumerate(zip(fronts, sizes, strict=True), start=first):
        inside.narrow(axis, 0, front).zero_()
        inside.narrow(axis, front + size, inside.shape[axis] - front - size).zero_()
        inside = inside.narrow(axis, front, size)
    return inside


@cache
def toom_cook_matrices(results: int, taps: int) -> tuple[Tensor, Tensor, Tensor]:
    """Return the Toom-Cook matrices A^T (m, k), G (k, r) and B^T (k, k) in float64, where k = m + r - 1.

    y = A^T [(G g) * (B^T d)] gives the m = `results` outputs of a filter g with r = `taps` taps over k inputs d.
    """
    size = results + taps - 1
    points = torch.tensor(_POINTS[size], dtype=torch.float64)
    infinity = torch.eye(size, dtype=torch.float64)[-1:]
    powers = torch.cat([points[:, None] ** torch.arange(size), infinity])
    gaps = points[:, None] - points + torch.eye(size - 1, dtype=torch.float64)
    norm = torch.cat([gaps.prod(1), torch.ones(1, dtype=torch.float64)])[:, None]
    output, kernel = powers[:, :results].clone(), powers[:, :taps].clone()
    output[-1, -1] = kernel[-1, -1] = 1  # the point at infinity selects the leading coefficient
    return output.T.contiguous(), (kernel / norm).contiguous(), (torch.linalg.inv(powers).T * norm).contiguous()


@cache
def _matrices(results: int, taps: int) -> tuple[Tensor, ...]:
    """Return `toom_cook_matrices` in float32."""
    return tuple(matrix.float() for matrix in toom_cook_matrices(results, taps))


@cache
def _with_bias(results: int, taps: int) -> Tensor:
    """Return A^T with an extra column of ones that adds the bias, float32 (results, points + 1)."""
    output = _matrices(results, taps)[0]
    return torch.cat([output, torch.ones(results, 1)], dim=1)


def _best_tile_size(size: int, tiles: tuple[int, ...], taps: int) -> int:
    """Return the tile size that needs the fewest multiplications for `size` outputs along an axis."""
    return min(tiles, key=lambda tile: -(-size // tile) * (tile + taps - 1))


def _transform_time(frames: Tensor, input_transform: Tensor, tile: int) -> Tensor:
    """Apply B^T along time with a stride of `tile`: (n, frames, values) to (points, n x tiles, values)."""
    points = len(input_transform)
    parts = [clip[start : start + points] for clip in frames for start in range(0, len(clip) - points + 1, tile)]
    transformed = frames.new_empty(points, len(parts), frames.shape[2])
    for number, part in enumerate(parts):
        torch.mm(input_transform, part, out=transformed[:, number])
    return transformed


def _write_tiles(tiles: Tensor, region: Tensor, minimum: float) -> None:
    """Write tiles (n, tiles_t, time, tiles_h, height, tiles_w, width, c) to a region, clamped from below."""
    n, tiles_t, tile, tiles_h, tile_h, tiles_w, tile_w, c = tiles.shape
    whole = (tiles_t * tile, tiles_h * tile_h, tiles_w * tile_w)
    if region.shape[1:4] == whole:
        torch.clamp_min(tiles, minimum, out=region.view(tiles.shape))
    else:
        time, height, width = region.shape[1:4]
        torch.clamp_min(tiles.reshape(n, *whole, c)[:, :time, :height, :width], minimum, out=region)
