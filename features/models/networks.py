"""Networks in a model artifact: one array for each parameter, also for the parameters of snapshots."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Literal

import numpy as np
import torch
from torch import Tensor, nn

from features.models.bags import Bags
from features.models.base import ClipModelRecipe, Say
from features.models.training import AnyNetwork, LossesOf, Schedule, State, read_state, train_steps
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

Precision = Literal["float32", "bfloat16"]


def products(precision: Precision, device: torch.device) -> torch.autocast:
    """A context in which layers compute products in this precision. The caller converts the results to float32."""
    return torch.autocast(device.type, torch.bfloat16, enabled=precision == "bfloat16")


_CHUNK_NUMBERS = 1_048_576


def train_on(
    bags: Bags,
    recipe: ClipModelRecipe,
    steps: int,
    network: nn.Module,
    losses_of: LossesOf,
    resume: Path,
    out: ArtifactWriter,
    progress: Say,
) -> None:
    """Train a network on bags of clips. Write its parameters by their names, and facts about the training.

    The parameters of each snapshot except the last are called `snapshot-1.<name>`, ... See `train_steps`.
    """
    state = State(resume, bags.identity(recipe))
    schedule = Schedule(steps, recipe.learning_rate, recipe.weight_decay, recipe.seed, recipe.snapshots)
    trained = train_steps(network, losses_of, schedule, state, progress)
    write_parameters(out, trained.parameters)
    for path in trained.snapshots:
        kept = read_state(path, state.identity)
        assert kept is not None, path
        write_parameters(out, kept[0], f"{path.stem}.")
    out.note(**bags.facts(), steps=steps, seed=recipe.seed, losses=trained.losses)


def write_parameters(out: ArtifactWriter, parameters: Mapping[str, Tensor], prefix: str = "") -> None:
    """Write one array for each parameter."""
    for name, tensor in parameters.items():
        values = np.atleast_1d(tensor.contiguous().numpy())
        rows = max(1, _CHUNK_NUMBERS * len(values) // values.size)
        out.add(ArraySpec(prefix + name, values.dtype.name, values.shape[1:], min(len(values), rows)))
        out.append(prefix + name, values)


def xavier(network: AnyNetwork) -> AnyNetwork:
    """The network with Xavier's uniform weights in its linear layers and convolutions, and biases zero."""
    for layer in network.modules():
        if isinstance(layer, nn.Linear | nn.Conv1d):
            nn.init.xavier_uniform_(layer.weight)
            if layer.bias is not None:
                nn.init.zeros_(layer.bias)
    return network


def read_networks(model: Artifact, build: Callable[[], AnyNetwork], snapshots: int, device: str) -> list[AnyNetwork]:
    """The networks of all snapshots, in eval mode. The trained network is the last, or the only one."""
    networks = []
    for prefix in [*(f"snapshot-{number}." for number in range(1, snapshots)), ""]:
        network = build()
        network.load_state_dict(read_parameters(model, network, prefix))
        networks.append(network.to(torch.device(device)).eval())
    return networks


def read_parameters(model: Artifact, network: nn.Module, prefix: str = "") -> dict[str, Tensor]:
    """The parameters that `write_parameters` wrote, in the shapes of this network's."""
    return {
        name: torch.from_numpy(np.array(model[prefix + name][:])).reshape(value.shape)
        for name, value in network.state_dict().items()
    }
