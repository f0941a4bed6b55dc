"""RAFT's correlation look-up in memory that is linear in the frame's area.

Each cell keeps its correlations with one patch of the second frame, a cell wider on each side than the look-up. A patch
is computed again when the look-up leaves it, so the values are those of the all-pairs volume for motion of any size.
"""

import torch
from torch import Tensor
from torch.nn import functional

# Bytes of features that are gathered at once. A CPU needs them in its cache, and a GPU needs few kernel launches.
CPU_GATHER_BYTES = 2 * 2**20
GPU_GATHER_BYTES = 256 * 2**20


class LocalCorrelation:
    """The look-up of `CorrelationPyramid` for two feature maps, float32 (n, channels, h, w), without its volume."""

    def __init__(self, first: Tensor, second: Tensor, radius: int, levels: int) -> None:
        cells = _to_rows(first / first.shape[1] ** 0.5)
        self.window = 2 * radius + 1
        self.levels = []
        for _ in range(levels):
            self.levels.append(CorrelationPatches(cells, second, radius))
            second = functional.avg_pool2d(second, 2)

    def look_up(self, centres: Tensor) -> Tensor:
        """Sample bilinearly around centres (n, 2, h, w), giving (n, levels * (2 radius + 1) ** 2, h, w)."""
        n, _, h, w = centres.shape
        points = centres.transpose(0, 1).flatten(1).contiguous()
        samples = points.new_empty(len(self.levels), self.window, self.window, n * h * w)
        for level, patches in enumerate(self.levels):
            samples[level] = patches.sample(points / 2**level)
        return samples.view(-1, n, h, w).transpose(0, 1)


class CorrelationPatches:
    """Each cell's patch of correlations at one level of the pyramid.

    cells    (cells, channels): the features of the first frames
    targets  (positions, channels): the features of the second frames, row by row, with a border of zeros
    anchors  (2, cells): the whole (x, y) on which each patch is centred
    values   (x, y, cells): x is first as in the pretrained weights, and cells are last to vectorise the interpolation
    """

    def __init__(self, cells: Tensor, second: Tensor, radius: int) -> None:
        self.side = 2 * radius + 3
        # The border holds a whole patch, for look-ups outside the frame.
        padded = functional.pad(second, [self.side] * 4)
        self.height, self.width = padded.shape[2:]
        self.cells_per_frame = len(cells) // len(second)

        self.cells = cells
        self.targets = _to_rows(padded)
        self.anchors = cells.new_full((2, len(cells)), torch.inf)
        self.values = cells.new_zeros(self.side, self.side, len(cells))

    def sample(self, points: Tensor) -> Tensor:
        """Sample around each cell's (x, y) in `points` (2, cells), giving (2 radius + 1, 2 radius + 1, cells)."""
        has_left = ((points - self.anchors).abs() > 1).any(0)
        moved = has_left.nonzero()[:, 0]
        if len(moved):
            self.anchors = torch.where(has_left, points.round(), self.anchors)
            self.values[:, :, moved] = self._correlate(moved).permute(1, 2, 0)

        shift_x, shift_y = points - self.anchors
        return _interpolate(_interpolate(self.values, 0, shift_x), 1, shift_y)

    def _correlate(self, moved: Tensor) -> Tensor:
        """Compute the patches of the cells with these indices, (cells, x, y)."""
        steps = torch.arange(self.side, device=moved.device)
        offsets = (steps[:, None] + steps * self.width).flatten()
        corners = self._corners(moved)[:, None]
        cells = self.cells.index_select(0, moved)[:, None]

        budget = CPU_GATHER_BYTES if moved.device.type == "cpu" else GPU_GATHER_BYTES
        count = budget // (len(offsets) * self.targets[0].nbytes)
        patches = cells.new_empty(len(moved), 1, len(offsets))
        for start in range(0, len(moved), count):
            part = slice(start, start + count)
            targets = functional.embedding(corners[part] + offsets, self.targets)
            patches[part] = torch.bmm(cells[part], targets.mT)
        return patches.view(-1, self.side, self.side)

    def _corners(self, moved: Tensor) -> Tensor:
        """Return the row of `targets` at the top left of each patch. A patch beyond the border is moved into it."""
        left, top = self.anchors[:, moved].nan_to_num() + self.side - self.side // 2
        x = left.clamp(0, self.width - self.side).long()
        y = top.clamp(0, self.height - self.side).long()
        frame = moved // self.cells_per_frame
        rows: Tensor = (frame * self.height + y) * self.width + x
        return rows


def _interpolate(values: Tensor, axis: int, shifts: Tensor) -> Tensor:
    """Shift (x, y, cells) linearly along an axis by `shifts` (cells,) in [-1, 1]. The axis loses both of its ends."""
    before, centre, after = (values.narrow(axis, start, values.shape[axis] - 2) for start in range(3))
    result = centre * (1 - shifts.abs())
    return result.addcmul_(before, (-shifts).relu()).addcmul_(after, shifts.relu())


def _to_rows(maps: Tensor) -> Tensor:
    """Reshape (n, channels, h, w) to (n h w, channels)."""
    return maps.permute(0, 2, 3, 1).flatten(0, 2).contiguous()
