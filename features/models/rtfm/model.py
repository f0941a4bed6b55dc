"""Training and scoring of RTFM: from `clips` to a model artifact and to scores."""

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

# RTFM's network: tianyu0207/RTFM @cf938f4, model.py. Parameters have their published names.


@dataclass(frozen=True)
class Answers:
    """The network's output for some videos.

    features    float32 (videos, crops, clips, channels), dropout applied
    magnitudes  float32 (videos, clips): L2 norms of the features, the mean over crops
    scores      float32 (videos, clips) in 0..1, the mean over crops
    """

    features: Tensor
    magnitudes: Tensor
    scores: Tensor


class NonLocal(nn.Module):
    """Adds to each clip what it has in common with all others: x + W(sum over j of (theta_i . phi_j) g_j / clips)."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        inner = channels // 2
        self.g = nn.Conv1d(channels, inner, 1)
        self.W = nn.Sequential(nn.Conv1d(inner, channels, 1), nn.BatchNorm1d(channels))
        self.theta = nn.Conv1d(channels, inner, 1)
        self.phi = nn.Conv1d(channels, inner, 1)

    def forward(self, clips: Tensor) -> Tensor:
        """(n, channels, clips) to (n, channels, clips)."""
        # There is no softmax, so the order of the two products is free. This one needs no matrix of all pairs of clips.
        content = self.phi(clips) @ self.g(clips).transpose(1, 2) / clips.shape[2]
        found: Tensor = self.W((self.theta(clips).transpose(1, 2) @ content).transpose(1, 2)) + clips
        return found


class Aggregate(nn.Module):
    """The multi-scale temporal network: three dilated convolutions in time and a non-local block, added to the input.

    Each of the four has a quarter of the channels. The published network has 512 of 2048.
    """

    def __init__(self, channels: int) -> None:
        super().__init__()
        quarter = channels // 4
        self.conv_1, self.conv_2, self.conv_3 = (_dilated(channels, quarter, dilation) for dilation in (1, 2, 4))
        self.conv_4 = nn.Sequential(nn.Conv1d(channels, quarter, 1, bias=False), nn.ReLU())
        self.conv_5 = nn.Sequential(
            nn.Conv1d(4 * quarter, channels, 3, padding=1, bias=False), nn.ReLU(), nn.BatchNorm1d(channels)
        )
        self.non_local = NonLocal(quarter)

    def forward(self, clips: Tensor) -> Tensor:
        """(n, clips, channels) to (n, clips, channels)."""
        given = clips.transpose(1, 2)
        near = [branch(given) for branch in (self.conv_1, self.conv_2, self.conv_3)]
        found: Tensor = self.conv_5(torch.cat([*near, self.non_local(self.conv_4(given))], dim=1))
        return (found + given).transpose(1, 2)


class RtfmNetwork(nn.Module):
    """From clips or segments (videos, crops, clips, channels) to scores of the clips."""

    def __init__(self, channels: int, recipe: RtfmRecipe) -> None:
        super().__init__()
        self.precision = recipe.precision
        self.Aggregate = Aggregate(channels)
        self.fc1 = nn.Linear(channels, 512)
        self.fc2 = nn.Linear(512, 128)
        self.fc3 = nn.Linear(128, 1)
        self.dropout = nn.Dropout(recipe.dropout)

    def forward(self, videos: Tensor) -> Answers:
        """Each crop goes through the network alone. A clip gets the mean score of its crops."""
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
    """The network before training, with a non-local block that adds nothing."""
    network = xavier(RtfmNetwork(channels, recipe))
    norm = network.Aggregate.non_local.W[1]
    assert isinstance(norm, nn.BatchNorm1d)
    nn.init.zeros_(norm.weight)
    return network


def _dilated(channels: int, out: int, dilation: int) -> nn.Sequential:
    """A convolution over three clips at this distance. As published, the norm comes after the ReLU."""
    convolution = nn.Conv1d(channels, out, 3, dilation=dilation, padding=dilation)
    return nn.Sequential(convolution, nn.ReLU(), nn.BatchNorm1d(out))


def losses(answers: Answers, recipe: RtfmRecipe, training: bool = True) -> Tensor:
    """(5,): the total, then cross entropy, magnitude, smoothness and sparsity, each with its factor.

    Source of all losses: tianyu0207/RTFM @cf938f4, model.py and train.py.
    `answers` has as many normal videos as abnormal ones, the normal ones first.
    """
    half = len(answers.scores) // 2
    abnormal, abnormal_norms = choose(_part(answers, slice(half, None)), recipe, training)
    normal, normal_norms = choose(_part(answers, slice(half)), recipe, training)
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
    """The k segments of largest magnitude of each video. In training, dropout excludes some segments.

    Gives float32 (videos,): their mean score; and float32 (videos, crops): the L2 norm of the mean of their features.
    """
    left = functional.dropout(torch.ones_like(answers.magnitudes), recipe.dropout, training)
    rows = (answers.magnitudes * left).topk(recipe.k, dim=1).indices
    features = answers.features.take_along_dim(rows[:, None, :, None], dim=2)
    return answers.scores.gather(1, rows).mean(dim=1), features.mean(dim=2).norm(dim=2)


def magnitude_loss(abnormal: Tensor, normal: Tensor, margin: float) -> Tensor:
    """The mean over pairs of ||margin - abnormal| + normal|^2. It makes abnormal features long and normal ones short.

    Pairs are the first abnormal and the first normal video, and so on, for each crop.
    """
    return ((margin - abnormal).abs() + normal).square().mean()


def smoothness(scores: Tensor) -> Tensor:
    """The sum of squared differences between neighbours among scores (videos, segments).

    As published, the last segment of a video and the first segment of the next count as neighbours.
    """
    return scores.flatten().diff().square().sum()


def _part(answers: Answers, videos: slice) -> Answers:
    return Answers(answers.features[videos], answers.magnitudes[videos], answers.scores[videos])


class Rtfm(Model[RtfmRecipe]):
    """Weakly supervised: it learns which training videos are abnormal, but not when."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write the parameters after the last step, those of the snapshots, and facts about the training.

        Raises DatasetError if videos have no annotation, there are too few of one kind, or features do not fit.
        """
        recipe = self.recipe
        bags = gather(videos, lambda features: average_segments(features[:], recipe.segments), resume)
        if bags.channels % 8:
            raise DatasetError(
                f"rtfm: features have {bags.channels} numbers, and the network needs a multiple of 8; published: 2048"
            )
        recipe = fit_sample_size(recipe, bags, out, progress)
        both = groups(bags, recipe.sample_size)
        progress(f"{recipe.segments} segments of each of {len(bags)} videos, {len(both[0])} of them abnormal")
        network = seeded(recipe.seed, lambda: drawn(bags.channels, recipe)).to(self.device)
        losses_of = partial(step_losses, network, bags, both, recipe)
        train_on(bags, recipe, recipe.steps, network, losses_of, resume, out, progress)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each video's clips and frames."""
        channels = int(model.meta["statistics"]["channels"])
        networks = read_networks(model, lambda: RtfmNetwork(channels, self.recipe), self.recipe.snapshots, self.device)
        score_videos(networks, videos, out, self.recipe.snapshots, frame_scores, progress)


def step_losses(
    network: RtfmNetwork, bags: Bags, both: tuple[np.ndarray, np.ndarray], recipe: RtfmRecipe, step: int
) -> Tensor:
    """(5,): the total loss of a step and its parts, with gradient."""
    abnormal, normal = (videos_of(group, kind, recipe, step) for kind, group in enumerate(both))
    # In the store, the crops of a segment lie together: (videos, segments, crops, channels).
    segments = np.stack([bags[video] for video in np.concatenate([normal, abnormal])])
    return losses(network(torch.from_numpy(segments).to(network.fc3.weight.device).transpose(1, 2)), recipe)


def videos_of(group: np.ndarray, kind: int, recipe: RtfmRecipe, step: int) -> np.ndarray:
    """int64 (sample_size,): the videos of one kind in a step. Each round shuffles the group and goes through it once.

    As published, a rest that is too small for a step is left out in that round.
    """
    size = recipe.sample_size
    again, place = divmod(step, len(group) // size)
    order = np.random.default_rng([recipe.seed, kind, again]).permutation(group)
    return order[place * size : (place + 1) * size]


@exact()
@torch.no_grad()
def frame_scores(networks: Sequence[RtfmNetwork], clips: Clips, frames: int) -> np.ndarray:
    """float64 (networks, frames) of a video. Its clips are scored as they are, one crop after the other."""
    device, features = networks[0].fc3.weight.device, clips.features[:]
    scores = np.zeros((len(networks), len(clips)))
    for crop in np.moveaxis(features, 1, 0):
        given = torch.from_numpy(crop.copy())[None, None].to(device)
        for row, network in zip(scores, networks, strict=True):
            row += network(given).scores[0].double().cpu().numpy() / features.shape[1]
    return np.stack([spread(found, clips.start, clips.stop, frames) for found in scores])
