"""The RTFM network, with the parameter names of the reference code: tianyu0207/RTFM @cf938f4, model.py."""

from dataclasses import dataclass

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.models.networks import autocast, init_xavier
from features.models.rtfm.recipe import RtfmRecipe


@dataclass(frozen=True)
class RtfmOutput:
    """The network's output for a batch of videos.

    features    float32 (videos, crops, clips, channels), after dropout
    magnitudes  float32 (videos, clips): L2 norms of the features, averaged over crops
    scores      float32 (videos, clips) in 0..1, averaged over crops
    """

    features: Tensor
    magnitudes: Tensor
    scores: Tensor


class NonLocalBlock(nn.Module):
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


class MultiScaleTemporalNetwork(nn.Module):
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
        self.non_local = NonLocalBlock(quarter)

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
        self.Aggregate = MultiScaleTemporalNetwork(channels)
        self.fc1 = nn.Linear(channels, 512)
        self.fc2 = nn.Linear(512, 128)
        self.fc3 = nn.Linear(128, 1)
        self.dropout = nn.Dropout(recipe.dropout)

    def forward(self, videos: Tensor) -> RtfmOutput:
        """Score each crop independently, and average the scores over crops."""
        count, crops = videos.shape[:2]
        with autocast(self.precision, videos.device):
            aggregated = self.Aggregate(videos.flatten(0, 1))
        features = self.dropout(aggregated.float())
        hidden = self.dropout(functional.relu(self.fc1(features)))
        hidden = self.dropout(functional.relu(self.fc2(hidden)))
        scores = torch.sigmoid(self.fc3(hidden)).view(count, crops, -1).mean(dim=1)
        features = features.view(count, crops, *features.shape[1:])
        return RtfmOutput(features, features.norm(dim=3).mean(dim=1), scores)


def init_random(channels: int, recipe: RtfmRecipe) -> RtfmNetwork:
    """Build a randomly initialised network whose non-local block starts as the identity."""
    network = init_xavier(RtfmNetwork(channels, recipe))
    norm = network.Aggregate.non_local.W[1]
    assert isinstance(norm, nn.BatchNorm1d)
    nn.init.zeros_(norm.weight)
    return network


def _dilated_conv(channels: int, out: int, dilation: int) -> nn.Sequential:
    """Build a dilated convolution of width 3. As in the reference code, batch norm follows the ReLU."""
    convolution = nn.Conv1d(channels, out, 3, dilation=dilation, padding=dilation)
    return nn.Sequential(convolution, nn.ReLU(), nn.BatchNorm1d(out))
