"""The AR-Net networks, with the parameter names of wanboyang/Anomaly_AR_Net_ICME_2020 @82e18e1, model.py."""

from abc import abstractmethod

import torch
from torch import Tensor, nn
from torch.nn import functional

from features.models.arnet.recipe import ArNetRecipe
from features.models.cuda_graphs import upload
from features.models.networks import autocast, init_xavier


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
        """Map clip features (videos, clips, channels) to anomaly scores in [0, 1], (videos, clips)."""
        with autocast(self.precision, clips.device):
            represented = self.represent(clips)
        return self._classify(represented)

    def _classify(self, represented: Tensor) -> Tensor:
        logits = self.classifier(self.dropout(represented.float()))
        return torch.sigmoid(logits).squeeze(2)


class SingleClipNetwork(ArNetwork):
    """The network of the paper (`model_single`), which scores each clip independently."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.fc = nn.Linear(channels, channels)

    def represent(self, clips: Tensor) -> Tensor:
        """Apply one linear layer with ReLU."""
        return functional.relu(self.fc(clips))

    def forward_padded(self, clips: Tensor, lengths: Tensor) -> Tensor:
        """Like `forward`, but apply the linear layer to one row of zeros instead of all the padding after `lengths`."""
        is_real = torch.arange(clips.shape[1]) < lengths[:, None]  # on the host, which must know the count
        real = upload(is_real.nonzero(), clips.device).unbind(1)
        with autocast(self.precision, clips.device):
            rows = self.represent(clips[real])
            padding = self.represent(clips.new_zeros(1, 1, clips.shape[2]))

        represented = padding.expand(clips.shape).index_put(real, rows)
        return self._classify(represented)


class MeanConvNetwork(ArNetwork):
    """Temporal convolutions over 1, 3 and 5 clips, averaged (`model_mean`)."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.conv1 = nn.Conv1d(channels, channels, 1)
        self.conv2 = nn.Conv1d(channels, channels, 3, padding=1)
        self.conv3 = nn.Conv1d(channels, channels, 5, padding=2)

    def represent(self, clips: Tensor) -> Tensor:
        """Apply the three convolutions and combine their outputs."""
        channels_first = clips.transpose(1, 2)
        one = functional.relu(self.conv1(channels_first))
        three = functional.relu(self.conv2(channels_first))
        five = functional.relu(self.conv3(channels_first))
        return self.combine(one, three, five).transpose(1, 2)

    def combine(self, one: Tensor, three: Tensor, five: Tensor) -> Tensor:
        """Average the three outputs, each (videos, channels, clips)."""
        return (one + three + five) / 3


class SequenceConvNetwork(MeanConvNetwork):
    """Temporal convolutions over 1, 3 and 5 clips, merged in sequence from the widest (`model_sequence`)."""

    def __init__(self, channels: int, recipe: ArNetRecipe) -> None:
        super().__init__(channels, recipe)
        self.conv_b1 = nn.Conv1d(channels, channels, 1)
        self.conv_b2 = nn.Conv1d(channels, channels, 1)

    def combine(self, one: Tensor, three: Tensor, five: Tensor) -> Tensor:
        """Merge `five` and `three` with one layer, then merge the result and `one` with another."""
        wide = functional.relu(self.conv_b2(five + three))
        return functional.relu(self.conv_b1(one + wide))


NETWORKS: dict[str, type[ArNetwork]] = {
    "single": SingleClipNetwork,
    "mean": MeanConvNetwork,
    "sequence": SequenceConvNetwork,
}


def build_network(recipe: ArNetRecipe, channels: int) -> ArNetwork:
    """Build the recipe's network for features with `channels` dimensions."""
    return NETWORKS[recipe.network](channels, recipe)


def init_random(recipe: ArNetRecipe, channels: int) -> ArNetwork:
    """Build the network with Xavier initialisation."""
    return init_xavier(build_network(recipe, channels))
