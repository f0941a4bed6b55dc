"""The options with which the commands in an export's steps select that export's config."""

import argparse
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from features.cli.shared.advice import lookup_options
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.cli.short_forms.dotted_keys import full_key
from features.cli.short_forms.export_heading import has_result
from features.cli.short_forms.requested_runs import dataset_of
from features.config.files.own_configs import own_config, own_project
from features.config.files.writer import is_generated_config
from features.config.schema import Config, load_config, read_config
from features.errors import FeaturesError
from features.exchange.export.frames import sampling_in
from features.exchange.trainers.steps import ConfigOptions
from features.pipeline.planning.run_loader import open_dataset
from features.store.library import Library
from features.store.manifest import Manifest
from features.store.runs.names import selecting_options
from features.utils.text.quoting import quote_shell


def config_options(args: argparse.Namespace, config: Config, library: Library) -> ConfigOptions:
    """Return the options for `config`, which may come from the command's own or from the file of the latest run."""
    audit = _audit_options(config, [args.config_file, *filter(None, map(own_config, library.roots))])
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
    name = str(run.identity)
    others = [word for word in args.config if f" {full_key(word.partition('=')[0])}=" not in name]
    return [*lookup_options(argparse.Namespace(**{**vars(args), "config": others})), selecting_options(run)]


def _is_own_run_with_cubes(run: Manifest) -> bool:
    return has_result(run, "cubes") and bool(own_config(run)) and own_project(run) == Path.cwd()


def _audit_options(config: Config, files: Sequence[Path]) -> str:
    """Return options that give `features audit` the config's labels and frames; "" if it would need a `--config`."""
    root = f" --root {quote_shell(str(config.root))}" if config.root else ""
    for file in files:
        with suppress(FeaturesError, OSError):
            # The next command may overwrite a generated config, long before a training ends.
            if not is_generated_config(file) and _has_same_test_frames(load_config(file, root=config.root), config):
                is_stated = load_config(file).root == config.root
                return f"--config-file {quote_shell(str(file))}{'' if is_stated else root}"

    with suppress(FeaturesError):
        if _has_same_test_frames(read_config({"dataset": config.dataset_name, "root": config.root}), config):
            return f"--dataset {quote_shell(config.dataset_name)}{root}"
    return ""


def _has_same_test_frames(audited: Config, exported: Config) -> bool:
    """The audit takes all test videos, whatever the `limit`."""
    if exported.limit or _labels_of(audited) != _labels_of(exported):
        return False
    dataset = open_dataset(exported)
    return sampling_in(audited, dataset) == sampling_in(exported, dataset)


def _labels_of(config: Config) -> tuple[object, ...]:
    """Return what decides a config's test videos and their labels, apart from `root`."""
    return config.dataset_name, config.dataset_options, config.published
