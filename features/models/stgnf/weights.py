"""Loading and validation of pretrained STG-NF checkpoints."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from features.errors import WeightsError
from features.extract.pretrained.weights import extract_state_dict, load_checkpoint, weights_path
from features.models.stgnf.network import NormalisingFlow
from features.models.stgnf.recipe import StgnfRecipe
from features.utils.readers.safe_read import reading

PRIOR_PREFIX = "prior_h"
# Far longer than any window in use. The limit stops a malformed file from exhausting memory.
MAX_SEG_LEN = 1024


@dataclass(frozen=True)
class StgnfCheckpoint:
    """The contents of a pretrained checkpoint.

    parameters  the network's state dict, on the CPU
    settings    the values of `seg_len`, `K` and `R` that can be inferred from the file
    """

    parameters: dict[str, Tensor]
    settings: dict[str, float]


def load_weights(recipe: StgnfRecipe) -> StgnfCheckpoint:
    """Load the pretrained checkpoint named by a recipe.

    Raises WeightsError if the file is not an STG-NF checkpoint, or if its settings differ from the recipe.
    """
    assert recipe.weights is not None
    checkpoint = read_checkpoint(weights_path(recipe.weights))
    for name, value in checkpoint.settings.items():
        if value != getattr(recipe, name):
            expected = ", ".join(f"{key}: {setting:g}" for key, setting in checkpoint.settings.items())
            raise WeightsError(
                f"weights {recipe.weights.name!r} have {name} {value:g}, but the config has "
                f"{getattr(recipe, name):g}; set {expected} in the model's entry"
            )
    return checkpoint


def read_checkpoint(path: Path) -> StgnfCheckpoint:
    """Read a checkpoint: the reference `.tar` file, its state dict saved by torch, or an `.npz` file.

    No code from the file is executed. Raises WeightsError for any other file.
    """
    state = _read_npz(path) if path.suffix == ".npz" else _read_torch(path)
    settings = _infer_settings(state)
    parameters = {name: value for name, value in state.items() if not name.startswith(PRIOR_PREFIX)}
    return StgnfCheckpoint(_validate_parameters(path, parameters, settings), settings)


def _read_torch(path: Path) -> dict[str, Tensor]:
    return extract_state_dict(load_checkpoint(path), path)


def _read_npz(path: Path) -> dict[str, Tensor]:
    with reading(path, "npz file of numeric arrays", WeightsError), np.load(path, allow_pickle=False) as file:
        return {name: torch.from_numpy(np.asarray(file[name])) for name in file.files}


def _infer_settings(state: Mapping[str, Tensor]) -> dict[str, float]:
    """Infer the window length and the number of flow steps from the parameters, and R if the file has it."""
    steps = {name.split(".")[2] for name in state if name.startswith("flow.layers.")}
    settings: dict[str, float] = {"K": len(steps)}

    kernel = state.get("flow.layers.0.block.0.tcn.2.weight")
    if kernel is not None and kernel.ndim == 4:
        taps = kernel.shape[2]
        settings["seg_len"] = 2 * (taps - 1)

    prior = state.get(f"{PRIOR_PREFIX}_normal")
    if prior is not None and prior.ndim == 3 and prior.numel():
        settings["R"] = float(prior[0, 0, 0])
    return settings


def _validate_parameters(
    path: Path, parameters: Mapping[str, Tensor], settings: Mapping[str, float]
) -> dict[str, Tensor]:
    """Validate the parameters and cast them to the network's dtypes.

    Raises WeightsError if names or shapes do not match the network, or if a value is not finite.
    """
    if not 4 <= settings.get("seg_len", 0) <= MAX_SEG_LEN:
        raise WeightsError(
            f"{path} contains no STG-NF parameters; expected names that start with flow.layers.0.actnorm"
        )

    expected = NormalisingFlow(int(settings["seg_len"]), int(settings["K"])).state_dict()
    mismatched = sorted(expected.keys() ^ parameters.keys())
    if mismatched:
        raise WeightsError(
            f"{path} belongs to another network: {mismatched[0]} and {len(mismatched) - 1} more names do not match"
        )

    for name, value in expected.items():
        if parameters[name].shape != value.shape:
            raise WeightsError(
                f"{path}: {name} has shape {tuple(parameters[name].shape)}, expected {tuple(value.shape)}"
            )
        if not torch.isfinite(parameters[name]).all():
            raise WeightsError(f"{path}: {name} has non-finite values")
    return {name: parameters[name].to(value.dtype) for name, value in expected.items()}
