"""The options with which the commands in an export's steps select that export's config."""

import argparse
from contextlib import suppress
from pathlib import Path

from features.cli._short_forms.dotted_keys import full_key
from features.cli._short_forms.export_heading import has_result
from features.cli._short_forms.requested_runs import dataset_of
from features.cli.shared._advice import lookup_options
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.config._own_configs import own_config, own_project
from features.config.schema import Config, load_config
from features.datasets._trainers.steps import ConfigOptions
from features.errors import FeaturesError
from features.store._runs.names import name_of, selecting_options
from features.store.library import Library
from features.store.manifest import Manifest
from features.utils.quoting import quote_shell


def config_options(args: argparse.Namespace, config: Config, library: Library) -> ConfigOptions:
    """Return the options for `config`, which may come from the command's own or from the file of the latest run."""
    runs = () if args.config else library.roots  # the next trial overwrites a trial's generated config
    files = [args.config_file, *filter(None, map(own_config, runs))]
    audit = next(filter(None, (_audit_options(file, config) for file in files)), "")
    return ConfigOptions(audit, export=" ".join(_export_options(args, config, library)))


def _export_options(args: argparse.Namespace, config: Config, library: Library) -> list[str]:
    """Name the run with the cubes, unless the user has named its config. For other kinds, a later run would count."""
    if args.config_file is DEFAULT_CONFIG:
        for run in filter(_is_own_run_with_cubes, library.roots):
            if (dataset := dataset_of(config)) in run.datasets:
                return [quote_shell(dataset), *_run_options(args, run)]
    return [*map(quote_shell, args.videos), *lookup_options(args)]


def _run_options(args: argparse.Namespace, run: Manifest) -> list[str]:
    """Return the options that select a run, with those of this command that are no part of its name."""
    name = str(name_of(run))
    others = [word for word in args.config if f" {full_key(word.partition('=')[0])}=" not in name]
    return [*lookup_options(argparse.Namespace(**{**vars(args), "config": others})), selecting_options(run)]


def _is_own_run_with_cubes(run: Manifest) -> bool:
    return has_result(run, "cubes") and bool(own_config(run)) and own_project(run) == Path.cwd()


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
