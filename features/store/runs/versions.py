"""The one list of runs: the current version of each, among the files of a store.

That is the file with the run's name. The files of version 1 have other names, so they are grouped by their content.
"""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from features.store.manifest import Manifest, is_pin
from features.store.retention.roles import Role, original_name, role_of
from features.store.runs.data import dataset_options, found_the_same, has_same_inputs
from features.store.runs.identity import is_of_videos
from features.store.runs.times import run_time
from features.store.runs.trials import RelatedRuns, config_and_dataset
from features.store.runs.upgrade import is_old_file
from features.utils.files.local_paths import relative_if_inside


def candidate_files(names: Iterable[str]) -> list[str]:
    """Select the files that may hold a run's current version. Where a run's manifest is gone, a pin takes its place."""
    roles = {name: role_of(name) for name in names}

    def is_candidate(name: str, role: Role) -> bool:
        if role is Role.PIN:
            return original_name(name) not in roles
        return role is Role.CURRENT or (role is Role.SUPERSEDED and is_old_file(name))

    return [name for name, role in roles.items() if is_candidate(name, role)]


def current_versions(candidates: Mapping[str, Manifest]) -> dict[str, Manifest]:
    """Return file name -> manifest for the latest version of each run."""
    named = with_effective_names({name: run for name, run in candidates.items() if _may_be_current(name, run)})
    oldest_first = sorted(named, key=lambda name: _rank(name, named[name]))
    latest = {named[name].name: name for name in oldest_first}
    return {name: named[name] for name in latest.values()}


def _rank(name: str, run: Manifest) -> tuple[bool, bool, float, bool]:
    """Order a run's versions. In a published set, which has no owner, the last upload counts, however old its run."""
    is_new = not is_old_file(name)
    return not is_pin(name), is_new and not run.owner, run_time(run), is_new


def _may_be_current(name: str, run: Manifest) -> bool:
    """In version 1, a trial made an earlier version of another run's manifest only if they shared a generated file."""
    if role_of(name) is not Role.SUPERSEDED:
        return True
    is_shared = bool(run.generated or run.overrides) or is_of_videos(run.identity, run.datasets)
    return is_shared and not run.identity.is_import


def with_effective_names(manifests: Mapping[str, Manifest]) -> dict[str, Manifest]:
    """Give each manifest its `RelatedRuns.effective_name`, so that two spellings of one run count as its versions."""
    manifests = _with_recovered_names(manifests)
    related = RelatedRuns(list(manifests.values()))
    names = {file: related.effective_name(run) for file, run in manifests.items() if run.identity.data}
    renamed = {file: manifests[file].renamed(name) for file, name in names.items() if name != manifests[file].identity}
    return {**manifests, **renamed}


def _with_recovered_names(manifests: Mapping[str, Manifest]) -> Mapping[str, Manifest]:
    """Complete the names in manifests of version 1 with what only a comparison of them shows."""
    old = sorted((name for name, run in manifests.items() if run.former_id), key=lambda name: -manifests[name].time)
    runs = _OldRuns([manifests[name] for name in old])
    return {**manifests, **{name: runs.recover(manifests[name]) for name in old}}


class _OldRuns:
    """Manifests of version 1, with the latest first."""

    def __init__(self, runs: Sequence[Manifest]) -> None:
        self._direct = {config_and_dataset(run): run for run in reversed(runs) if not run.generated}
        self._folders = {run.former_id: run.videos for run in reversed(runs)}
        self._without_folder = [run for run in runs if run.identity.root and not run.folder]

    def recover(self, run: Manifest) -> Manifest:
        """Return one of the runs under the name that it would get today."""
        name = run.identity
        if run.videos:  # a move of the folder left no record
            return run.renamed(name._replace(videos=self._folders[run.former_id] or run.videos))
        if run.generated and not run.data_digest and (own := self._direct.get(config_and_dataset(run))):
            return run.renamed(name._replace(data=name.data or _recovered_overrides(run, own)))
        moved = (later for later in self._without_folder if _is_unrecorded_move(later, run))
        return run.renamed(later.identity) if name.root and (later := next(moved, None)) else run


def _is_unrecorded_move(later: Manifest, run: Manifest) -> bool:
    """0.8.0 recorded no folders and no moves. Of two folders with the same content, it kept the later one."""
    is_same_run = later.project == run.project and later.identity.without_root == run.identity.without_root
    return is_same_run and later.time > run.time and found_the_same(later, run)


def _recovered_overrides(run: Manifest, own: Manifest) -> frozenset[str]:
    """Describe how a run differs from that of its file as it is. Releases before 0.8.0 did not record that."""
    if has_same_inputs(run, own) or _has_moved(run, own):
        return frozenset()
    options = dataset_options(run.asked).items() - dataset_options(own.asked).items()
    overrides = {f"dataset.{name}={run.asked['dataset'][name]}" for name, _ in options}
    if run.place != own.place:
        overrides.add(f"root={relative_if_inside(Path(run.path), run.place)}")
    return frozenset(overrides or {"dataset=(other videos or labels)"})


def _has_moved(run: Manifest, own: Manifest) -> bool:
    """Return whether an earlier release found the same videos elsewhere. Its latest run then counted."""
    if run.datasets != own.datasets or dataset_options(run.asked) != dataset_options(own.asked):
        return False
    # A benchmark's folder is unknown. With equal recipes, only other labels explain why the runs differ.
    return run.place != own.place if run.place else run.recipes != own.recipes
