"""Helpers shared by the neural models: autocast, initialisation, and storing weights in a model artifact."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Literal

import numpy as np
import torch
from torch import Tensor, nn

from features.extract.runtime.precision import warn_of_emulated_bfloat16
from features.models.bags import Bags
from features.models.base import ClipModelRecipe, ProgressCallback
from features.models.training import (
    CheckpointPaths,
    FixedShapeLosses,
    StepLossFn,
    TrainingSchedule,
    read_state,
    train_steps,
)
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter

Precision = Literal["auto", "float32", "tf32", "bfloat16"]


def autocast(precision: Precision, device: torch.device) -> torch.autocast:
    """Return an autocast context for `precision`. The caller converts the results back to float32."""
    if precision == "bfloat16":
        warn_of_emulated_bfloat16(device.type)
    return torch.autocast(device.type, torch.bfloat16, enabled=precision == "bfloat16")


_CHUNK_VALUES = 1_048_576


def train_on_bags(
    bags: Bags,
    recipe: ClipModelRecipe,
    steps: int,
    network: nn.Module,
    losses_of: StepLossFn | FixedShapeLosses,
    resume: Path,
    out: ArtifactWriter,
    progress: ProgressCallback,
    terms: Sequence[str] = (),
) -> None:
    """Train a network on bags of clips, and write its parameters and training statistics to `out`.

    The parameters of intermediate snapshots are named `snapshot-1.<name>` and so on. `terms` name the losses after
    the total, for the curves in the report. See `train_steps`.
    """
    state = CheckpointPaths(resume, bags.identity(recipe))
    schedule = TrainingSchedule(
        steps=steps,
        learning_rate=recipe.learning_rate,
        weight_decay=recipe.weight_decay,
        seed=recipe.seed,
        snapshots=recipe.snapshots,
        precision=recipe.precision,
    )
    trained = train_steps(network, losses_of, schedule, state, progress)

    write_parameters(out, trained.parameters)
    for path in trained.snapshots:
        snapshot = read_state(path, state.identity)
        assert snapshot is not None, path
        parameters, _ = snapshot
        write_parameters(out, parameters, prefix=f"{path.stem}.")

    out.note(**bags.facts(), steps=steps, seed=recipe.seed, losses=trained.losses)
    out.note(history=trained.history(steps, terms))


def write_parameters(out: ArtifactWriter, parameters: Mapping[str, Tensor], prefix: str = "") -> None:
    """Write each parameter as one array."""
    for name, tensor in parameters.items():
        values = np.atleast_1d(tensor.contiguous().numpy())
        rows = max(1, _CHUNK_VALUES * len(values) // values.size)
        out.add(ArraySpec(prefix + name, values.dtype.name, values.shape[1:], min(len(values), rows)))
        out.append(prefix + name, values)


def init_xavier[NetworkT: nn.Module](network: NetworkT) -> NetworkT:
    """Initialise linear and 1-D convolution layers with Xavier uniform weights and zero biases, in place."""
    for layer in network.modules():
        if isinstance(layer, nn.Linear | nn.Conv1d):
            nn.init.xavier_uniform_(layer.weight)
            if layer.bias is not None:
                nn.init.zeros_(layer.bias)
    return network


def load_networks[NetworkT: nn.Module](
    model: Artifact, build: Callable[[], NetworkT], snapshots: int, device: str
) -> list[NetworkT]:
    """Load one network per snapshot, in eval mode. The final model is last."""
    networks = []
    for prefix in [*(f"snapshot-{number}." for number in range(1, snapshots)), ""]:
        network = build()
        network.load_state_dict(read_parameters(model, network, prefix))
        networks.append(network.to(torch.device(device)).eval())
    return networks


def read_parameters(model: Artifact, network: nn.Module, prefix: str = "") -> dict[str, Tensor]:
    """Read the parameters written by `write_parameters`, reshaped to match `network`."""
    return {
        name: torch.from_numpy(np.array(model[prefix + name][:])).reshape(value.shape)
        for name, value in network.state_dict().items()
    }
