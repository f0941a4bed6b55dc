"""The earlier runs of a config on other folders. A run replaces those whose folder has moved, and keeps the others."""

from contextlib import suppress
from itertools import takewhile
from pathlib import Path

from features.config.data_digest import has_read_data_of
from features.config.schema import expand_paths, read_config_keys
from features.errors import ConfigError
from features.pipeline.state.dataset.samples import count_listed_videos, count_videos, is_sample_of, recorded_folder
from features.pipeline.state.manifest import runs_of_same_file, stored_manifest
from features.pipeline.state.run import Run
from features.store.manifest import Manifest
from features.store.runs import trials
from features.store.runs.data import dataset_kind, dataset_options
from features.store.runs.moves import records_replacement, without_replaced
from features.utils.text.formatting import format_count
from features.utils.text.layout import join_first
from features.utils.text.quoting import quote_shell


def runs_on_lost_folders(run: Run) -> list[Manifest]:
    """Return the manifests that a run replaces, however their folders were named."""
    if run.config.find_root() is None:
        return []

    replaced: list[Manifest] = []
    moved_data = set()
    for earlier in _runs_of_same_command(run, all_spellings=True):
        # An older version with more videos would otherwise come back once the latest is replaced.
        is_older_version = bool(earlier.data_digest) and earlier.data_digest in moved_data
        if is_older_version or _has_moved(earlier, run):
            replaced.append(earlier)
            moved_data.add(earlier.data_digest)
    return replaced


def folder_notices(run: Run) -> list[str]:
    """Say what becomes of the config's runs on other folders. Repeating the command does not repeat it."""
    if run.config.find_root() is None or _is_on_usual_folder(run):
        return []
    standing = without_replaced(_runs_of_same_command(run))
    return [*_replacement_notices(standing, run), *_retention_notices(standing, run)]


def _is_on_usual_folder(run: Run) -> bool:
    """Return whether a file runs where it last did, and replaces nothing. Its plan then reads no other manifest."""
    if run.identity.root or run.replaces:
        return False
    former = stored_manifest(run)
    return former is not None and has_read_data_of(former, run.config)


def _replacement_notices(standing: list[Manifest], run: Run) -> list[str]:
    moved = [each for each in standing if _has_moved(each, run) and folder_of(each, run)]
    moved = [each for each in moved if not any(records_replacement(other, each) for other in standing)]
    if not moved:
        return []

    folders = join_first([folder_of(each, run) for each in moved])
    notice = f"this run replaces the config's earlier run on a folder that is gone: {folders}"
    if any(run.called in each.datasets for each in moved):
        return [notice]
    return [f"if it has the same videos, {notice}"]  # only their names are known yet


def _retention_notices(standing: list[Manifest], run: Run) -> list[str]:
    """Name the run that stays although the config's name passes on, and the one that stays without its folder."""
    displaced = _displaced_run(standing, run)
    since_last_run = takewhile(lambda each: not has_read_data_of(each, run.config), standing)
    namesakes_first = sorted(since_last_run, key=lambda each: run.called not in each.datasets)
    lost = next((each for each in namesakes_first if _stays_without_folder(each, run)), None)

    notices = []
    if displaced:
        folder = displaced.identity.root
        notices.append(
            f"this config now means the videos in {run.identity.root}; those in {folder} keep their results, "
            f"which --config {quote_shell(f'root={folder}')} selects"
        )
    if lost and lost is not displaced:
        notices.append(
            f"{folder_of(lost, run)} is gone, but its run on {format_count(count_listed_videos(lost), 'video')} "
            f"keeps its results, beside this run on a folder of {count_videos(run):,}"
        )
    return notices


def _displaced_run(standing: list[Manifest], run: Run) -> Manifest | None:
    """Return the run that the config's name has meant so far, if both it and this run override `root`."""
    root = run.identity.root
    own = next(iter(trials.own_runs([each for each in standing if run.called in each.datasets])), None)
    if not root or own is None or has_read_data_of(own, run.config) or _has_moved(own, run):
        return None
    return None if own.identity.root in ("", root) else own


def _stays_without_folder(earlier: Manifest, run: Run) -> bool:
    # Before 0.8.0, a run did not record its data, so a later one may count as its next version.
    is_comparable = bool(earlier.data_digest) and dataset_kind(earlier.asked) == run.config.dataset_name
    return is_comparable and _is_folder_gone(earlier, run) and not _has_moved(earlier, run)


def _has_moved(earlier: Manifest, run: Run) -> bool:
    return _may_be_same_dataset(earlier, run) and _is_folder_gone(earlier, run) and not is_sample_of(run, earlier)


def _runs_of_same_command(run: Run, all_spellings: bool = False) -> list[Manifest]:
    """Read the project's manifests that have a run's config and overrides, apart from `root`. The latest is first."""
    wanted = run.identity.without_root
    return [each for each in runs_of_same_file(run, run.store, all_spellings) if each.identity.without_root == wanted]


def _may_be_same_dataset(earlier: Manifest, run: Run) -> bool:
    """Compare the datasets' names. A renamed folder has another, so it must have the names of all the videos."""
    if dataset_kind(earlier.asked) != run.config.dataset_name:
        return False
    if run.called in earlier.datasets:
        return True
    videos = {video for listed in earlier.datasets.values() for video in listed}
    return bool(earlier.place) and videos <= {video.id for video in run.videos}


def _is_folder_gone(earlier: Manifest, run: Run) -> bool:
    if folder := recorded_folder(earlier):
        return _is_missing(folder)

    # Releases before 0.9.0 did not record a benchmark's folder.
    if "root" not in earlier.asked:
        has_default_folder = bool(run.dataset.data_sources())
        return has_default_folder and run.config.model_copy(update={"root": None}).find_root() is None
    if folder := _root_in_file(run):
        return _is_missing(folder)
    # The file names no folder, so an override did. Before 0.8.0, it was not recorded, and the latest run counted.
    return not earlier.data_digest and dataset_options(earlier.asked) == dataset_options(run.config.asked)


def folder_of(earlier: Manifest, run: Run) -> str:
    """Return the folder of an earlier run; "" if it is unknown."""
    if folder := recorded_folder(earlier):
        return folder
    return _root_in_file(run) if "root" in earlier.asked else str(run.config.default_root)


def _root_in_file(run: Run) -> str:
    """Return the `root` in the config file of a run; "" if it has none, or cannot be read."""
    with suppress(ConfigError):
        keys = read_config_keys(Path(run.identity.file))
        return str(expand_paths({"root": keys.get("root")})["root"] or "")
    return ""


def _is_missing(folder: str) -> bool:
    """A folder that cannot be looked up, as on a share that denies access, may still be there."""
    try:
        Path(folder).stat()
    except (OSError, ValueError) as error:
        return isinstance(error, FileNotFoundError | NotADirectoryError)
    return False
