"""Training and scoring of the `gru` model, from `maps` and labels."""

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


class Seen(NamedTuple):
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


class Network(nn.Module):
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

    def forward(self, maps: Tensor, memory: Tensor | None = None) -> Seen:
        """Score `maps` (videos, frames, channels, rows, columns), continuing from the GRU state `memory`."""
        videos, frames, _, rows, columns = maps.shape
        flat = self.even(maps.flatten(0, 1))
        flat = torch.cat([flat, _coordinate_grid(rows, columns, flat.device).expand(len(flat), -1, -1, -1)], dim=1)
        embedded = dropout2d(torch.relu(self.see(flat)), self.dropout, self.training)
        attention = self.look(embedded).flatten(1).softmax(dim=1).view(-1, 1, rows, columns)
        pooled = (attention * embedded).sum(dim=(2, 3))
        context, memory = self.remember(pooled.view(videos, frames, -1), memory)
        context = context.flatten(0, 1)
        frame_logits = self.judge_frame(torch.cat([pooled, context], dim=1))
        tiled = context[..., None, None].expand(-1, -1, rows, columns)
        cell_logits = self.judge_place(torch.cat([embedded, tiled], dim=1))
        shape = (videos, frames, rows, columns)
        return Seen(frame_logits.view(videos, frames), cell_logits.view(shape), attention.view(shape), memory)


def _coordinate_grid(rows: int, columns: int, device: torch.device) -> Tensor:
    """Return the y and x coordinate of each location in -1..1, float32 (1, 2, rows, columns)."""
    down, right = (torch.linspace(-1, 1, count, device=device) for count in (rows, columns))
    return torch.stack(torch.meshgrid(down, right, indexing="ij"))[None]


# Number of frames scored at a time.
STRETCH = 64
# Few cells are anomalous, so the mean cell loss is small compared with the frame loss.
CELL_WEIGHT = 5.0


@dataclass(frozen=True)
class Lesson:
    """A training video with its labels.

    maps    the open `maps` artifact
    frames  float32 (frames,): 1 anomalous, 0 normal, -1 unknown
    cells   float32 (frames, rows, columns): cell labels, with the same values
    """

    maps: Artifact
    frames: np.ndarray
    cells: np.ndarray


class Gru(Model[GruRecipe]):
    """A fully supervised model that is trained on frame labels and pixel masks."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Train the network and write its parameters."""
        recipe = self.recipe
        with ExitStack() as stack:
            labelled = [self._labelled_video(video, stack.enter_context(video.open("maps"))) for video in videos]
            labels = np.concatenate([np.zeros(0), *(item.frames for item in labelled)])
            if not {0, 1} <= set(labels):
                raise DatasetError(
                    "gru needs both normal and abnormal frames, but the labels contain only one class; "
                    "if only the test videos are labelled, set folds: 4"
                )
            channels = labelled[0].maps["maps"].shape[1]
            network = seeded(recipe.seed, lambda: Network(channels, recipe.hidden, recipe.dropout)).to(self.device)

            def losses(step: int) -> Tensor:
                sequences = drawn_stretches(labelled, recipe.frames, recipe.batch)
                maps, frames, cells = (
                    torch.from_numpy(np.stack(part)).to(self.device) for part in zip(*sequences, strict=True)
                )
                output = network(maps)
                parts = torch.stack([_masked_bce(output.frames, frames), _masked_bce(output.cells, cells)])
                return torch.cat([(parts[0] + CELL_WEIGHT * parts[1])[None], parts])

            schedule = Schedule(recipe.steps, recipe.learning_rate, recipe.weight_decay, recipe.seed, snapshots=0)
            state = State(resume, digest("training", [recipe.digest, sorted(video.source for video in videos)]))
            trained = train_steps(network, losses, schedule, state, progress)
        write_parameters(out, trained.parameters)
        out.note(channels=channels, losses=trained.losses)

    def _labelled_video(self, video: Features, maps: Artifact) -> Lesson:
        assert video.truth is not None
        labels, grid = video.truth.labels.astype(np.float32), maps["maps"].shape[2:]
        cells = abnormal_cells(video.truth, (grid[0], grid[1]), self.recipe.share).astype(np.float32)
        if video.truth.masks is None:  # the location of the anomaly is unknown
            cells[labels != 0] = -1
        return Lesson(maps, labels, cells)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Write frame and cell probabilities, attention maps, and the regions of anomalous cells."""
        channels = int(model.meta["statistics"]["channels"])
        (network,) = read_networks(model, lambda: Network(channels, self.recipe.hidden), 0, self.device)
        writer = ScoresWriter(out, cells=[CELL_SCORES, CELL_ATTENTION])
        for number, video in enumerate(videos, start=1):
            with video.open("maps") as maps:
                frames, cells, attention = self._predict(network, maps, video.frames)
            boxes = regions(cells, video.height, video.width)
            writer.video(video.source, frames, boxes, cells={CELL_SCORES: cells, CELL_ATTENTION: attention})
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        writer.close()

    @exact()
    @torch.inference_mode()
    def _predict(self, network: Network, maps: Artifact, frames: int) -> tuple[np.ndarray, ...]:
        """Return a video's frame probabilities (frames,), cell probabilities (frames, rows, columns) and attention."""
        memory: Tensor | None = None
        parts = []
        for start in range(0, frames, STRETCH):
            chunk = read_maps(maps, start, min(start + STRETCH, frames))
            output = network(torch.from_numpy(chunk)[None].to(self.device), memory)
            memory = output.memory
            parts.append(
                [each[0].cpu().numpy() for each in (output.frames.sigmoid(), output.cells.sigmoid(), output.attention)]
            )
        return tuple(np.concatenate(part) for part in zip(*parts, strict=True))


Stretch = tuple[np.ndarray, np.ndarray, np.ndarray]


def drawn_stretches(lessons: Sequence[Lesson], length: int, count: int) -> list[Stretch]:
    """Sample `count` training sequences with PyTorch's generator, flipping each with probability 0.5.

    Start frames are uniform over all videos. The first sample fixes the feature map size for the rest of the batch.
    """
    sequences: list[Stretch] = []
    while len(sequences) < count:
        starts = torch.tensor([max(1, len(video.frames) - length + 1) for video in lessons])
        position = int(torch.randint(int(starts.sum()), ()))
        index = int(torch.searchsorted(starts.cumsum(0), position, right=True))
        video = lessons[index]
        lessons = [each for each in lessons if each.cells.shape[1:] == video.cells.shape[1:]]
        sequences.append(
            stretch_of(video, position - int(starts[:index].sum()), length, mirrored=bool(torch.rand(()) < 0.5))
        )
    return sequences


def stretch_of(lesson: Lesson, start: int, length: int, mirrored: bool) -> Stretch:
    """Read one sequence: maps, frame labels and cell labels. Short videos are zero-padded, with unknown labels."""
    rows = slice(start, start + length)
    maps = read_maps(lesson.maps, start, min(start + length, len(lesson.frames)))
    padding = length - len(maps)
    parts = ((maps, 0), (lesson.frames[rows], -1), (lesson.cells[rows], -1))
    maps, frames, cells = (
        np.pad(part, [(0, padding), *[(0, 0)] * (part.ndim - 1)], constant_values=value) for part, value in parts
    )
    return (maps[..., ::-1].copy(), frames, cells[..., ::-1].copy()) if mirrored else (maps, frames, cells)


def _masked_bce(logits: Tensor, labels: Tensor) -> Tensor:
    """Compute the mean binary cross-entropy over the known labels, or 0 if there are none."""
    known = (labels >= 0).float()
    losses = binary_cross_entropy_with_logits(logits, labels.clamp(min=0), weight=known, reduction="sum")
    return losses / known.sum().clamp(min=1)
