"""3D max pooling of channels-last clips. torch copies them to channels-first, and also writes 8 bytes of index each."""

import triton
import triton.language as tl
from torch import Tensor, nn

from features.extract.runtime.kernels.launch import launch
from features.extract.runtime.kernels.layout import GROUP, Sides, new_maps, to_cells

GROUPS_PER_PROGRAM = 128


class MaxPool(nn.Module):
    """An `nn.MaxPool3d` without dilation."""

    def __init__(self, pool: nn.MaxPool3d) -> None:
        super().__init__()
        self.kernel = _triple(pool.kernel_size)
        self.stride = _triple(pool.stride)
        self.sides = [(side, side) for side in _triple(pool.padding)]
        self.ceil = pool.ceil_mode

    def forward(self, clips: Tensor, sides: Sides | None = None) -> Tensor:
        """Pool clips (n, channels, t, h, w). `sides` replace the layer's padding, and are ignored like it."""
        sides = sides or self.sides
        size = [self._length(*axis) for axis in zip(clips.shape[2:], sides, self.kernel, self.stride, strict=True)]
        cells = to_cells(clips)
        out = new_maps(clips, cells.shape[1], size)

        count = out.numel() // GROUP
        launch(
            _pool, triton.cdiv(count, GROUPS_PER_PROGRAM),
            cells, out, count, cells.shape[1] // GROUP, cells.stride(0) // GROUP,
            *clips.shape[2:], *size, *self.stride, *(before for before, _ in sides),
            *self.kernel, GROUPS_PER_PROGRAM,
        )  # fmt: skip
        return out[:, : clips.shape[1]]

    def _length(self, length: int, padding: tuple[int, int], taps: int, step: int) -> int:
        """Count the windows along an axis. With `ceil`, the last may be partial if it starts before the padding."""
        whole, rest = divmod(length + sum(padding) - taps, step)
        has_partial = self.ceil and rest > 0 and (whole + 1) * step < length + padding[0]
        return whole + 1 + has_partial


def _triple(size: int | tuple[int, ...]) -> tuple[int, ...]:
    return (size,) * 3 if isinstance(size, int) else tuple(size)


@triton.jit(do_not_specialize=range(2, 17))
def _pool(
    cells, out, count, groups, pitch,
    t, h, w, out_t, out_h, out_w, step_t, step_h, step_w, pad_t, pad_h, pad_w,
    taps_t: tl.constexpr, taps_h: tl.constexpr, taps_w: tl.constexpr, block: tl.constexpr,
):  # fmt: skip
    """Compute `block` groups of channels. A tap in the padding moves to the edge, which its window contains anyway."""
    index = tl.minimum(tl.program_id(0) * block + tl.arange(0, block), count - 1)
    cell = index // groups
    left = cell % out_w * step_w - pad_w
    top = cell // out_w % out_h * step_h - pad_h
    first = cell // (out_w * out_h) % out_t * step_t - pad_t
    clip = cell // (out_w * out_h * out_t)
    channel = tl.arange(0, 8)[None, :]
    source = cells + ((clip.to(tl.int64) * t * h * w * pitch + index % groups) * 8)[:, None] + channel

    best = tl.full((block, 8), float("-inf"), tl.float32)
    for dz in tl.static_range(taps_t):
        z = tl.minimum(tl.maximum(first + dz, 0), t - 1)
        for dy in tl.static_range(taps_h):
            y = tl.minimum(tl.maximum(top + dy, 0), h - 1)
            for dx in tl.static_range(taps_w):
                x = tl.minimum(tl.maximum(left + dx, 0), w - 1)
                values = tl.load(source + (((z * h + y) * w + x).to(tl.int64) * pitch * 8)[:, None])
                best = tl.maximum(best, values.to(tl.float32), propagate_nan=tl.PropagateNan.ALL)
    tl.store(out + (index.to(tl.int64) * 8)[:, None] + channel, best.to(out.dtype.element_ty))
