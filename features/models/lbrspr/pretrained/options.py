"""The recipe's parameters for a pretrained model."""

from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any

from features.errors import ConfigError
from features.extract.pretrained.weights import find_weights
from features.models.lbrspr.pretrained.errors import read_training_errors
from features.recipe import Context, Weights

RAW = "raw_training_scores"
FLOW = "of_training_scores"
TRAINING_OPTIONS = ("epochs", "learning_rate", "warmup", "self_paced", "shrink_rate", "lambda_raw", "lambda_of", "seed")


def with_pretrained_files(
    entry: Mapping[str, Any], context: Context, defaults: Mapping[str, Any] = MappingProxyType({})
) -> dict[str, Any]:
    """Look up the files of a config entry. They decide `blocks`, and by default `use_flow`.

    Training options must have their `defaults`.

    Raises ConfigError for an option that contradicts them, and WeightsError for a missing or invalid file.
    """
    if entry.get("weights") is None:
        if score_options := [name for name in (RAW, FLOW) if entry.get(name) is not None]:
            name = min(score_options)
            raise ConfigError(f"model lbrspr: {name} needs 'weights'; set the model file, or remove {name!r}")
        return dict(entry)

    if training_options := [name for name in entry.keys() & TRAINING_OPTIONS if entry[name] != defaults.get(name)]:
        name = min(training_options)
        raise ConfigError(f"model lbrspr: {name} has no effect with pretrained weights; remove {name!r} or 'weights'")

    model = find_weights(entry["weights"], context.weights)
    has_flow_scores = entry.get(FLOW) is not None or Path(_beside(model, FLOW)).is_file()
    use_flow = entry.get("use_flow", has_flow_scores)

    raw = _find_scores(RAW, entry, model, context)
    flow = _find_scores(FLOW, entry, model, context) if use_flow else None
    blocks = _blocks(raw, entry.get("blocks"))
    return {**entry, "weights": model, RAW: raw, FLOW: flow, "use_flow": use_flow, **blocks}


def _find_scores(kind: str, entry: Mapping[str, Any], model: Weights, context: Context) -> Weights:
    """Look up the file of training scores that the entry names, or else the one beside the model."""
    name = entry.get(kind) or _beside(model, kind)
    if not name:
        raise ConfigError(f"model lbrspr: {model.name} is not named like DATASET_model.npy; set {kind}: FILE")
    return find_weights(name, context.weights)


def _beside(model: Weights, kind: str) -> str:
    """Return the path at which the reference code saves a model's scores; "" if the model was renamed."""
    path = model.path or Path(model.name)
    before, found, after = path.name.rpartition("model")
    return str(path.with_name(before + kind + after)) if found else ""


def _blocks(scores: Weights, configured: Any) -> dict[str, Any]:
    """Return the parameter `blocks` of a file of scores, unless the file is missing."""
    if scores.path is None:
        return {}

    last_row, last_column = max(read_training_errors(scores.path))
    blocks = [last_row + 1, last_column + 1]
    if configured not in (None, blocks, tuple(blocks)):
        raise ConfigError(f"model lbrspr: 'blocks' is {configured}, but {scores.name} has {blocks}; remove 'blocks'")
    return {"blocks": blocks}
