"""The run that `features export` refers to if it is given only a dataset, or nothing."""

import argparse
import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from features.cli.shared import configs, stores
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.cli.short_forms.export_heading import has_result
from features.cli.short_forms.next_commands import skipped_folder_commands
from features.cli.short_forms.requested_runs import dataset_of, open_project, open_requested
from features.cli.short_forms.run_choice import Request, choose_run
from features.config.data_digest import has_read_data_of
from features.config.files.origin import read_origin
from features.config.files.own_configs import own_config, own_project, planned_config
from features.config.files.writer import is_generated_config
from features.config.schema import Config
from features.errors import FRAMES_NOT_STORED, ConfigError, FeaturesError, StoreError
from features.exchange.export.tables import TABLE_SUFFIXES
from features.exchange.view.lookup import find_by_content, find_by_name
from features.store.layout import is_store_folder
from features.store.library import Library
from features.store.lookup.naming import FOLDER_DATASET, ambiguity_error
from features.store.manifest import Manifest
from features.store.runs.data import dataset_kind, dataset_options
from features.store.runs.identity import parse_name
from features.store.runs.names import data_overrides

DEMO_DATASET = "plaza"


class SelectedVideo(NamedTuple):
    """A video to export. `is_named` if the user has asked for this very video, not for its folder or dataset."""

    dataset: str
    id: str
    is_named: bool


class Selection(NamedTuple):
    """What to export. `config` loads the videos' config, and `notes` name the scores that are outdated."""

    library: Library
    videos: list[SelectedVideo]
    config: Callable[[], Config]
    notes: list[str]


def select_videos(args: argparse.Namespace) -> Selection:
    """Select the videos to export, and narrow the library to the runs that supply them."""
    if args.videos:
        library, names = _open_named(args, args.videos)
        config = partial(_config_of_videos, args, names[0].partition("/")[0])
    elif run := _latest_run(args):
        library = _open_run(args, run)
        names = list(run.datasets)
        config = partial(_config_of, args, run)
    else:
        raise _missing_result_error(args)

    videos = [pair for name in names for pair in stores.select_videos(library, name)]
    notes = []
    for dataset in dict.fromkeys(dataset for dataset, _ in videos):
        if args.what == "scores":
            notes += drop_outdated_scores(library, [dataset])
        ids = [video for each, video in videos if each == dataset]
        if args.videos and choose_run(library, _request(args, dataset, ids)):
            of_other_runs = {(dataset, video) for video in {*ids} - {*library.videos(dataset)}}
            videos = [pair for pair in videos if pair not in of_other_runs or "/".join(pair) in names]

    _reject_moved_videos(library, videos)
    selected = [SelectedVideo(dataset, video, f"{dataset}/{video}" in names) for dataset, video in videos]
    return Selection(library, selected, cache(config), notes)


def _request(args: argparse.Namespace, dataset: str, videos: Sequence[str]) -> Request:
    has_track_ids = args.what == "poses" and args.format not in TABLE_SUFFIXES
    companions = ["tracks"] if has_track_ids else []
    return Request(dataset, videos, [args.what], companions, metadata=args.what == "scores")


def _missing_result_error(args: argparse.Namespace) -> ConfigError:
    _reject_hidden_result(args)
    hint = open_project(args).selection.project_hint(partial(has_result, what=args.what)) if _has_store(args) else ""
    if args.what == "frames" and not hint:
        return ConfigError(f"no run of this project has frames: {FRAMES_NOT_STORED}")
    return ConfigError(
        f"no run of this project has {args.what}; specify the videos whose {args.what} to export, e.g. plaza/test; "
        f"`features ls` lists them{hint}"
    )


def _reject_hidden_result(args: argparse.Namespace) -> None:
    """Raise ConfigError if a trial with `limit` has what the selected runs lack."""
    if _has_store(args) and (hint := open_project(args).selection.trial_hint(partial(has_result, what=args.what))):
        raise ConfigError(f"the run on all videos has no {args.what}{hint}")


def without_new_videos(library: Library, videos: Sequence[SelectedVideo], what: str) -> list[SelectedVideo]:
    """Leave out, with a warning, the videos that came after the exported runs, unless they are what was asked for."""
    datasets = dict.fromkeys(video.dataset for video in videos if not video.is_named)
    kept = {
        dataset: set(library.videos(dataset)) - library.listings.videos_without(dataset, [what]) for dataset in datasets
    }
    return [video for video in videos if video.is_named or video.id in kept[video.dataset]] or list(videos)


def training_videos(library: Library, videos: Sequence[SelectedVideo]) -> set[tuple[str, str]]:
    """Return the training and validation videos that the user has not named. A run need not score them."""
    splits = {}
    for dataset in {video.dataset for video in videos}:
        listing = library.listings.of(dataset)[0]
        splits[dataset] = {video: row.split for video, row in listing.rows.items()}
    return {
        (video.dataset, video.id)
        for video in videos
        if not video.is_named and splits[video.dataset].get(video.id, "test") != "test"
    }


def _reject_moved_videos(library: Library, videos: Sequence[tuple[str, str]]) -> None:
    """Raise StoreError if two lists, such as those of two projects, would export one video under two names."""
    names: dict[tuple[str, str], str] = {}
    for dataset, video in videos:
        source = library.source(dataset, video)
        if source is None:  # the chosen run lacks it, which the export reports
            continue
        other = names.setdefault((dataset, source), video)
        roots = library.listings.manifests(dataset)
        if not any(video in manifest.datasets[dataset] and other in manifest.datasets[dataset] for manifest in roots):
            raise ambiguity_error(f"the name of one video ({other}, {video})", roots)


def drop_outdated_scores(library: Library, datasets: Iterable[str]) -> list[str]:
    """Leave out the scores from before a dataset changed, if it has current ones. Return a note on each such run."""
    notes = []
    for dataset in datasets:
        scored = [each for each in library.listings.of(dataset) if has_result(each.stored, "scores")]
        outdated = [each for each in scored if each.change]
        has_current = len(outdated) < len(scored)
        if has_current:
            notes += [f"some scores are left out: {each.outdated_message(each.change)}" for each in outdated]
        else:  # omitted videos have a warning of their own
            changed = (each for each in outdated if not each.omission)
            notes += [f"the scores may be outdated: {each.outdated_message(each.change)}" for each in changed]
        if scored:  # a config without models may have other frames
            kept = [each.stored for each in scored if not (has_current and each.change)]
            library.selection.take_results_from(
                [manifest for manifest in library.roots if dataset not in manifest.datasets or manifest in kept]
            )
    return notes


def select_dataset(args: argparse.Namespace) -> tuple[Config, Callable[[], Library]]:
    """Return the config whose whole dataset is exported, and a function that opens its library. Labels need none."""
    if args.what == "frames":  # no run stores them; they are those on which the boxes were detected
        args = argparse.Namespace(**{**vars(args), "what": "boxes"})
    if args.videos:
        if len(args.videos) > 1 or not (run := _latest_run(args, args.videos[0])):
            _reject_hidden_result(args)
            raise ConfigError(
                f"{args.what!r} is exported for a whole dataset, and no run has it for one named "
                f"{' '.join(args.videos)!r}; name the dataset of a run, or omit the videos"
            )
    elif not (run := _run_in_place_of_config(args)):
        return configs.load_config_from_args(args), cache(partial(open_requested, args))
    library = _open_run(args, run)
    return _config_of(args, run), lambda: library


def _run_in_place_of_config(args: argparse.Namespace, dataset: str = "") -> Manifest | None:
    """Return the latest run, unless the options choose a config, or `config.yaml` applies as it always has."""
    if run := _run_after_demo(args, dataset):
        return run
    chosen = [key for key in configs.parse_overrides(args.config) if not key.startswith("features.")]
    if chosen or args.config_file is not DEFAULT_CONFIG or not (run := _latest_run(args, dataset)):
        return None
    if _is_short_form(run) or not DEFAULT_CONFIG.exists():
        return run
    is_stored = dataset_of(configs.load_config_from_args(args)) in stores.open_library(args).datasets()
    return None if is_stored or args.what == "labels" else run


def _run_after_demo(args: argparse.Namespace, dataset: str) -> Manifest | None:
    """Return the latest run if it read other data, and `config.yaml` is the demo, as in every checkout."""
    if args.config_file is not DEFAULT_CONFIG or "dataset" in configs.parse_overrides(args.config):
        return None
    if dataset_kind(configs.config_values(DEFAULT_CONFIG)) != DEMO_DATASET:
        return None
    with suppress(ConfigError, StoreError):  # the overrides name no run, and labels need none
        run = _latest_run(args, dataset)
        if run and dataset_kind(run.asked) != DEMO_DATASET:
            return run
    return None


def _open_named(args: argparse.Namespace, typed: Sequence[str]) -> tuple[Library, list[str]]:
    """Open the library for the videos that the user names, and return their names in the store."""
    project = open_project(args)
    names = [_dataset_name(args, project, name) for name in typed]
    named = [each for each in project.datasets() if any(f"{name}/".startswith(f"{each}/") for name in names)]
    return open_requested(args, named), names


def _dataset_name(args: argparse.Namespace, project: Library, name: str) -> str:
    """Return the name in the store of a run's folder, or of a video as `view` takes it. A stored name is kept."""
    name = name.rstrip("/") or name
    if name.partition("/")[0] == FOLDER_DATASET:  # an alias, whose meaning depends on the config
        name = stores.open_library(args).called(name)
    name = project.called(name)
    if any(f"{name}/".startswith(f"{dataset}/") for dataset in project.datasets()):
        return name
    folder = os.path.normpath(Path(name).absolute())
    if datasets := [dataset for manifest in project.roots if manifest.place == folder for dataset in manifest.datasets]:
        return datasets[0]
    video = find_by_content(project, Path(name)) if Path(name).is_file() else find_by_name(project, name)
    return "/".join(video) if video else name


def _latest_run(args: argparse.Namespace, name: str = "") -> Manifest | None:
    """Return the manifest of the project's latest run that has what is exported, and the named dataset, if any."""
    if not _has_store(args):
        return None
    library, names = _open_named(args, [name] if name else [])
    runs = (run for run in library.roots if _is_run(run) and (args.project or own_project(run)))
    return next((run for run in runs if has_result(run, args.what) and {*names} <= {*run.datasets}), None)


def _has_store(args: argparse.Namespace) -> bool:
    return any(is_store_folder(store) for store in stores.store_paths(args))


def _open_run(args: argparse.Namespace, run: Manifest) -> Library:
    """Open the library with the results of one run. A later run that the options allow decides the videos."""
    library = open_requested(args, list(run.datasets))
    library.selection.take_results_from([run])
    return library


def _config_of(args: argparse.Namespace, run: Manifest) -> Config:
    """Load the config of a run. A manifest may name any file, so only the user's own is read."""
    if (file := own_config(run)) and own_project(run) == Path.cwd():
        config = configs.load_config_from_args(argparse.Namespace(**{**vars(args), "config_file": file}))
        if config.root is None and (planned := planned_config(run)):  # as after `snakemake --config root=...`
            config = config.model_copy(update={"root": planned.root})
        if dataset_of(config) in run.datasets and not _is_of_other_data(args, file, config, run):
            return config
    if (
        args.config_file is not DEFAULT_CONFIG
        and dataset_of(config := configs.load_config_from_args(args)) in run.datasets
    ):
        return config
    if own_project(run) == Path.cwd() and (planned := planned_config(run)):
        return planned.model_copy(update={"limit": run.asked.get("limit")})  # the plan may be a trial's
    raise ConfigError(
        f"cannot list the videos of {', '.join(run.datasets)} from {run.file_read}; "
        "pass that run's --config-file and --config, or run it again"
    )


def _is_of_other_data(args: argparse.Namespace, file: Path, config: Config, run: Manifest) -> bool:
    """Return whether a run's generated config has since been written for a run on other videos or labels."""
    overrides = data_overrides(configs.parse_overrides(args.config))
    states_data = any(not word.startswith("weights=") for word in overrides)
    if states_data or not run.data_digest or not is_generated_config(file):
        return False
    has_other_options = dataset_options(config.asked) != dataset_options(run.asked)
    return (has_other_options or parse_name(read_origin(file)).overrides != run.overrides) and not has_read_data_of(
        run, config
    )


def _config_of_videos(args: argparse.Namespace, dataset: str) -> Config:
    run = _run_in_place_of_config(args, dataset)
    return _config_of(args, run) if run else configs.load_config_from_args(args)


def skipped_folder_notes(args: argparse.Namespace, library: Library) -> list[str]:
    """Repeat the commands for the folders that the exported run has skipped, if it had the short form."""
    if not args.videos and _is_short_form(run := library.roots[0]):
        with suppress(FeaturesError):  # an export needs neither the config nor the videos
            return skipped_folder_commands(_config_of(args, run))
    return []


def _is_short_form(run: Manifest) -> bool:
    """Return whether a run got its videos and features on the command line: `run VIDEOS --config clips=i3d`."""
    return bool(run.place and run.generated) and any(word.startswith("features.") for word in run.overrides)


def _is_run(manifest: Manifest) -> bool:
    """Return whether a manifest is that of a run, rather than of `features import` or `features.compute`."""
    return bool(manifest.frozen and manifest.config and len(manifest.datasets) == 1 and not manifest.identity.is_import)
