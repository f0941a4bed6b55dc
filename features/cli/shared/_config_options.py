"""The options with which the commands in an export's steps select that export's config."""

import argparse
from contextlib import suppress
from pathlib import Path

from features.config._own_configs import own_config
from features.config.schema import Config, load_config
from features.datasets._trainers.steps import ConfigOptions
from features.errors import FeaturesError
from features.store.library import Library
from features.utils.quoting import quote_shell


def config_options(args: argparse.Namespace, config: Config, library: Library) -> ConfigOptions:
    """Return the options for `config`, which may come from the command's own or from the file of the latest run."""
    files = [args.config_file, *filter(None, map(own_config, library.roots))]
    return ConfigOptions(audit=next(filter(None, (_audit_options(file, config) for file in files)), ""))


def _audit_options(file: Path, config: Config) -> str:
    """Return the options that give `features audit` the config's labels and frames; "" if it needs a `--config`."""
    with suppress(FeaturesError):
        stated = load_config(file)
        root = ""
        if config.root not in (None, stated.root):
            stated = load_config(file, root=config.root)
            root = f" --root {quote_shell(str(config.root))}"
        if _labels_and_frames(stated) == _labels_and_frames(config):
            return f"--config-file {quote_shell(str(file))}{root}"
    return ""


def _labels_and_frames(config: Config) -> tuple[object, ...]:
    return config.dataset, config.published, config.features.get("frames")
