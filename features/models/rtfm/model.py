"""Losses, training and scoring of RTFM, from `clips`."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.errors import DatasetError
from features.extract.clips.segments import average_segments
from features.extract.clips.table import Clips
from features.extract.runtime.devices import exact
from features.models.bags import Bags, fit_sample_size, gather, groups
from features.models.base import Features, Model, Say
from features.models.networks import products, read_networks, train_on, xavier
from features.models.rtfm.recipe import RtfmRecipe
from features.models.scores import score_videos, spread
from features.models.training import seeded
from features.store.artifact import Artifact, ArtifactWriter


@dataclass(frozen=True)
class Answers:
    """The network's output for a batch of videos.

    features    float32 (videos, crops, clips, channels), after dropout
    magnitudes  float32 (videos, clips): L2 norms of the features, averaged over crops
    scores      float32 (videos, clips) in 0..1, averaged over crops
    """

    features: Tensor
    magnitudes: Tensor
    scores: Tensor


class NonLocal(nn.Module):
    """A non-local block with dot-product attention: x + W(sum over j of (theta_i . phi_j) g_j / clips)."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        inner = channels // 2
        self.g = nn.Conv1d(channels, inner, 1)
        self.W = nn.Sequential(nn.Conv1d(inner, channels, 1), nn.BatchNorm1d(channels))
        self.theta = nn.Conv1d(channels, inner, 1)
        self.phi = nn.Conv1d(channels, inner, 1)

    def forward(self, clips: Tensor) -> Tensor:
        """Map (n, channels, clips) to the same shape."""
        # Without a softmax the products can be reordered, which avoids the clips x clips attention matrix.
        content = self.phi(clips) @ self.g(clips).transpose(1, 2) / clips.shape[2]
        out: Tensor = self.W((self.theta(clips).transpose(1, 2) @ content).transpose(1, 2)) + clips
        return out


class Aggregate(nn.Module):
    """The multi-scale temporal network (MTN): three dilated convolutions and a non-local block, with a residual.

    Each of the four branches has a quarter of the channels: 512 of 2048 in the reference network.
    """

    def __init__(self, channels: int) -> None:
        super().__init__()
        quarter = channels // 4
        self.conv_1, self.conv_2, self.conv_3 = (_dilated_conv(channels, quarter, dilation) for dilation in (1, 2, 4))
        self.conv_4 = nn.Sequential(nn.Conv1d(channels, quarter, 1, bias=False), nn.ReLU())
        self.conv_5 = nn.Sequential(
            nn.Conv1d(4 * quarter, channels, 3, padding=1, bias=False), nn.ReLU(), nn.BatchNorm1d(channels)
        )
        self.non_local = NonLocal(quarter)

    def forward(self, clips: Tensor) -> Tensor:
        """Map (n, clips, channels) to the same shape."""
        x = clips.transpose(1, 2)
        dilated = [branch(x) for branch in (self.conv_1, self.conv_2, self.conv_3)]
        out: Tensor = self.conv_5(torch.cat([*dilated, self.non_local(self.conv_4(x))], dim=1))
        return (out + x).transpose(1, 2)


class RtfmNetwork(nn.Module):
    """The RTFM network: maps clip or segment features (videos, crops, clips, channels) to anomaly scores."""

    def __init__(self, channels: int, recipe: RtfmRecipe) -> None:
        super().__init__()
        self.precision = recipe.precision
        self.Aggregate = Aggregate(channels)
        self.fc1 = nn.Linear(channels, 512)
        self.fc2 = nn.Linear(512, 128)
        self.fc3 = nn.Linear(128, 1)
        self.dropout = nn.Dropout(recipe.dropout)

    def forward(self, videos: Tensor) -> Answers:
        """Score each crop independently, and average the scores over crops."""
        count, crops = videos.shape[:2]
        with products(self.precision, videos.device):
            aggregated = self.Aggregate(videos.flatten(0, 1))
        features = self.dropout(aggregated.float())
        hidden = self.dropout(functional.relu(self.fc1(features)))
        hidden = self.dropout(functional.relu(self.fc2(hidden)))
        scores = torch.sigmoid(self.fc3(hidden)).view(count, crops, -1).mean(dim=1)
        features = features.view(count, crops, *features.shape[1:])
        return Answers(features, features.norm(dim=3).mean(dim=1), scores)


def drawn(channels: int, recipe: RtfmRecipe) -> RtfmNetwork:
    """Build a randomly initialised network whose non-local block starts as the identity."""
    network = xavier(RtfmNetwork(channels, recipe))
    norm = network.Aggregate.non_local.W[1]
    assert isinstance(norm, nn.BatchNorm1d)
    nn.init.zeros_(norm.weight)
    return network


def _dilated_conv(channels: int, out: int, dilation: int) -> nn.Sequential:
    """Build a dilated convolution of width 3. As in the reference code, batch norm follows the ReLU."""
    convolution = nn.Conv1d(channels, out, 3, dilation=dilation, padding=dilation)
    return nn.Sequential(convolution, nn.ReLU(), nn.BatchNorm1d(out))


def losses(answers: Answers, recipe: RtfmRecipe, training: bool = True) -> Tensor:
    """Compute the total loss and its weighted terms, (5,): cross-entropy, magnitude, smoothness and sparsity.

    The first half of `answers` must be normal videos and the second half anomalous ones. All terms follow
    tianyu0207/RTFM @cf938f4, model.py and train.py.
    """
    half = len(answers.scores) // 2
    abnormal, abnormal_norms = choose(_select_videos(answers, slice(half, None)), recipe, training)
    normal, normal_norms = choose(_select_videos(answers, slice(half)), recipe, training)
    targets = torch.arange(2 * half, device=answers.scores.device) >= half
    scores = torch.cat([normal, abnormal])
    parts = [
        functional.binary_cross_entropy(scores, targets.to(scores.dtype)),
        recipe.magnitude_weight * magnitude_loss(abnormal_norms, normal_norms, recipe.margin),
        recipe.smooth_weight * smoothness(answers.scores[half:]),
        recipe.sparsity_weight * answers.scores[half:].norm(),
    ]
    return torch.stack([torch.stack(parts).sum(), *parts])


def choose(answers: Answers, recipe: RtfmRecipe, training: bool) -> tuple[Tensor, Tensor]:
    """Select the top-k segments of each video by feature magnitude. In training, dropout masks some candidates.

    Returns their mean score, float32 (videos,), and the L2 norm of their mean feature, float32 (videos, crops).
    """
    keep = functional.dropout(torch.ones_like(answers.magnitudes), recipe.dropout, training)
    rows = (answers.magnitudes * keep).topk(recipe.k, dim=1).indices
    features = answers.features.take_along_dim(rows[:, None, :, None], dim=2)
    return answers.scores.gather(1, rows).mean(dim=1), features.mean(dim=2).norm(dim=2)


def magnitude_loss(abnormal: Tensor, normal: Tensor, margin: float) -> Tensor:
    """Compute the feature magnitude loss: the mean over pairs of (|margin - abnormal| + normal)^2.

    It pushes anomalous magnitudes towards `margin` and normal ones towards 0. The i-th anomalous video is paired with
    the i-th normal one, crop by crop.
    """
    return ((margin - abnormal).abs() + normal).square().mean()


def smoothness(scores: Tensor) -> Tensor:
    """Compute the temporal smoothness loss: the sum of squared differences of adjacent scores (videos, segments).

    As in the reference code, the last segment of one video is adjacent to the first segment of the next.
    """
    return scores.flatten().diff().square().sum()


def _select_videos(answers: Answers, videos: slice) -> Answers:
    return Answers(answers.features[videos], answers.magnitudes[videos], answers.scores[videos])


class Rtfm(Model[RtfmRecipe]):
    """The RTFM model. Weakly supervised: it is trained on video-level labels only."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Train the network, and write the final parameters, the snapshots and training statistics.

        Raises DatasetError if a video has no annotation, a class has too few videos, or the features do not fit.
        """
        recipe = self.recipe
        bags = gather(videos, lambda features: average_segments(features[:], recipe.segments), resume)
        if bags.channels % 8:
            raise DatasetError(
                f"rtfm: features have {bags.channels} dimensions, but the network needs a multiple of 8, such as 2048"
            )
        recipe = fit_sample_size(recipe, bags, out, progress)
        by_label = groups(bags, recipe.sample_size)
        progress(f"{recipe.segments} segments for each of {len(bags)} videos, {len(by_label[0])} of them abnormal")
        network = seeded(recipe.seed, lambda: drawn(bags.channels, recipe)).to(self.device)
        losses_of = partial(step_losses, network, bags, by_label, recipe)
        train_on(bags, recipe, recipe.steps, network, losses_of, resume, out, progress)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each clip, and assign the clip scores to their frames."""
        channels = int(model.meta["statistics"]["channels"])
        networks = read_networks(model, lambda: RtfmNetwork(channels, self.recipe), self.recipe.snapshots, self.device)
        score_videos(networks, videos, out, self.recipe.snapshots, frame_scores, progress)


def step_losses(
    network: RtfmNetwork, bags: Bags, both: tuple[np.ndarray, np.ndarray], recipe: RtfmRecipe, step: int
) -> Tensor:
    """Sample the batch for `step` and compute its losses, (5,)."""
    abnormal, normal = (videos_of(group, kind, recipe, step) for kind, group in enumerate(both))
    # The bags are laid out as (videos, segments, crops, channels).
    segments = np.stack([bags[video] for video in np.concatenate([normal, abnormal])])
    return losses(network(torch.from_numpy(segments).to(network.fc3.weight.device).transpose(1, 2)), recipe)


def videos_of(group: np.ndarray, kind: int, recipe: RtfmRecipe, step: int) -> np.ndarray:
    """Return the videos of one class for `step`, int64 (sample_size,). Each epoch reshuffles `group`.

    As in the reference code, an incomplete last batch is dropped.
    """
    size = recipe.sample_size
    epoch, batch = divmod(step, len(group) // size)
    order = np.random.default_rng([recipe.seed, kind, epoch]).permutation(group)
    return order[batch * size : (batch + 1) * size]


@exact()
@torch.no_grad()
def frame_scores(networks: Sequence[RtfmNetwork], clips: Clips, frames: int) -> np.ndarray:
    """Score the frames of one video, float64 (networks, frames). Clips are not averaged into segments."""
    device, features = networks[0].fc3.weight.device, clips.features[:]
    scores = np.zeros((len(networks), len(clips)))
    for crop in np.moveaxis(features, 1, 0):
        batch = torch.from_numpy(crop.copy())[None, None].to(device)
        for row, network in zip(scores, networks, strict=True):
            row += network(batch).scores[0].double().cpu().numpy() / features.shape[1]
    return np.stack([spread(clip_scores, clips.start, clips.stop, frames) for clip_scores in scores])
