"""The manifests that match the --config-file and --config of `features export`, latest run first."""

import argparse
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from features.cli.shared import configs, stores
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.cli.short_forms.export_heading import has_result
from features.config.data_digest import has_read_data_of
from features.config.files.own_configs import own_config, own_project
from features.config.schema import Config
from features.errors import ConfigError, FeaturesError
from features.pipeline.planning.run_loader import open_dataset
from features.store.library import Library
from features.store.lookup.naming import has_exact_name
from features.store.manifest import Manifest
from features.store.runs import trials
from features.store.runs.data import dataset_options
from features.store.runs.identity import RESULT_KEYS
from features.store.runs.times import latest_first
from features.utils.files.paths import expand_path


def open_requested(args: argparse.Namespace, datasets: Sequence[str] = ()) -> Library:
    """Open the library with the manifests of the stated config and dataset. `datasets` are those of named videos.

    Raises ConfigError if --config selects a dataset that has not run.
    """
    changes = configs.parse_overrides(args.config)
    stated = {key.partition(".")[0] for key in changes}
    has_config = args.config_file is not DEFAULT_CONFIG or not stated.isdisjoint(RESULT_KEYS)
    has_dataset = not stated.isdisjoint(("root", "dataset"))
    library = stores.open_library(args)  # also rejects the overrides that select nothing
    if not has_config:
        library = open_project(args)
    selection = library.selection
    if not (has_config or has_dataset):
        selection.take_results_from(library.roots)
        return library

    runs = _of_config(library) if has_config else library.roots
    if args.config_file is not DEFAULT_CONFIG:  # `run VIDEOS --config clips=i3d` has not read it
        runs = _prefer(runs, lambda run: not run.videos)
    if has_dataset:
        runs = _of_stated_dataset(args, runs, datasets)
    runs = trials.own_runs(runs) if has_config else runs
    if has_config and not (has_dataset or datasets):
        runs = _of_config_file(args, library, runs)
    selection.narrow_to(runs)
    return library


def _of_config(library: Library) -> list[Manifest]:
    """Select the runs of the library's config on each dataset, without further overrides if there is such a run."""
    wanted = library.selection.config
    assert wanted
    runs = latest_first([*library.selection.matching, *(run for run in library.roots if run.config is None)])
    exact = {(run.project, *run.datasets) for run in runs if has_exact_name(run, wanted)}
    return [run for run in runs if has_exact_name(run, wanted) or (run.project, *run.datasets) not in exact]


def open_project(args: argparse.Namespace) -> Library:
    """Open the library with the names of all configs."""
    return Library(stores.open_stores(args), args.project)


def dataset_of(config: Config) -> str:
    """Return the name of a config's dataset in the store."""
    return config.called(open_dataset(config).name)


def _of_config_file(args: argparse.Namespace, library: Library, roots: list[Manifest]) -> list[Manifest]:
    """Prefer the runs on the dataset that --config-file states, or else those without further overrides."""
    if args.config_file is not DEFAULT_CONFIG:
        with suppress(FeaturesError):  # the file may be gone, or leave its videos to the command line
            stated = _of_dataset(roots, configs.load_config_from_args(args))
            if any(has_result(root, args.what) for root in stated):
                return stated
    return _prefer(roots, lambda root: any(root is each for each in library.roots))


def _of_stated_dataset(args: argparse.Namespace, roots: list[Manifest], named: Sequence[str]) -> list[Manifest]:
    """Select the manifests of the dataset in --config, unless the `named` videos belong to another one."""
    changes, matching = configs.parse_overrides(args.config), list[Manifest]()
    folder = Path(expand_path(str(changes["root"]))) if changes.get("root") else None
    if args.config_file is DEFAULT_CONFIG and not any(key.startswith("dataset") for key in changes):
        # `run VIDEOS` has not read config.yaml, whose dataset may be any other.
        matching = [root for root in roots if root.place and _has_read(root, folder)]
    matching = matching or _of_dataset(roots, configs.load_config_from_args(args))
    if not matching and not named:
        place = f"in {folder}" if folder else "of this dataset"
        raise ConfigError(f"no run has the videos {place}; pass the same options to `features run` first")
    return matching if {*named} <= {dataset for root in matching for dataset in root.datasets} else roots


def _of_dataset(roots: Sequence[Manifest], config: Config) -> list[Manifest]:
    """Select the manifests that have the name or the folder of a config's dataset, and preferably its data."""
    name = ""
    with suppress(ConfigError):  # such as the demo's dataset with the `manifest` of other videos
        name = dataset_of(config)
    found = [manifest for manifest in roots if name in manifest.datasets and not _is_elsewhere(manifest, config)]
    if config.dataset_name in ("folder", "plaza") and not config.given_name:  # `manifest` may be all that is stated
        found = found or [manifest for manifest in roots if _has_read(manifest, config.root)]
    return _prefer(found, lambda manifest: _may_have_read(manifest, config))


def _may_have_read(manifest: Manifest, config: Config) -> bool:
    """Return whether a run read a config's data. Before 0.8.0, only a generated config had a benchmark's folder."""
    if manifest.data_digest:
        return has_read_data_of(manifest, config)
    has_folder = not (manifest.generated and config.root) or _has_read(manifest, config.root)
    return has_folder and dataset_options(manifest.asked) == dataset_options(config.asked)


def _prefer(roots: list[Manifest], condition: Callable[[Manifest], bool]) -> list[Manifest]:
    return [*filter(condition, roots)] or roots


def _is_elsewhere(root: Manifest, config: Config) -> bool:
    """Return whether a run read another folder than the config's. One that is gone may have been moved there."""
    if config.root is None or not own_project(root):
        return False
    if config.dataset_name == "plaza":  # `root=DIR` does not mean the demo that ran without one
        return "root" not in root.asked
    return bool(root.place) and Path(root.place).exists() and not _has_read(root, config.root)


def _has_read(root: Manifest, wanted: Path | None) -> bool:
    """Return whether a run is known to have read the videos of a folder."""
    folder = root.place
    if not folder and (file := own_config(root)):
        with suppress(FeaturesError):
            folder = expand_path(str(configs.config_values(file).get("root") or ""))
    return bool(folder and wanted and os.path.realpath(folder) == os.path.realpath(wanted))
