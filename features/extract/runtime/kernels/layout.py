"""The memory layout that the kernels share.

Maps keep torch's shapes, (n, channels, h, w) or (n, channels, t, h, w), but a cell's channels are adjacent in memory.
Cells follow each other at a constant distance, the pitch, so a range of channels of a wider map needs no copy.
"""

from collections.abc import Sequence

import torch
from torch import Tensor

# Channels are read and written in groups of this size, which is 16 bytes in half precision.
GROUP = 8
# The padding (before, after) of each spatial axis.
Sides = Sequence[tuple[int, int]]


def aligned(channels: int) -> int:
    """Round a number of channels up to whole groups."""
    return -(-channels // GROUP) * GROUP


def new_maps(like: Tensor, channels: int, size: Sequence[int], dtype: torch.dtype | None = None) -> Tensor:
    """Allocate as many maps as `like` has, on its device."""
    return like.new_empty(len(like), *size, channels, dtype=dtype).movedim(-1, 1)


def to_cells(maps: Tensor, dtype: torch.dtype | None = None) -> Tensor:
    """Return maps as rows (cells, whole groups of channels). They are copied only if their layout or type differs."""
    cells = maps.movedim(1, -1).flatten(0, -2).to(dtype or maps.dtype)
    channels = cells.shape[1]
    if channels % GROUP:
        return torch.nn.functional.pad(cells, (0, aligned(channels) - channels)).contiguous()
    if cells.stride(1) != 1 or cells.stride(0) % GROUP:
        return cells.clone(memory_format=torch.contiguous_format)
    return cells


def with_time(values: Sequence[int], missing: int) -> tuple[int, ...]:
    """Extend an image's (h, w) to (t, h, w), so that one kernel serves images and clips."""
    return (missing,) * (3 - len(values)) + tuple(values)
