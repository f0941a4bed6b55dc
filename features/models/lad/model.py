"""Losses, training and scoring of the LAD2000 model, from `clips`."""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from features.errors import DatasetError
from features.extract.clips.table import Clips
from features.extract.runtime.devices import deterministic_float32
from features.models.bags import (
    fit_sample_size,
    load_bags,
    mean_over_crops,
)
from features.models.base import Features, Model, ProgressCallback
from features.models.clip_scoring import clip_to_frame_scores, score_clip_videos
from features.models.lad.network import MAP_SIZE, LadNetwork
from features.models.lad.recipe import LadRecipe
from features.models.lad.sampling import LadSampler, max_over_windows, read_labels, score_frame_ranges, window_clips
from features.models.networks import load_networks, train_on_bags
from features.models.training import FixedShapeLosses, build_seeded
from features.store.artifact import Artifact, ArtifactWriter

SCORING_BATCH_SIZE = 256  # windows


class Lad(Model[LadRecipe]):
    """The LAD2000 model. Fully supervised: it is trained on video classes and frame labels."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Train the network, and write the final parameters, the snapshots and training statistics.

        Raises DatasetError if annotations or frame labels are missing, there are too few normal or anomalous videos, or
        the features do not fit the network.
        """
        recipe = self.recipe
        labels = read_labels(videos, recipe)
        bags = load_bags(videos, mean_over_crops, resume)
        if bags.channels % MAP_SIZE**2:
            raise DatasetError(
                f"lad: features have {bags.channels} dimensions, but the network needs a multiple of {MAP_SIZE**2}"
            )

        recipe = fit_sample_size(recipe, bags, out, progress)
        sampler = LadSampler(bags, labels, recipe)
        progress(f"{len(bags.rows)} clips of {len(bags)} videos, {len(sampler.classes)} classes")
        out.note(classes=sampler.classes, abnormal_share=float(labels.mean()))

        network = build_seeded(recipe.seed, lambda: LadNetwork(bags.channels, len(sampler.classes), recipe))
        network.to(self.device)

        steps = min(recipe.max_steps, recipe.max_epoch * len(bags))
        train_on_bags(
            bags,
            recipe,
            steps,
            network,
            losses_of=training_losses(network, sampler, recipe),
            resume=resume,
            out=out,
            progress=progress,
            terms=("class loss", "score loss"),
        )

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score each video's frames, and record the predicted classes of the video and of its windows."""
        recipe = self.recipe
        statistics = model.meta["statistics"]
        names = statistics["classes"]
        build = partial(LadNetwork, int(statistics["channels"]), len(names), recipe)
        networks = load_networks(model, build, recipe.snapshots, self.device)

        categories = []
        window_categories = []

        def frame_scores(networks: Sequence[LadNetwork], clips: Clips, frames: int) -> np.ndarray:
            probabilities, scores = _classify_and_score(networks, clips, frames, recipe)
            video_class = probabilities.mean(axis=0).argmax()
            categories.append(names[video_class])

            windows_per_class = Counter(names[index] for index in probabilities.argmax(axis=1))
            window_categories.append(dict(windows_per_class))
            return scores

        score_clip_videos(networks, videos, out, recipe.snapshots, frame_scores, progress)
        out.note(categories=categories, window_categories=window_categories)


def training_losses(network: LadNetwork, sampler: LadSampler, recipe: LadRecipe) -> FixedShapeLosses:
    """Return the sampling of a step's batch, and the computation of its losses, (3,)."""

    def sample(step: int) -> tuple[np.ndarray, ...]:
        batch = sampler.batch(step)
        return batch.clips, batch.classes, batch.labels

    def compute(clips: Tensor, classes: Tensor, labels: Tensor) -> Tensor:
        logits, scores = network(clips)
        return compute_losses(logits, scores, classes, labels, recipe)

    return FixedShapeLosses(sample, compute)


def step_losses(network: LadNetwork, sampler: LadSampler, recipe: LadRecipe, step: int) -> Tensor:
    """Sample the batch for `step` and compute its losses, (3,)."""
    losses = training_losses(network, sampler, recipe)
    device = network.fc_down.weight.device
    return losses.compute(*(torch.from_numpy(array).to(device) for array in losses.sample(step)))


def compute_losses(logits: Tensor, scores: Tensor, classes: Tensor, labels: Tensor, recipe: LadRecipe) -> Tensor:
    """Compute the total loss, the cross-entropy of the classes (n,) and the smooth L1 loss of the scores, (3,)."""
    class_loss = functional.cross_entropy(logits, classes)
    score_loss = functional.smooth_l1_loss(scores, labels)
    total = recipe.class_weight * class_loss + recipe.score_weight * score_loss
    return torch.stack([total, class_loss, score_loss])


def _classify_and_score(
    networks: Sequence[LadNetwork], clips: Clips, frames: int, recipe: LadRecipe
) -> tuple[np.ndarray, np.ndarray]:
    """Return the last network's class probabilities (windows, classes), and the frame scores (networks, frames)."""
    features = mean_over_crops(clips.features)
    windows = window_clips(len(clips), recipe.max_seqlen, recipe.windows)
    outputs = [score_windows(network, features, windows) for network in networks]

    probabilities, _ = outputs[-1]
    scores = [_window_to_frame_scores(window_scores, clips, frames) for _, window_scores in outputs]
    return probabilities, np.stack(scores)


def _window_to_frame_scores(window_scores: np.ndarray, clips: Clips, frames: int) -> np.ndarray:
    """Convert one network's scores (windows, length, 16) to frame scores, float64 (frames,)."""
    maxima = max_over_windows(window_scores, len(clips)).astype(np.float64)
    start, stop = score_frame_ranges(clips.start, clips.stop)
    nonempty = stop > start
    return clip_to_frame_scores(maxima[nonempty], start[nonempty], stop[nonempty], frames)


@torch.no_grad()
def score_windows(network: LadNetwork, features: np.ndarray, windows: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Score windows (windows, length): float32 probabilities (windows, classes) and scores (windows, length, 16)."""
    device = network.fc_down.weight.device
    probabilities = []
    scores = []
    for start in range(0, len(windows), SCORING_BATCH_SIZE):
        clip_indices = windows[start : start + SCORING_BATCH_SIZE]
        batch = torch.from_numpy(features[clip_indices]).to(device)
        with deterministic_float32(network.convlstm1.precision):
            logits, batch_scores = network(batch)

        probabilities.append(logits.softmax(dim=1).cpu().numpy())
        scores.append(batch_scores.cpu().numpy())
    return np.concatenate(probabilities), np.concatenate(scores)
