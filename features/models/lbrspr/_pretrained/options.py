"""The recipe's parameters for a pretrained model."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.errors import ConfigError
from features.extract.pretrained.weights import find_weights
from features.models.lbrspr._pretrained.errors import read_training_errors
from features.recipe import Context, Weights

RAW, FLOW = "raw_training_scores", "of_training_scores"
TRAINING_OPTIONS = ("epochs", "learning_rate", "warmup", "self_paced", "shrink_rate", "lambda_raw", "lambda_of", "seed")


def with_pretrained_files(entry: Mapping[str, Any], context: Context) -> dict[str, Any]:
    """Look up the files of a config entry. They decide `blocks`, and by default `use_flow`.

    Raises ConfigError for an option that contradicts them, and WeightsError for a missing or invalid file.
    """
    if entry.get("weights") is None:
        for name in sorted({RAW, FLOW} & entry.keys()):
            raise ConfigError(f"model lbrspr: {name} needs 'weights'; set the model file, or remove {name!r}")
        return dict(entry)
    for name in sorted(entry.keys() & TRAINING_OPTIONS):
        raise ConfigError(f"model lbrspr: {name} has no effect with pretrained weights; remove {name!r} or 'weights'")
    model = find_weights(entry["weights"], context.weights)

    def find(kind: str) -> Weights:
        if not (name := entry.get(kind) or _beside(model, kind)):
            raise ConfigError(f"model lbrspr: {model.name} is not named like DATASET_model.npy; set {kind}: FILE")
        return find_weights(name, context.weights)

    use_flow, raw = entry.get("use_flow", FLOW in entry or Path(_beside(model, FLOW)).is_file()), find(RAW)
    files = {"weights": model, RAW: raw, FLOW: find(FLOW) if use_flow else None}
    return {**entry, **files, "use_flow": use_flow, **_blocks(raw, entry.get("blocks"))}


def _beside(model: Weights, kind: str) -> str:
    """Return the path at which the reference code saves a model's scores; "" if the model was renamed."""
    path = model.path or Path(model.name)
    before, found, after = path.name.rpartition("model")
    return str(path.with_name(before + kind + after)) if found else ""


def _blocks(scores: Weights, configured: Any) -> dict[str, Any]:
    """Return the parameter `blocks` of a file of scores, unless the file is missing."""
    if scores.path is None:
        return {}
    blocks = [last + 1 for last in max(read_training_errors(scores.path))]
    if configured not in (None, blocks, tuple(blocks)):
        raise ConfigError(f"model lbrspr: 'blocks' is {configured}, but {scores.name} has {blocks}; remove 'blocks'")
    return {"blocks": blocks}
