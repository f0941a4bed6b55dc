"""The `gru` network: spatial attention over feature maps, followed by a GRU."""

from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn.functional import dropout2d


class GruOutput(NamedTuple):
    """The network's output for a batch of videos.

    frames     (videos, frames): frame logits; positive means anomalous
    cells      (videos, frames, rows, columns): logits for each location of the feature map
    attention  same shape as `cells`; sums to 1 in each frame
    memory     the GRU state after the last frame
    """

    frames: Tensor
    cells: Tensor
    attention: Tensor
    memory: Tensor


class GruNetwork(nn.Module):
    """Embeds each location of a feature map, pools the locations by attention, and feeds the result to a GRU.

    Each location, and the whole frame, is classified from its own embedding and the GRU output.
    """

    def __init__(self, channels: int, hidden: int, dropout: float = 0.0) -> None:
        super().__init__()
        self.dropout = dropout
        self.even = nn.GroupNorm(1, channels)  # feature maps of different backbones differ in scale
        self.see = nn.Conv2d(channels + 2, hidden, 1)
        self.look = nn.Conv2d(hidden, 1, 1)
        self.remember = nn.GRU(hidden, hidden, batch_first=True)
        self.judge_frame = nn.Linear(2 * hidden, 1)
        self.judge_place = nn.Conv2d(2 * hidden, 1, 1)

    def forward(self, maps: Tensor, memory: Tensor | None = None) -> GruOutput:
        """Score `maps` (videos, frames, channels, rows, columns), continuing from the GRU state `memory`."""
        videos, frames, _, rows, columns = maps.shape
        embedded = self._embed(maps.flatten(0, 1))

        attention_logits = self.look(embedded).flatten(1)
        attention = attention_logits.softmax(dim=1).view(-1, 1, rows, columns)
        pooled = (attention * embedded).sum(dim=(2, 3))

        context, memory = self.remember(pooled.view(videos, frames, -1), memory)
        context = context.flatten(0, 1)

        frame_logits = self.judge_frame(torch.cat([pooled, context], dim=1))
        tiled_context = context[..., None, None].expand(-1, -1, rows, columns)
        cell_logits = self.judge_place(torch.cat([embedded, tiled_context], dim=1))

        return GruOutput(
            frames=frame_logits.view(videos, frames),
            cells=cell_logits.view(videos, frames, rows, columns),
            attention=attention.view(videos, frames, rows, columns),
            memory=memory,
        )

    def _embed(self, maps: Tensor) -> Tensor:
        """Embed each location of maps (n, channels, rows, columns) with its coordinates, (n, hidden, rows, columns)."""
        count, _, rows, columns = maps.shape
        normalised = self.even(maps)
        coordinates = _coordinate_grid(rows, columns, maps.device).expand(count, -1, -1, -1)

        inputs = torch.cat([normalised, coordinates], dim=1)
        embedded = torch.relu(self.see(inputs))
        return dropout2d(embedded, self.dropout, self.training)


def _coordinate_grid(rows: int, columns: int, device: torch.device) -> Tensor:
    """Return the y and x coordinate of each location in -1..1, float32 (1, 2, rows, columns)."""
    down = torch.linspace(-1, 1, rows, device=device)
    right = torch.linspace(-1, 1, columns, device=device)
    return torch.stack(torch.meshgrid(down, right, indexing="ij"))[None]
