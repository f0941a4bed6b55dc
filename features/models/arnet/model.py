"""Training and scoring of AR-Net: from `clips` to a model artifact and to scores."""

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

# AR-Net's networks: wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1, model.py. Parameters have their published names.


class ArNetwork(nn.Module):
    """From clips float32 (videos, clips, channels) to their scores in 0..1, (videos, clips)."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__()
        self.precision = recipe.precision
        self.dropout = nn.Dropout(recipe.dropout)
        self.classifier = nn.Linear(channels, 1)

    @abstractmethod
    def represent(self, clips: Tensor) -> Tensor:
        """The input of the classifier for each clip, before dropout: (videos, clips, channels)."""

    def forward(self, clips: Tensor) -> Tensor:
        """The score of each clip."""
        with products(self.precision, clips.device):
            represented = self.represent(clips)
        return torch.sigmoid(self.classifier(self.dropout(represented.float()))).squeeze(2)


class Single(ArNetwork):
    """The network of the paper, `model_single`: it looks at each clip alone."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.fc = nn.Linear(channels, channels)

    def represent(self, clips: Tensor) -> Tensor:
        """One linear layer."""
        return functional.relu(self.fc(clips))


class Mean(ArNetwork):
    """Convolutions in time over 1, 3 and 5 clips, and the mean of the three results: `model_mean`."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.conv1 = nn.Conv1d(channels, channels, 1)
        self.conv2 = nn.Conv1d(channels, channels, 3, padding=1)
        self.conv3 = nn.Conv1d(channels, channels, 5, padding=2)

    def represent(self, clips: Tensor) -> Tensor:
        """The three convolutions, combined."""
        in_time = clips.transpose(1, 2)
        layers = (self.conv1, self.conv2, self.conv3)
        return self.combine(*(functional.relu(layer(in_time)) for layer in layers)).transpose(1, 2)

    def combine(self, one: Tensor, three: Tensor, five: Tensor) -> Tensor:
        """One result (videos, channels, clips) from the three of this shape."""
        return (one + three + five) / 3


class Joined(Mean):
    """The same convolutions, but their results are joined one after the other, the widest first: `model_sequence`."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.conv_b1 = nn.Conv1d(channels, channels, 1)
        self.conv_b2 = nn.Conv1d(channels, channels, 1)

    def combine(self, one: Tensor, three: Tensor, five: Tensor) -> Tensor:
        """Five and three go through one layer, the result and one through another."""
        wide = functional.relu(self.conv_b2(five + three))
        return functional.relu(self.conv_b1(one + wide))


NETWORKS: dict[str, type[ArNetwork]] = {"single": Single, "mean": Mean, "sequence": Joined}


def build(recipe: ArNetRecipe, channels: int) -> ArNetwork:
    """The network of a recipe, for features with this many channels."""
    return NETWORKS[recipe.network](channels, recipe)


def drawn(recipe: ArNetRecipe, channels: int) -> ArNetwork:
    """The network before training."""
    return xavier(build(recipe, channels))


# The input of a training step of AR-Net: some videos of each kind, cut or filled up to the same number of clips.
#
# Source: wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1, utils.py and video_dataset_anomaly_balance_uni_sample.py.

# Draws whole numbers between two bounds, both included.
Draw = Callable[[np.ndarray, np.ndarray], np.ndarray]


@dataclass(frozen=True)
class Batch:
    """The videos of a training step, abnormal ones first.

    clips     float32 (videos, clips, channels), zeros after the last clip of a video
    lengths   int64 (videos,): number of clips of each
    abnormal  bool (videos,)
    """

    clips: np.ndarray
    lengths: np.ndarray
    abnormal: np.ndarray


class Sampler:
    """Draws the videos of a step and their clips. The draw depends only on the seed and the step.

    Raises DatasetError if there are fewer videos of one kind than a step needs.
    """

    def __init__(self, bags: Bags, recipe: ArNetRecipe) -> None:
        self._bags, self._recipe = bags, recipe
        self._groups = groups(bags, recipe.sample_size)

    def batch(self, step: int) -> Batch:
        """The videos of a step; none comes twice."""
        generator = np.random.default_rng([self._recipe.seed, step])
        videos = np.concatenate([generator.choice(group, self._recipe.sample_size, False) for group in self._groups])
        abnormal = self._bags.abnormal[videos]
        seen = [self._seen(video, bool(odd), generator) for video, odd in zip(videos, abnormal, strict=True)]
        lengths = np.array([len(clips) for clips in seen])
        clips = np.zeros((len(videos), lengths.max(), self._bags.channels), np.float32)
        for row, found in enumerate(seen):
            clips[row, : len(found)] = found
        return Batch(clips, lengths, abnormal)

    def _seen(self, video: int, abnormal: bool, generator: np.random.Generator) -> np.ndarray:
        clips, longest = self._bags[video], self._recipe.max_seqlen

        def draw(low: np.ndarray, high: np.ndarray) -> np.ndarray:
            return np.asarray(generator.integers(low, high, endpoint=True))

        if len(clips) <= longest:
            return clips
        chosen = perturbed(len(clips), longest, draw) if abnormal else window(len(clips), longest, draw)
        return np.asarray(clips[chosen])


def perturbed(clips: int, length: int, draw: Draw) -> np.ndarray:
    """int64 (length,): clips of a longer abnormal video. Between each even sample and the next, one clip is drawn.

    Both ends are included, so a clip can be drawn twice. The last even sample is always taken.
    """
    even = (np.arange(length) * clips / length).astype(np.int64)
    return np.append(draw(even[:-1], even[1:]), even[-1])


def window(clips: int, length: int, draw: Draw) -> np.ndarray:
    """int64 (length,): neighbouring clips of a longer normal video. The published code never takes the last ones."""
    first: np.ndarray = draw(np.array(0), np.array(clips - length))
    return first + np.arange(length)


class ArNet(Model[ArNetRecipe]):
    """Weakly supervised: it learns which training videos are abnormal, but not when."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write the parameters after the last step, those of the snapshots, and facts about the training.

        Raises DatasetError if videos have no annotation, or there are too few of one kind.
        """
        bags = gather(videos, one_view, resume)
        recipe = fit_sample_size(self.recipe, bags, out, progress)
        sampler = Sampler(bags, recipe)
        progress(f"{len(bags.rows)} clips of {len(bags)} videos, {bags.abnormal.sum()} of them abnormal")
        network = seeded(recipe.seed, lambda: drawn(recipe, bags.channels)).to(self.device)
        # As published, an epoch has as many steps as there are training videos, however many videos a step uses.
        steps = recipe.epochs * len(bags)
        train_on(bags, recipe, steps, network, partial(step_losses, network, sampler, recipe), resume, out, progress)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each video's clips and frames."""
        channels = int(model.meta["statistics"]["channels"])
        networks = read_networks(model, lambda: build(self.recipe, channels), self.recipe.snapshots, self.device)
        score_videos(networks, videos, out, self.recipe.snapshots, frame_scores, progress)


def step_losses(network: ArNetwork, sampler: Sampler, recipe: ArNetRecipe, step: int) -> Tensor:
    """(3,): the total loss of a step and its two parts, with gradient."""
    batch = sampler.batch(step)
    device = network.classifier.weight.device
    lengths, abnormal = torch.from_numpy(batch.lengths).to(device), torch.from_numpy(batch.abnormal).to(device)
    return losses(network(torch.from_numpy(batch.clips).to(device)), lengths, abnormal, recipe)


@exact()
@torch.no_grad()
def frame_scores(networks: Sequence[ArNetwork], clips: Clips, frames: int) -> np.ndarray:
    """float64 (networks, frames) of a video. All its clips are scored at once."""
    features = torch.from_numpy(one_view(clips.features))[None].to(networks[0].classifier.weight.device)
    scores = (network(features)[0].double().cpu().numpy() for network in networks)
    return np.stack([spread(found, clips.start, clips.stop, frames) for found in scores])


def losses(scores: Tensor, lengths: Tensor, abnormal: Tensor, recipe: ArNetRecipe) -> Tensor:
    """(3,): the total, the dynamic multiple-instance loss, and the centre loss of scores float32 (videos, clips).

    lengths   int64 (videos,): number of clips of each video; the rest is filled with zero features
    abnormal  bool (videos,)
    """
    dmil, centre = dynamic_loss(scores, lengths, abnormal, recipe), centre_loss(scores, abnormal)
    return torch.stack([recipe.dmil_weight * dmil + recipe.centre_weight * centre, dmil, centre])


def dynamic_loss(scores: Tensor, lengths: Tensor, abnormal: Tensor, recipe: ArNetRecipe) -> Tensor:
    """The k-max multiple-instance loss: it compares the highest ceil(n / k) scores of each video with its label.

    The mean is over all these scores of all videos, so long videos weigh more.
    """
    place = torch.arange(scores.shape[1], device=scores.device)
    highest = scores.masked_fill(place >= lengths[:, None], -1.0).sort(dim=1, descending=True).values
    chosen = place < ((lengths + recipe.k - 1) // recipe.k)[:, None]
    targets = abnormal[:, None].expand_as(chosen)[chosen].to(scores.dtype)
    loss = functional.binary_cross_entropy if recipe.loss == "ce" else functional.mse_loss
    return loss(highest[chosen], targets)


def centre_loss(scores: Tensor, abnormal: Tensor) -> Tensor:
    """The mean over the normal videos of the variance (unbiased) of their scores.

    As published, it includes the scores of the zero features that fill up short videos. It is 0 if each video has only
    one clip.
    """
    if scores.shape[1] == 1:
        return scores.new_zeros(())
    return scores[~abnormal].var(dim=1).mean()
