"""Trains the network of `gru` on labelled videos, and scores with it."""

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn.functional import binary_cross_entropy_with_logits, dropout2d

from features.errors import DatasetError
from features.extract.maps.stored import read_maps
from features.extract.runtime.devices import exact
from features.models.base import Features, Model, Say
from features.models.cells import abnormal_cells, regions
from features.models.gru.recipe import GruRecipe
from features.models.networks import read_networks, write_parameters
from features.models.scores import CELL_ATTENTION, CELL_SCORES, ScoresWriter
from features.models.training import Schedule, State, seeded, train_steps
from features.store.artifact import Artifact, ArtifactWriter
from features.store.digest import digest

# The network of `gru`.


class Seen(NamedTuple):
    """What the network says of some videos.

    frames     (videos, frames): logits; above 0 is abnormal
    cells      (videos, frames, rows, columns): the same for each place of the maps
    attention  the same shape; sums to 1 in each frame
    memory     what the GRU remembers after the last frame
    """

    frames: Tensor
    cells: Tensor
    attention: Tensor
    memory: Tensor


class Network(nn.Module):
    """Each place of a map becomes a vector. Attention weighs the places, and a GRU remembers their weighted sum.

    Each place, and the frame, is judged by its own vector and by what is remembered.
    """

    def __init__(self, channels: int, hidden: int, dropout: float = 0.0) -> None:
        super().__init__()
        self.dropout = dropout
        self.even = nn.GroupNorm(1, channels)  # the maps of different networks differ in scale
        self.see = nn.Conv2d(channels + 2, hidden, 1)
        self.look = nn.Conv2d(hidden, 1, 1)
        self.remember = nn.GRU(hidden, hidden, batch_first=True)
        self.judge_frame = nn.Linear(2 * hidden, 1)
        self.judge_place = nn.Conv2d(2 * hidden, 1, 1)

    def forward(self, maps: Tensor, memory: Tensor | None = None) -> Seen:
        """`maps` (videos, frames, channels, rows, columns); `memory` is that of the frames before."""
        videos, frames, _, rows, columns = maps.shape
        flat = self.even(maps.flatten(0, 1))
        flat = torch.cat([flat, _places(rows, columns, flat.device).expand(len(flat), -1, -1, -1)], dim=1)
        seen = dropout2d(torch.relu(self.see(flat)), self.dropout, self.training)
        attention = self.look(seen).flatten(1).softmax(dim=1).view(-1, 1, rows, columns)
        vector = (attention * seen).sum(dim=(2, 3))
        remembered, memory = self.remember(vector.view(videos, frames, -1), memory)
        remembered = remembered.flatten(0, 1)
        whole = self.judge_frame(torch.cat([vector, remembered], dim=1))
        everywhere = remembered[..., None, None].expand(-1, -1, rows, columns)
        places = self.judge_place(torch.cat([seen, everywhere], dim=1))
        shape = (videos, frames, rows, columns)
        return Seen(whole.view(videos, frames), places.view(shape), attention.view(shape), memory)


def _places(rows: int, columns: int, device: torch.device) -> Tensor:
    """float32 (1, 2, rows, columns): how far down and to the right each place is, from -1 to 1."""
    down, right = (torch.linspace(-1, 1, count, device=device) for count in (rows, columns))
    return torch.stack(torch.meshgrid(down, right, indexing="ij"))[None]


# Frames that are scored at a time.
STRETCH = 64
# Few cells are abnormal, so their mean loss is small beside that of frames.
CELL_WEIGHT = 5.0


@dataclass(frozen=True)
class Lesson:
    """A labelled video.

    maps    the artifact, open
    frames  float32 (frames,): 1 abnormal, 0 normal, -1 unknown
    cells   float32 (frames, rows, columns): the same
    """

    maps: Artifact
    frames: np.ndarray
    cells: np.ndarray


class Gru(Model[GruRecipe]):
    """Learns when and where from labels and masks."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write the network's parameters."""
        recipe = self.recipe
        with ExitStack() as stack:
            lessons = [self._lesson(video, stack.enter_context(video.open("maps"))) for video in videos]
            known = np.concatenate([np.zeros(0), *(lesson.frames for lesson in lessons)])
            if not {0, 1} <= set(known):
                raise DatasetError(
                    "gru learns from normal and abnormal frames, and the labels show only one kind; "
                    "if only test videos are labelled, say folds: 4"
                )
            channels = lessons[0].maps["maps"].shape[1]
            network = seeded(recipe.seed, lambda: Network(channels, recipe.hidden, recipe.dropout)).to(self.device)

            def losses(step: int) -> Tensor:
                drawn = drawn_stretches(lessons, recipe.frames, recipe.batch)
                maps, frames, cells = (
                    torch.from_numpy(np.stack(part)).to(self.device) for part in zip(*drawn, strict=True)
                )
                seen = network(maps)
                parts = torch.stack([_loss(seen.frames, frames), _loss(seen.cells, cells)])
                return torch.cat([(parts[0] + CELL_WEIGHT * parts[1])[None], parts])

            schedule = Schedule(recipe.steps, recipe.learning_rate, recipe.weight_decay, recipe.seed, snapshots=0)
            state = State(resume, digest("training", [recipe.digest, sorted(video.source for video in videos)]))
            trained = train_steps(network, losses, schedule, state, progress)
        write_parameters(out, trained.parameters)
        out.note(channels=channels, losses=trained.losses)

    def _lesson(self, video: Features, maps: Artifact) -> Lesson:
        assert video.truth is not None
        labels, grid = video.truth.labels.astype(np.float32), maps["maps"].shape[2:]
        cells = abnormal_cells(video.truth, (grid[0], grid[1]), self.recipe.share).astype(np.float32)
        if video.truth.masks is None:  # where in an abnormal frame is not known
            cells[labels != 0] = -1
        return Lesson(maps, labels, cells)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Write the probability of each frame and cell, the attention, and the regions of abnormal cells."""
        channels = int(model.meta["statistics"]["channels"])
        (network,) = read_networks(model, lambda: Network(channels, self.recipe.hidden), 0, self.device)
        writer = ScoresWriter(out, cells=[CELL_SCORES, CELL_ATTENTION])
        for number, video in enumerate(videos, start=1):
            with video.open("maps") as maps:
                frames, cells, attention = self._seen(network, maps, video.frames)
            found = regions(cells, video.height, video.width)
            writer.video(video.source, frames, found, cells={CELL_SCORES: cells, CELL_ATTENTION: attention})
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        writer.close()

    @exact()
    @torch.inference_mode()
    def _seen(self, network: Network, maps: Artifact, frames: int) -> tuple[np.ndarray, ...]:
        """Probabilities (frames,) and (frames, rows, columns), and the attention."""
        memory: Tensor | None = None
        parts = []
        for start in range(0, frames, STRETCH):
            stretch = read_maps(maps, start, min(start + STRETCH, frames))
            seen = network(torch.from_numpy(stretch)[None].to(self.device), memory)
            memory = seen.memory
            parts.append(
                [each[0].cpu().numpy() for each in (seen.frames.sigmoid(), seen.cells.sigmoid(), seen.attention)]
            )
        return tuple(np.concatenate(part) for part in zip(*parts, strict=True))


Stretch = tuple[np.ndarray, np.ndarray, np.ndarray]


def drawn_stretches(lessons: Sequence[Lesson], length: int, count: int) -> list[Stretch]:
    """Stretches of frames from videos with maps of one size. The first one that is drawn determines the size.

    All frames are drawn equally often, except those at the ends. PyTorch's generator draws.
    """
    drawn: list[Stretch] = []
    while len(drawn) < count:
        starts = torch.tensor([max(1, len(lesson.frames) - length + 1) for lesson in lessons])
        place = int(torch.randint(int(starts.sum()), ()))
        which = int(torch.searchsorted(starts.cumsum(0), place, right=True))
        lesson = lessons[which]
        lessons = [each for each in lessons if each.cells.shape[1:] == lesson.cells.shape[1:]]
        drawn.append(stretch_of(lesson, place - int(starts[:which].sum()), length, mirrored=bool(torch.rand(()) < 0.5)))
    return drawn


def stretch_of(lesson: Lesson, start: int, length: int, mirrored: bool) -> Stretch:
    """Maps, labels of frames, and labels of cells. What a short video lacks is empty, with unknown labels."""
    rows = slice(start, start + length)
    maps = read_maps(lesson.maps, start, min(start + length, len(lesson.frames)))
    lacking = length - len(maps)
    parts = ((maps, 0), (lesson.frames[rows], -1), (lesson.cells[rows], -1))
    maps, frames, cells = (
        np.pad(part, [(0, lacking), *[(0, 0)] * (part.ndim - 1)], constant_values=value) for part, value in parts
    )
    return (maps[..., ::-1].copy(), frames, cells[..., ::-1].copy()) if mirrored else (maps, frames, cells)


def _loss(logits: Tensor, labels: Tensor) -> Tensor:
    """The mean over all known labels; 0 if none is known."""
    known = (labels >= 0).float()
    losses = binary_cross_entropy_with_logits(logits, labels.clamp(min=0), weight=known, reduction="sum")
    return losses / known.sum().clamp(min=1)
