"""The manifests that match the --config-file and --config of `features export`, latest run first."""

import argparse
import os
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from features.cli.shared import configs, stores
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.cli.shared.running.run_setup import extraction_suffix
from features.cli.short_forms.export_heading import has_result
from features.config.data_digest import has_read_data_of
from features.config.files.own_configs import own_config, own_project
from features.config.schema import Config
from features.errors import ConfigError, FeaturesError
from features.pipeline.planning.run_loader import open_dataset
from features.store.library import Library
from features.store.lookup.naming import RESULT_KEYS, config_name, work_folder_name
from features.store.manifest import Manifest
from features.store.runs import trials
from features.store.runs.data import dataset_options
from features.store.runs.names import data_overrides, name_of
from features.store.runs.times import latest_first
from features.utils.files.paths import expand_path


def open_requested(args: argparse.Namespace, datasets: Sequence[str] = ()) -> Library:
    """Open the library with the manifests of the stated config and dataset. `datasets` are those of named videos.

    Raises ConfigError if --config selects a dataset that has not run.
    """
    changes = configs.parse_overrides(args.config)
    library = open_project(args)
    if changes:
        stores.reject_unused_overrides(args, stores.select_names(args, library.store, args.project))

    stated = {key.partition(".")[0] for key in changes}
    roots = library._project_manifests if "limit" in stated else library.roots
    has_dataset = not stated.isdisjoint(("root", "dataset"))
    # Earlier manifests count too: runs with other overrides share a generated file, so they supersede each other's.
    if args.config_file is not DEFAULT_CONFIG or not stated.isdisjoint(RESULT_KEYS):
        name = config_name([args.config_file], changes)
        roots = _of_config(args, roots, library.earlier_roots, name)
        if has_dataset:
            roots = _of_stated_dataset(args, roots, [], datasets)
        roots = _without_trials(roots, name, data_overrides(changes))
        if not (has_dataset or datasets):
            roots = _of_config_file(args, roots, name)
        library.roots = latest_first(roots)  # so no other run decides the videos
    elif has_dataset:
        library.roots = latest_first(_of_stated_dataset(args, roots, library.earlier_roots, datasets))

    library._take_results_from(trials.latest_per_config(library.roots))
    return library


def open_project(args: argparse.Namespace) -> Library:
    """Open the library with the names of all configs."""
    return Library(stores.open_stores(args), args.project)


def dataset_of(config: Config) -> str:
    """Return the name of a config's dataset in the store."""
    return config.called(open_dataset(config).name)


def _of_config(args: argparse.Namespace, roots: list[Manifest], earlier: list[Manifest], name: str) -> list[Manifest]:
    """Select the manifests of the named config, and those that do not record theirs."""
    named = latest_first(manifest for manifest in (*roots, *earlier) if _is_from(manifest, name))
    legacy = [manifest for manifest in roots if manifest.config is None]
    # The library also resolves the paths of other projects, and explains an unknown config.
    selected = [*named, *legacy] if named else stores.open_library(args).roots
    if args.config_file is not DEFAULT_CONFIG and config_name([args.config_file], {}) == str(DEFAULT_CONFIG):
        return _without_short_forms(selected)
    return selected


def _without_trials(roots: list[Manifest], name: str, data: frozenset[str]) -> list[Manifest]:
    """Select the runs with the fewest overrides besides those in `name` and `data`."""
    roots = latest_first(roots)
    is_generated_file = any(manifest.config == name != name_of(manifest).config for manifest in roots)
    may_lack_overrides = bool(data) and not any(manifest.data_digest for manifest in roots)  # before 0.8.0
    if not (is_generated_file or may_lack_overrides):
        roots = trials.own_runs(trials.latest_versions(roots, data))
    return _without_further_overrides(roots, name)


def _has_name(manifest: Manifest, name: str) -> bool:
    return name in (manifest.config, name_of(manifest).config)


def _is_from(manifest: Manifest, name: str) -> bool:
    """Return whether a manifest is of the named config, with any further overrides."""
    return any(f"{each} ".startswith(f"{name} ") for each in (manifest.config, manifest.origin))


def _without_short_forms(roots: Sequence[Manifest]) -> list[Manifest]:
    """Drop the runs of `run VIDEOS --config clips=i3d`, which are named after the default file but have not read it."""
    kept = [manifest for manifest in roots if _has_read_file(manifest)]
    if roots and not kept:
        raise ConfigError(f"no such run has read {DEFAULT_CONFIG}; run it first, or omit --config-file")
    return kept


def _has_read_file(manifest: Manifest) -> bool:
    """Return whether a run read the config that it is named after. Earlier releases did not record that."""
    return manifest.origin_read == "yes" if manifest.origin_read else not _has_short_form_folder(manifest)


def _has_short_form_folder(manifest: Manifest) -> bool:
    """Return whether a run's work folder is named after the features on its command line."""
    kinds = sorted({*re.findall(r" features\.([^.=]+)", manifest.origin)})
    dataset = manifest.asked.get("dataset")
    name = dataset.get("as") if isinstance(dataset, Mapping) else None
    folder = f"{work_folder_name(str(name))}-{extraction_suffix(kinds)}"
    return bool(kinds) and manifest.config == f"work/{folder}/config.yaml"


def _without_further_overrides(roots: Sequence[Manifest], name: str) -> list[Manifest]:
    """For each dataset on which exactly this config has run, keep only the latest such run."""
    exact = {
        (manifest.project, *manifest.datasets): manifest for manifest in reversed(roots) if _has_name(manifest, name)
    }
    return [manifest for manifest in roots if exact.get((manifest.project, *manifest.datasets), manifest) is manifest]


def _of_config_file(args: argparse.Namespace, roots: list[Manifest], name: str) -> list[Manifest]:
    """Prefer the runs on the dataset that --config-file states, or else those without further overrides."""
    if args.config_file is not DEFAULT_CONFIG:
        with suppress(FeaturesError):  # the file may be gone, or leave its videos to the command line
            stated = _of_dataset(roots, configs.load_config_from_args(args))
            if any(has_result(root, args.what) for root in stated):
                return stated
    return _prefer(roots, lambda root: _has_name(root, name))


def _of_stated_dataset(
    args: argparse.Namespace, roots: list[Manifest], earlier: list[Manifest], named: Sequence[str]
) -> list[Manifest]:
    """Select the manifests of the dataset in --config, unless the `named` videos belong to another one."""
    changes, matching = configs.parse_overrides(args.config), list[Manifest]()
    folder = Path(expand_path(str(changes["root"]))) if changes.get("root") else None
    if args.config_file is DEFAULT_CONFIG and not any(key.startswith("dataset") for key in changes):
        # `run VIDEOS` has not read config.yaml, whose dataset may be any other.
        matching = [root for root in (*roots, *earlier) if root.place and _has_read(root, folder)]
    matching = matching or _of_dataset([*roots, *earlier], configs.load_config_from_args(args))
    matching = _prefer(matching, lambda root: any(root is current for current in roots))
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
    has_folder = not (manifest.origin and config.root) or _has_read(manifest, config.root)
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
