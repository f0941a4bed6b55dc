"""Training and scoring of the `gru` model, from `maps` and labels."""

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import binary_cross_entropy_with_logits

from features.errors import DatasetError
from features.extract.maps.stored import read_maps
from features.extract.runtime.devices import deterministic_float32
from features.models.base import Features, Model, ProgressCallback
from features.models.cell_regions import find_regions, label_cells
from features.models.gru.network import GruNetwork
from features.models.gru.recipe import GruRecipe
from features.models.gru.sampling import LabelledMaps, sample_sequences
from features.models.networks import load_networks, write_parameters
from features.models.scores import CELL_ATTENTION, CELL_SCORES, ScoresWriter
from features.models.training import CheckpointPaths, TrainingSchedule, build_seeded, train_steps
from features.store.artifact import Artifact, ArtifactWriter
from features.store.digest import digest

# Number of frames scored at a time.
CHUNK_FRAMES = 64
# Few cells are anomalous, so the mean cell loss is small compared with the frame loss.
CELL_LOSS_WEIGHT = 5.0


class Gru(Model[GruRecipe]):
    """A fully supervised model that is trained on frame labels and pixel masks."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Train the network and write its parameters."""
        recipe = self.recipe
        with ExitStack() as stack:
            labelled = [
                self._labelled_video(video, stack.enter_context(video.open("maps"))._with_small_caches())
                for video in videos
            ]
            labels = np.concatenate([np.zeros(0), *(item.frames for item in labelled)])
            if not {0, 1} <= set(labels):
                raise DatasetError(
                    "model 'gru' needs both normal and abnormal frames, but the labels contain only one class; "
                    "if only the test videos are labelled, set folds: 4"
                )
            channels = labelled[0].maps["maps"].shape[1]
            network = build_seeded(recipe.seed, lambda: GruNetwork(channels, recipe.hidden, recipe.dropout)).to(
                self.device
            )

            def losses(step: int) -> Tensor:
                """Sample a batch and return its total, frame-level and cell-level binary cross-entropy."""
                sequences = sample_sequences(labelled, recipe.frames, recipe.batch)
                maps, frames, cells = (
                    torch.from_numpy(np.stack(part)).to(self.device) for part in zip(*sequences, strict=True)
                )
                output = network(maps)
                parts = torch.stack([_masked_bce(output.frames, frames), _masked_bce(output.cells, cells)])
                return torch.cat([(parts[0] + CELL_LOSS_WEIGHT * parts[1])[None], parts])

            schedule = TrainingSchedule(
                recipe.steps,
                recipe.learning_rate,
                recipe.weight_decay,
                recipe.seed,
                snapshots=0,
                precision=recipe.precision,
            )
            state = CheckpointPaths(
                resume, digest("training", [recipe.digest, sorted(video.source for video in videos)])
            )
            trained = train_steps(network, losses, schedule, state, progress)
        write_parameters(out, trained.parameters)
        out.note(channels=channels, losses=trained.losses)
        out.note(history=trained._history(recipe.steps, ("frame loss", "cell loss")))

    def _labelled_video(self, video: Features, maps: Artifact) -> LabelledMaps:
        """Pair a video's feature maps with its frame and grid cell labels; -1 marks an unknown label."""
        assert video.truth is not None
        labels, grid = video.truth.labels.astype(np.float32), maps["maps"].shape[2:]
        cells = label_cells(video.truth, (grid[0], grid[1]), self.recipe.share).astype(np.float32)
        if video.truth.masks is None:  # the location of the anomaly is unknown
            cells[labels != 0] = -1
        return LabelledMaps(maps, labels, cells)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Write frame and cell probabilities, attention maps, and the regions of anomalous cells."""
        channels = int(model.meta["statistics"]["channels"])
        (network,) = load_networks(model, lambda: GruNetwork(channels, self.recipe.hidden), 0, self.device)
        writer = ScoresWriter(out, cells=[CELL_SCORES, CELL_ATTENTION])
        for number, video in enumerate(videos, start=1):
            with video.open("maps") as maps, deterministic_float32(self.recipe.precision):
                frames, cells, attention = self._predict(network, maps, video.frames)
            boxes = find_regions(cells, video.height, video.width)
            writer.video(video.source, frames, boxes, cells={CELL_SCORES: cells, CELL_ATTENTION: attention})
            progress(f"video {number} of {len(videos)}: {video.frames} frames")
        writer.close()

    @torch.inference_mode()
    def _predict(self, network: GruNetwork, maps: Artifact, frames: int) -> tuple[np.ndarray, ...]:
        """Return a video's frame probabilities (frames,), cell probabilities (frames, rows, columns) and attention."""
        memory: Tensor | None = None
        parts = []
        for start in range(0, frames, CHUNK_FRAMES):
            chunk = read_maps(maps, start, min(start + CHUNK_FRAMES, frames))
            output = network(torch.from_numpy(chunk)[None].to(self.device), memory)
            memory = output.memory
            parts.append(
                [each[0].cpu().numpy() for each in (output.frames.sigmoid(), output.cells.sigmoid(), output.attention)]
            )
        return tuple(np.concatenate(part) for part in zip(*parts, strict=True))


def _masked_bce(logits: Tensor, labels: Tensor) -> Tensor:
    """Compute the mean binary cross-entropy over the known labels, or 0 if there are none."""
    known = (labels >= 0).float()
    losses = binary_cross_entropy_with_logits(logits, labels.clamp(min=0), weight=known, reduction="sum")
    return losses / known.sum().clamp(min=1)
