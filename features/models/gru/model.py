"""Training and scoring of the `gru` model, from `maps` and labels."""

from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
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
        schedule = TrainingSchedule(
            steps=recipe.steps,
            learning_rate=recipe.learning_rate,
            weight_decay=recipe.weight_decay,
            seed=recipe.seed,
            snapshots=0,
            precision=recipe.precision,
        )
        sources = sorted(video.source for video in videos)
        checkpoints = CheckpointPaths(resume, identity=digest("training", [recipe.digest, sources]))

        with ExitStack() as stack:
            labelled = []
            for video in videos:
                maps = stack.enter_context(video.open("maps"))
                labelled.append(self._labelled_video(video, maps._with_small_caches()))
            _require_both_classes(labelled)

            channels = labelled[0].maps["maps"].shape[1]
            network = build_seeded(recipe.seed, lambda: GruNetwork(channels, recipe.hidden, recipe.dropout))
            network.to(self.device)

            losses_of = partial(self._step_losses, network, labelled)
            trained = train_steps(network, losses_of, schedule, checkpoints, progress)

        write_parameters(out, trained.parameters)
        out.note(channels=channels, losses=trained.losses)
        out.note(history=trained.history(recipe.steps, ("frame loss", "cell loss")))

    def _step_losses(self, network: GruNetwork, videos: Sequence[LabelledMaps], step: int) -> Tensor:
        """Sample a batch and return its total, frame-level and cell-level binary cross-entropy, (3,).

        The training loop has already seeded PyTorch's generator for `step`.
        """
        sequences = sample_sequences(videos, length=self.recipe.frames, count=self.recipe.batch)
        batch = [np.stack(arrays) for arrays in zip(*sequences, strict=True)]
        maps, frame_labels, cell_labels = (torch.from_numpy(array).to(self.device) for array in batch)

        output = network(maps)
        frame_loss = _masked_bce(output.frames, frame_labels)
        cell_loss = _masked_bce(output.cells, cell_labels)
        total = frame_loss + CELL_LOSS_WEIGHT * cell_loss
        return torch.stack([total, frame_loss, cell_loss])

    def _labelled_video(self, video: Features, maps: Artifact) -> LabelledMaps:
        """Pair a video's feature maps with its frame and grid cell labels; -1 marks an unknown label."""
        assert video.truth is not None
        labels = video.truth.labels.astype(np.float32)

        rows, columns = maps["maps"].shape[2:]
        cells = label_cells(video.truth, (rows, columns), self.recipe.share).astype(np.float32)
        if video.truth.masks is None:  # the location of the anomaly is unknown
            cells[labels != 0] = -1
        return LabelledMaps(maps, labels, cells)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Write frame and cell probabilities, attention maps, and the regions of anomalous cells."""
        channels = int(model.meta["statistics"]["channels"])
        build = partial(GruNetwork, channels, self.recipe.hidden)
        (network,) = load_networks(model, build, snapshots=0, device=self.device)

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
        frame_scores = []
        cell_scores = []
        attention = []
        for start in range(0, frames, CHUNK_FRAMES):
            chunk = read_maps(maps, start, min(start + CHUNK_FRAMES, frames))
            batch = torch.from_numpy(chunk)[None].to(self.device)
            output = network(batch, memory)
            memory = output.memory

            frame_scores.append(output.frames[0].sigmoid().cpu().numpy())
            cell_scores.append(output.cells[0].sigmoid().cpu().numpy())
            attention.append(output.attention[0].cpu().numpy())
        return np.concatenate(frame_scores), np.concatenate(cell_scores), np.concatenate(attention)


def _require_both_classes(videos: Sequence[LabelledMaps]) -> None:
    """Raise DatasetError unless the videos have both normal and anomalous frames."""
    has_normal = any(0 in video.frames for video in videos)
    has_abnormal = any(1 in video.frames for video in videos)
    if not (has_normal and has_abnormal):
        raise DatasetError(
            "model 'gru' needs both normal and abnormal frames, but the labels contain only one class; "
            "if only the test videos are labelled, set folds: 4"
        )


def _masked_bce(logits: Tensor, labels: Tensor) -> Tensor:
    """Compute the mean binary cross-entropy over the known labels, or 0 if there are none."""
    known = (labels >= 0).float()
    losses = binary_cross_entropy_with_logits(logits, labels.clamp(min=0), weight=known, reduction="sum")
    return losses / known.sum().clamp(min=1)
