"""Trials of another model in the work folder of the default detector.

The detector's generated config is the only record of its options, marks and regions, so such a trial gets its own.
"""

import re
from collections.abc import Collection, Mapping, Set
from pathlib import Path
from typing import Any

from features.config._only import list_models, model_labels
from features.config._origin import TRIAL_STEM, generated_file, read_origin, replaceable_file, was_origin_read
from features.config.defaults import DEFAULT_MODEL, read_marks, read_regions
from features.config.schema import read_config_keys
from features.store.naming import _OVERRIDE_START

_DETECTORS = ([DEFAULT_MODEL], ["attributes"])  # the choices of `default_model`


def file_for_run(work: Path, overrides: Collection[str], values: Mapping[str, Any]) -> Path:
    """Return the config file to generate for a run with these overridden keys, and these resulting values."""
    file = generated_file(work, overrides)
    sets_models = "models" in overrides or "learned" in overrides
    if "limit" in overrides or not sets_models or not file.exists():
        return file

    previous = read_config_keys(file)
    is_same_model = model_names(values) in (model_names(previous), [DEFAULT_MODEL]) and not values.get("learned")
    if not is_same_model and _holds_detector(file, previous):
        return replaceable_file(work, TRIAL_STEM)
    return file


def holds_model_trial(file: Path, values: Mapping[str, Any]) -> bool:
    """Return whether a generated config is that of a trial, which ran before there was a default detector."""
    return " models=" in read_origin(file) and model_names(values) not in _DETECTORS


def detector_labels(work: Path) -> set[str]:
    """Return the labels of the models that a run without `models=` may get in a work folder."""
    file = generated_file(work)
    values = read_config_keys(file) if file.exists() else {}
    kept = [] if holds_model_trial(file, values) else model_labels(values.get("models"))
    return set(kept).union(*_DETECTORS)


def overrides_of_tried_models(work: Path, labels: Set[str]) -> list[str]:
    """Return the KEY=VALUE words that chose the models of a work folder's last trial, if it has all of these labels."""
    for file in (replaceable_file(work, TRIAL_STEM), generated_file(work)):
        words = [word for word in re.split(_OVERRIDE_START, read_origin(file))[1:] if word.startswith("models")]
        is_trial = any(word.startswith("models=") for word in words)
        if is_trial and labels <= set(model_labels(read_config_keys(file).get("models"))):
            return words
    return []


def model_names(values: Mapping[str, Any]) -> list[Any]:
    return [model.get("name") if isinstance(model, Mapping) else model for model in list_models(values.get("models"))]


def _holds_detector(file: Path, values: Mapping[str, Any]) -> bool:
    """Return whether later runs take the model, the marks or the regions from a generated config."""
    if read_marks(values) or read_regions(values):
        return True
    origin = read_origin(file)
    is_from_file = bool(origin) and was_origin_read(file) != "no"
    is_short_form = re.search(r" features\.(?!frames)", origin)
    return model_names(values) in _DETECTORS and not (is_from_file or is_short_form)
