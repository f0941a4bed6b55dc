"""Config validation that reports all errors at once, so that the user need not restart for each."""

import sys
from collections.abc import Mapping
from typing import Any

from features.config.expansion.only import conflict_notes
from features.config.resolve import resolve
from features.config.schema import Config, collect_errors, read_valid_keys
from features.errors import ConfigErrors, PackageMissing
from features.evaluate.protocols import find_protocols
from features.extract.pretrained.weights import allow_missing_weights
from features.video.reading import require_reader


def check_requested_config(values: Mapping[str, Any], typed: bool = True) -> Config:
    """Validate a config like `check_config`, and warn where `only` overrules it. A command calls this once."""
    config = check_config(values, typed)
    for note in conflict_notes(values):
        print(f"warning: {note}", file=sys.stderr)
    return config


def check_config(values: Mapping[str, Any], typed: bool = True) -> Config:
    """Validate a config like `read_config`. If a key is invalid, also report invalid recipes and protocols."""
    config, errors = read_valid_keys(values, typed)
    for protocol in config.protocols:
        with collect_errors(errors):
            find_protocols([protocol])
    try:
        require_reader(config.reader)
    except PackageMissing as error:
        errors.append(error)
    if not errors:
        return config  # if only recipes are wrong, `resolve` lists those together when the run is opened
    if config.features and not config.learned:
        with allow_missing_weights(), collect_errors(errors):
            resolve(config, config.dataset_name)
    raise ConfigErrors.of(errors)
