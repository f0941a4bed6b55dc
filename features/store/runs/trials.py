"""A config's own run, and its trials.

A run is a trial if it overrides results, or if its file has also run without some of its overrides of the data. So
`--config root=small` makes a trial beside a run of the file as it is, but not for a file that always gets its `root`
that way. All functions take and return manifests with the latest run first.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Sequence
from functools import cached_property

from features.store.manifest import Manifest
from features.store.runs.data import dataset_kind, has_same_inputs
from features.store.runs.identity import RunName, is_of_videos
from features.store.runs.names import is_dataset_option


class RelatedRuns:
    """Runs by their file and their overrides of the data, so that a run is compared with few of the others."""

    def __init__(self, runs: Sequence[Manifest]) -> None:
        self._runs = runs
        self._by_file: dict[Hashable, list[Manifest]] = defaultdict(list)
        # (file, the last override) -> all overrides -> runs. `root` sorts last, so each folder has its own entry.
        self._by_data: dict[Hashable, dict[frozenset[str], list[Manifest]]] = defaultdict(dict)
        for run in runs:
            data = run.identity.data
            file = _file_of(run)
            self._by_file[file].append(run)
            self._by_data[file, max(data, default="")].setdefault(data, []).append(run)

    def with_fewer_overrides(self, run: Manifest) -> list[Manifest]:
        """Return the runs of a run's file that have only some of its overrides of the data."""
        data = run.identity.data
        groups = (group for last in ("", *data) for group in self._by_data[_file_of(run), last].items())
        return [other for fewer, runs in groups if fewer < data for other in runs]

    def effective_name(self, run: Manifest) -> RunName:
        """Leave out the overrides of the data that change nothing, such as a `root` that repeats the file's."""
        equal = (other.identity.data for other in self.with_fewer_overrides(run) if has_same_inputs(run, other))
        return run.identity._replace(data=min(equal, key=len, default=run.identity.data))

    def is_trial(self, run: Manifest) -> bool:
        """Return whether a run overrides results, or reads other data than its file does in another run."""
        if run.identity.results:
            return True
        return any(not other.identity.results for other in self.with_fewer_overrides(run))

    def is_own(self, run: Manifest) -> bool:
        """Return whether a run stands for its file. Of several that give it a folder, the latest does."""
        if self.is_trial(run):
            return False
        return not run.identity.data or self._own_names.get(config_and_dataset(run), run.name) == run.name

    @cached_property
    def _own_names(self) -> dict[Hashable, str]:
        return {config_and_dataset(run): run.name for run in own_runs(self._runs)}

    def shown_name(self, run: Manifest) -> RunName:
        """Name a run in a table. Where its data is matters only if that sets it apart from the file's other runs."""
        name = run.identity
        if not name.data:
            return name
        shared = name.data.intersection(*(rival.identity.data for rival in self.with_fewer_overrides(run)))
        for other in self._by_file[_file_of(run)]:
            if not shared:
                break
            if other.datasets.keys() == run.datasets.keys() and not has_same_inputs(run, other):
                shared &= other.identity.data
        return name._replace(
            data=frozenset(word for word in name.data if is_dataset_option(word) or word not in shared)
        )


def _file_of(run: Manifest) -> Hashable:
    return run.project, run.config, run.videos, str(dataset_kind(run.asked))


def config_and_dataset(run: Manifest) -> Hashable:
    """Return what a run shares with its trials on other data, if they keep the dataset's name."""
    return run.project, run.identity.config, *run.datasets


def source_and_dataset(run: Manifest) -> Hashable:
    """Return what a run shares with all its trials.

    For `features run VIDEOS`, the work folder stands for the config. Each choice of features gets its own.
    """
    name = run.identity
    if name.is_import:
        return run.name
    if is_of_videos(name, run.datasets):
        return run.project, run.file_read.rpartition("/")[0], *run.datasets
    return run.project, name.file, *run.datasets


def own_runs(runs: Sequence[Manifest]) -> list[Manifest]:
    """Keep one run for each config and dataset: the latest that is no trial on other data beside another."""
    by_config: dict[Hashable, list[Manifest]] = defaultdict(list)
    for run in runs:
        by_config[config_and_dataset(run)].append(run)

    def first_own(group: list[Manifest]) -> Manifest:
        if not group[0].identity.data:
            return group[0]
        related = RelatedRuns(group)
        return next(run for run in group if not related.with_fewer_overrides(run))

    own = {id(first_own(group)) for group in by_config.values()}
    return [run for run in runs if id(run) in own]


def is_limited(run: Manifest) -> bool:
    """Return whether a run had the config key `limit`, from its file or as an override."""
    return "limit" in run.asked


def is_limited_trial(run: Manifest) -> bool:
    """Return whether a run got its `limit` from `--config`, and not from its file."""
    return is_limited(run) and run.identity.overrides_limit


def without_limited_trials(
    runs: Sequence[Manifest], is_provisional: Callable[[Manifest], bool] = lambda run: False
) -> list[Manifest]:
    """Drop the runs with an override of `limit` whose config has also run without it. A reader gets them by name.

    A run that `is_provisional` has no results to take their place.
    """
    if not any(map(is_limited_trial, runs)):
        return list(runs)
    full = {source_and_dataset(run) for run in runs if not (is_limited_trial(run) or is_provisional(run))}
    return [run for run in runs if not (is_limited_trial(run) and source_and_dataset(run) in full)]
