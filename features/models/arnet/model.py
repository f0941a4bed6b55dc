"""Losses, training and scoring of AR-Net, from `clips`."""

from abc import abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.clips.table import Clips
from features.extract.runtime.devices import exact
from features.models.arnet.recipe import ArNetRecipe
from features.models.bags import Bags, fit_sample_size, gather, groups, one_view
from features.models.base import Features, Model, Say
from features.models.networks import products, read_networks, train_on, xavier
from features.models.scores import score_videos, spread
from features.models.training import seeded
from features.store.artifact import Artifact, ArtifactWriter


class ArNetwork(nn.Module):
    """Base class of the AR-Net variants: maps float32 (videos, clips, channels) to scores (videos, clips) in 0..1."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__()
        self.precision = recipe.precision
        self.dropout = nn.Dropout(recipe.dropout)
        self.classifier = nn.Linear(channels, 1)

    @abstractmethod
    def represent(self, clips: Tensor) -> Tensor:
        """Compute the classifier input before dropout, (videos, clips, channels)."""

    def forward(self, clips: Tensor) -> Tensor:
        """Score each clip."""
        with products(self.precision, clips.device):
            represented = self.represent(clips)
        return torch.sigmoid(self.classifier(self.dropout(represented.float()))).squeeze(2)


class Single(ArNetwork):
    """The network of the paper (`model_single`), which scores each clip independently."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.fc = nn.Linear(channels, channels)

    def represent(self, clips: Tensor) -> Tensor:
        """Apply one linear layer with ReLU."""
        return functional.relu(self.fc(clips))


class Mean(ArNetwork):
    """Temporal convolutions over 1, 3 and 5 clips, averaged (`model_mean`)."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.conv1 = nn.Conv1d(channels, channels, 1)
        self.conv2 = nn.Conv1d(channels, channels, 3, padding=1)
        self.conv3 = nn.Conv1d(channels, channels, 5, padding=2)

    def represent(self, clips: Tensor) -> Tensor:
        """Apply the three convolutions and combine their outputs."""
        channels_first = clips.transpose(1, 2)
        layers = (self.conv1, self.conv2, self.conv3)
        return self.combine(*(functional.relu(layer(channels_first)) for layer in layers)).transpose(1, 2)

    def combine(self, one: Tensor, three: Tensor, five: Tensor) -> Tensor:
        """Average the three outputs, each (videos, channels, clips)."""
        return (one + three + five) / 3


class Joined(Mean):
    """Temporal convolutions over 1, 3 and 5 clips, merged in sequence from the widest (`model_sequence`)."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.conv_b1 = nn.Conv1d(channels, channels, 1)
        self.conv_b2 = nn.Conv1d(channels, channels, 1)

    def combine(self, one: Tensor, three: Tensor, five: Tensor) -> Tensor:
        """Merge `five` and `three` with one layer, then merge the result and `one` with another."""
        wide = functional.relu(self.conv_b2(five + three))
        return functional.relu(self.conv_b1(one + wide))


NETWORKS: dict[str, type[ArNetwork]] = {"single": Single, "mean": Mean, "sequence": Joined}


def build(recipe: ArNetRecipe, channels: int) -> ArNetwork:
    """Build the recipe's network for features with `channels` dimensions."""
    return NETWORKS[recipe.network](channels, recipe)


def drawn(recipe: ArNetRecipe, channels: int) -> ArNetwork:
    """Build the network with Xavier initialisation."""
    return xavier(build(recipe, channels))


# Samples random integers between two bounds, both inclusive.
Draw = Callable[[np.ndarray, np.ndarray], np.ndarray]


@dataclass(frozen=True)
class Batch:
    """The videos of one training step, anomalous ones first.

    clips     float32 (videos, clips, channels), zero-padded
    lengths   int64 (videos,): number of clips in each video
    abnormal  bool (videos,)
    """

    clips: np.ndarray
    lengths: np.ndarray
    abnormal: np.ndarray


class Sampler:
    """Samples balanced batches of videos and their clips. A batch depends only on the seed and the step.

    Source: wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1, utils.py and video_dataset_anomaly_balance_uni_sample.py.

    Raises DatasetError if a class has too few videos for a batch.
    """

    def __init__(self, bags: Bags, recipe: ArNetRecipe) -> None:
        self._bags, self._recipe = bags, recipe
        self._groups = groups(bags, recipe.sample_size)

    def batch(self, step: int) -> Batch:
        """Sample the batch for `step`, without replacement."""
        generator = np.random.default_rng([self._recipe.seed, step])
        videos = np.concatenate([generator.choice(group, self._recipe.sample_size, False) for group in self._groups])
        abnormal = self._bags.abnormal[videos]
        sampled = [
            self._sample_clips(video, bool(label), generator) for video, label in zip(videos, abnormal, strict=True)
        ]
        lengths = np.array([len(clips) for clips in sampled])
        clips = np.zeros((len(videos), lengths.max(), self._bags.channels), np.float32)
        for row, video_clips in enumerate(sampled):
            clips[row, : len(video_clips)] = video_clips
        return Batch(clips, lengths, abnormal)

    def _sample_clips(self, video: int, abnormal: bool, generator: np.random.Generator) -> np.ndarray:
        clips, max_length = self._bags[video], self._recipe.max_seqlen

        def draw(low: np.ndarray, high: np.ndarray) -> np.ndarray:
            return np.asarray(generator.integers(low, high, endpoint=True))

        if len(clips) <= max_length:
            return clips
        indices = perturbed(len(clips), max_length, draw) if abnormal else window(len(clips), max_length, draw)
        return np.asarray(clips[indices])


def perturbed(clips: int, length: int, draw: Draw) -> np.ndarray:
    """Subsample a long anomalous video with jittered uniform sampling. Returns clip indices, int64 (length,).

    One clip is drawn between each evenly spaced index and the next. Both bounds are inclusive, so a clip can be drawn
    twice. The last evenly spaced index is always used.
    """
    even = (np.arange(length) * clips / length).astype(np.int64)
    return np.append(draw(even[:-1], even[1:]), even[-1])


def window(clips: int, length: int, draw: Draw) -> np.ndarray:
    """Sample consecutive clips of a long normal video, int64 (length,).

    Unlike in the reference code, the last clips can be sampled too.
    """
    first: np.ndarray = draw(np.array(0), np.array(clips - length))
    return first + np.arange(length)


class ArNet(Model[ArNetRecipe]):
    """The AR-Net model. Weakly supervised: it is trained on video-level labels only."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Train the network, and write the final parameters, the snapshots and training statistics.

        Raises DatasetError if a video has no annotation, or a class has too few videos.
        """
        bags = gather(videos, one_view, resume)
        recipe = fit_sample_size(self.recipe, bags, out, progress)
        sampler = Sampler(bags, recipe)
        progress(f"{len(bags.rows)} clips of {len(bags)} videos, {bags.abnormal.sum()} of them abnormal")
        network = seeded(recipe.seed, lambda: drawn(recipe, bags.channels)).to(self.device)
        # As in the reference code, an epoch has one step per training video, regardless of the batch size.
        steps = recipe.epochs * len(bags)
        train_on(bags, recipe, steps, network, partial(step_losses, network, sampler, recipe), resume, out, progress)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each clip, and assign the clip scores to their frames."""
        channels = int(model.meta["statistics"]["channels"])
        networks = read_networks(model, lambda: build(self.recipe, channels), self.recipe.snapshots, self.device)
        score_videos(networks, videos, out, self.recipe.snapshots, frame_scores, progress)


def step_losses(network: ArNetwork, sampler: Sampler, recipe: ArNetRecipe, step: int) -> Tensor:
    """Sample the batch for `step` and compute its losses, (3,)."""
    batch = sampler.batch(step)
    device = network.classifier.weight.device
    lengths, abnormal = torch.from_numpy(batch.lengths).to(device), torch.from_numpy(batch.abnormal).to(device)
    return losses(network(torch.from_numpy(batch.clips).to(device)), lengths, abnormal, recipe)


@exact()
@torch.no_grad()
def frame_scores(networks: Sequence[ArNetwork], clips: Clips, frames: int) -> np.ndarray:
    """Score the frames of one video, float64 (networks, frames), with all its clips in one batch."""
    features = torch.from_numpy(one_view(clips.features))[None].to(networks[0].classifier.weight.device)
    scores = (network(features)[0].double().cpu().numpy() for network in networks)
    return np.stack([spread(clip_scores, clips.start, clips.stop, frames) for clip_scores in scores])


def losses(scores: Tensor, lengths: Tensor, abnormal: Tensor, recipe: ArNetRecipe) -> Tensor:
    """Compute the total loss, the dynamic MIL loss and the centre loss, (3,).

    scores    float32 (videos, clips)
    lengths   int64 (videos,): number of clips in each video, without the zero padding
    abnormal  bool (videos,)
    """
    dmil, centre = dynamic_loss(scores, lengths, abnormal, recipe), centre_loss(scores, abnormal)
    return torch.stack([recipe.dmil_weight * dmil + recipe.centre_weight * centre, dmil, centre])


def dynamic_loss(scores: Tensor, lengths: Tensor, abnormal: Tensor, recipe: ArNetRecipe) -> Tensor:
    """Compute the dynamic top-k MIL loss between each video's top ceil(n / k) scores and its label.

    The mean is taken over the selected scores of all videos, so long videos have more weight.
    """
    rank = torch.arange(scores.shape[1], device=scores.device)
    sorted_scores = scores.masked_fill(rank >= lengths[:, None], -1.0).sort(dim=1, descending=True).values
    top_k = rank < ((lengths + recipe.k - 1) // recipe.k)[:, None]
    targets = abnormal[:, None].expand_as(top_k)[top_k].to(scores.dtype)
    loss = functional.binary_cross_entropy if recipe.loss == "ce" else functional.mse_loss
    return loss(sorted_scores[top_k], targets)


def centre_loss(scores: Tensor, abnormal: Tensor) -> Tensor:
    """Compute the centre loss: the unbiased variance of each normal video's scores, averaged over videos.

    As in the reference code, the scores of the zero padding are included. The loss is 0 if every video has one clip.
    """
    if scores.shape[1] == 1:
        return scores.new_zeros(())
    return scores[~abnormal].var(dim=1).mean()
