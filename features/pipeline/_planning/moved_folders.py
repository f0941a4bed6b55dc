"""The earlier runs of a config on other folders. A run replaces those whose folder is gone, and keeps the others."""

from contextlib import suppress
from pathlib import Path

from features.config._data_digest import has_read_data_of
from features.config.schema import expand_paths, read_config_keys
from features.errors import ConfigError
from features.pipeline._state.run import Run
from features.store._retention.roles import Role, role_of
from features.store._run_times import latest_first, with_run_time
from features.store._runs import trials
from features.store._runs.data import dataset_kind, dataset_options
from features.store._runs.names import RunName, name_of, parse_name
from features.store.manifest import Manifest, project_id, project_of, read_manifests
from features.utils.quoting import quote_shell


def runs_on_lost_folders(run: Run) -> list[Manifest]:
    """Return the manifests that a run replaces, however their folders were named."""
    if run.config._find_root() is None:
        return []
    same_dataset = (each for each in _runs_of_same_command(run) if _may_be_same_dataset(each, run))
    return [each for each in same_dataset if _is_folder_gone(each, run)]


def displacement_notices(run: Run) -> list[str]:
    """Return a notice if the config's name will mean another folder after this run, although the old one exists."""
    name = _name(run)
    if not name.root:
        return []
    rivals = [each for each in _runs_of_same_command(run) if run.called in each.datasets]
    own = next(iter(trials.own_runs(trials.latest_versions(rivals))), None)
    if own is None or has_read_data_of(own, run.config) or _is_folder_gone(own, run):
        return []
    former = name_of(own).root
    if former in ("", name.root):  # this run is a trial, or follows an edit
        return []
    return [
        f"this config now means the videos in {name.root}; those in {former} keep their results, "
        f"which --config {quote_shell(f'root={former}')} selects"
    ]


def _name(run: Run) -> RunName:
    return parse_name(run.origin or run.named)


def _runs_of_same_command(run: Run) -> list[Manifest]:
    """Read the project's manifests that have a run's config and overrides, apart from `root`. The latest is first."""
    project = project_id(Path.cwd())
    roles = (Role.CURRENT, Role.SUPERSEDED, Role.PIN)
    names = [name for name in run.store.root_names() if project_of(name) == project and role_of(name) in roles]
    current = read_manifests(run.store.root, (name for name in names if role_of(name) is Role.CURRENT))
    earlier = read_manifests(run.store.root, (name for name in names if role_of(name) is not Role.CURRENT))
    manifests = [*(with_run_time(each, run.store.path) for each in current), *earlier]

    wanted = _name(run).without_root
    return latest_first(each for each in manifests if each.config and name_of(each).without_root == wanted)


def _may_be_same_dataset(earlier: Manifest, run: Run) -> bool:
    """Compare the datasets' names. A renamed folder has another, so it must have the names of all the videos."""
    if dataset_kind(earlier.asked) != run.config.dataset_name:
        return False
    if run.called in earlier.datasets:
        return True
    videos = {video for listed in earlier.datasets.values() for video in listed}
    return bool(earlier.place) and videos <= {video.id for video in run.videos}


def _is_folder_gone(earlier: Manifest, run: Run) -> bool:
    if folder := earlier.folder or earlier.place or name_of(earlier).root:
        return _is_missing(folder)

    # Releases before 0.9.0 did not record a benchmark's folder.
    if "root" not in earlier.asked:
        has_default_folder = bool(run.dataset.data_sources())
        return has_default_folder and run.config.model_copy(update={"root": None})._find_root() is None
    if folder := _root_in_file(run):
        return _is_missing(folder)
    # The file names no folder, so an override did. Before 0.8.0, it was not recorded, and the latest run counted.
    return not earlier.data_digest and dataset_options(earlier.asked) == dataset_options(run.config.asked)


def _root_in_file(run: Run) -> str:
    """Return the `root` in the config file of a run; "" if it has none, or cannot be read."""
    with suppress(ConfigError):
        keys = read_config_keys(Path(_name(run).file))
        return str(expand_paths({"root": keys.get("root")})["root"] or "")
    return ""


def _is_missing(folder: str) -> bool:
    """A folder that cannot be looked up, as on a share that denies access, may still be there."""
    try:
        Path(folder).stat()
    except (OSError, ValueError) as error:
        return isinstance(error, FileNotFoundError | NotADirectoryError)
    return False
