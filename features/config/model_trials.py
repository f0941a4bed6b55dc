"""Trials of another model or config file in the work folder of the default detector.

The detector's generated config is the only record of its options, marks and regions, so such a trial gets its own.
"""

import os
import re
from collections.abc import Collection, Mapping, Set
from pathlib import Path
from typing import Any

from features.config.defaults import DEFAULT_MODEL, read_marks, read_regions
from features.config.expansion.only import list_models, model_labels
from features.config.files.origin import TRIAL_STEM, generated_file, read_origin, replaceable_file, was_origin_read
from features.config.schema import read_config_keys
from features.store.runs.identity import OVERRIDE_START, parse_name

_DETECTORS = ([DEFAULT_MODEL], ["attributes"])  # the choices of `default_model`
_REPEATED_KEY = re.compile(r"models|features(?!\.frames)")  # overrides of `frames` hold for one run


def file_for_run(work: Path, overrides: Collection[str], values: Mapping[str, Any], source: Path | None = None) -> Path:
    """Return the config file to generate for a run with these overridden keys, and these resulting values.

    `source` is the config that the run starts from. The default is the generated one, as for `features run VIDEOS`.
    """
    file = generated_file(work, overrides)
    if "limit" in overrides or not file.exists():
        return file

    sets_models = "models" in overrides or "learned" in overrides
    is_of_videos = _is_of_videos(file)
    if not (sets_models or is_of_videos):  # a user's file is its own record, so an edit of it loses nothing
        return file

    previous = read_config_keys(file)
    reads_other_file = is_of_videos and not _is_same_file(source or file, file)
    has_settings = previous.get("models") not in _DETECTORS
    replaces_model = (sets_models or has_settings) and not _has_same_model(values, previous)
    is_trial = (reads_other_file or replaces_model) and _holds_detector(file, previous)
    return replaceable_file(work, TRIAL_STEM) if is_trial else file


def _is_of_videos(file: Path) -> bool:
    """Return whether `features run VIDEOS` generated a config. It may have run with overrides since."""
    origin = read_origin(file)
    was_read = was_origin_read(file)
    return not origin or was_read == "no" or (was_read == "yes" and _is_same_file(Path(parse_name(origin).file), file))


def _is_same_file(path: Path, file: Path) -> bool:
    return os.path.realpath(path) == os.path.realpath(file)


def _has_same_model(values: Mapping[str, Any], previous: Mapping[str, Any]) -> bool:
    return model_names(values) in (model_names(previous), [DEFAULT_MODEL]) and not values.get("learned")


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
    """Return the KEY=VALUE words for the models and features of a work folder's last trial, if it has these labels."""
    for file in (replaceable_file(work, TRIAL_STEM), generated_file(work)):
        words = [word for word in re.split(OVERRIDE_START, read_origin(file))[1:] if _REPEATED_KEY.match(word)]
        is_trial = any(word.startswith("models=") for word in words)
        if is_trial and labels <= set(model_labels(read_config_keys(file).get("models"))):
            has_features = any(word.startswith("features=") for word in words)
            return [word for word in words if has_features or word.startswith("models")]  # or it would be a short form
    return []


def model_names(values: Mapping[str, Any]) -> list[Any]:
    """List what each entry of `models` names, whether it is a word or a mapping. Nothing is validated yet."""
    return [model.get("name") if isinstance(model, Mapping) else model for model in list_models(values.get("models"))]


def _holds_detector(file: Path, values: Mapping[str, Any]) -> bool:
    """Return whether later runs take the model, the marks or the regions from a generated config."""
    if read_marks(values) or read_regions(values):
        return True
    origin = read_origin(file)
    has_single_features = re.search(r" features\.(?!frames)", origin) and " features=" not in origin
    is_short_form = has_single_features and was_origin_read(file) == "no"
    return model_names(values) in _DETECTORS and _is_of_videos(file) and not is_short_form
