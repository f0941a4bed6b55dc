"""Loading of ResNet-50 I3D checkpoints, including the authors' Caffe2 files."""

import re
from collections.abc import Mapping

import numpy as np
import torch
from torch import Tensor

from features.datasets.formats.unpickle import read_plain_pickle
from features.errors import WeightsError
from features.extract.pretrained.weights import load_state_dict, weights_path
from features.recipe import Weights
from features.utils.readers.safe_read import reading

# Training state that checkpoints store alongside the parameters.
_TRAINING_STATE = re.compile(r".*momentum.*|lr|model_iter|.*_LR|optimizer_iteration.*")
# `riv` is Caffe2's name for the running variance.
_PARTS = {"s": "weight", "b": "bias", "rm": "running_mean", "riv": "running_var", "w": "weight"}
_BRANCHES = {"2a": "1", "2b": "2", "2c": "3"}
_BLOCK = re.compile(r"res(\d)_(\d+)_branch(1|2[abc])(_bn)?_([a-z]+)")
_NON_LOCAL = re.compile(r"nonlocal_conv(\d)_(\d+)_(theta|phi|g|out|bn)_([a-z]+)")
_HEAD = re.compile(r"(conv1|res_conv1_bn|pred)_([a-z]+)")
_HEADS = {"conv1": "conv1", "res_conv1_bn": "bn1", "pred": "fc"}


def read_parameters(weights: Weights) -> dict[str, Tensor]:
    """Load a state dict from a torch file or from the authors' Caffe2 checkpoint (a `.pkl` of arrays).

    Parameters are renamed as in Tushar-N/pytorch-resnet3d @8d3e1da (utils/convert_weights.py). Raises WeightsError if
    the file is not a mapping of names to arrays.
    """
    if not weights.name.endswith(".pkl"):
        return load_state_dict(weights)
    path = weights_path(weights)
    with reading(path, "pickle of arrays", WeightsError):
        content = read_plain_pickle(path)
    blobs = content.get("blobs", content) if isinstance(content, dict) else None
    if not isinstance(blobs, dict):
        raise WeightsError(f"{weights.name} is not a mapping of arrays; use i3d_baseline_32x2_IN_pretrain_400k.pkl")
    named = to_torch_names(blobs)
    if not all(isinstance(entry, np.ndarray) and entry.dtype == np.float32 for entry in named.values()):
        raise WeightsError(f"{weights.name} has parameters that are not float32 arrays; download it again")
    return {name: torch.from_numpy(entry) for name, entry in named.items()}


def to_torch_names[ValueT](blobs: Mapping[str, ValueT]) -> dict[str, ValueT]:
    """Rename Caffe2 blobs to torch parameters. Unknown names are kept, so that strict loading rejects them."""
    return {_torch_name(name): entry for name, entry in blobs.items() if not _TRAINING_STATE.fullmatch(name)}


def _torch_name(name: str) -> str:
    """Translate a Caffe2 parameter name to its name in the PyTorch network."""
    if match := _BLOCK.fullmatch(name):
        layer, block, branch, norm, part = match.groups()
        prefix = f"layer{int(layer) - 1}.{block}"
        if branch == "1":
            return f"{prefix}.downsample.{1 if norm else 0}.{_PARTS.get(part, part)}"
        return f"{prefix}.{'bn' if norm else 'conv'}{_BRANCHES[branch]}.{_PARTS.get(part, part)}"
    if match := _NON_LOCAL.fullmatch(name):
        layer, block, module, part = match.groups()
        return f"layer{int(layer) - 1}.{block}.nl.{module}.{_PARTS.get(part, part)}"
    if match := _HEAD.fullmatch(name):
        return f"{_HEADS[match[1]]}.{_PARTS.get(match[2], match[2])}"
    return name
