"""A config's own run, and its trials on other data.

A run is a trial if its file has also run without some of its overrides of the data. So `--config root=small` makes a
trial beside a run of the file as it is, but not for a file that always gets its `root` that way.

All functions take and return manifests with the latest run first.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from features.store.manifest import Manifest
from features.store.runs import repeats
from features.store.runs.data import (
    dataset_kind,
    dataset_options,
    found_the_same,
    has_same_settings,
    read_the_same_data,
)
from features.store.runs.index import RunIndex
from features.store.runs.moves import without_replaced
from features.store.runs.names import GENERATED_SUFFIX, RunName, is_dataset_option, name_of, parse_name
from features.utils.files.local_paths import relative_if_inside


class RelatedRuns(RunIndex):
    """The `latest_versions` that each row of a table is compared with."""

    def __init__(self, runs: Sequence[Manifest]) -> None:
        super().__init__(runs)
        self._runs = runs

    @cached_property
    def own_names(self) -> dict[tuple[str, ...], RunName]:
        """`config_and_dataset` -> the name of its own run."""
        return {config_and_dataset(run): name_of(run) for run in own_runs(self._runs)}


def config_and_dataset(run: Manifest) -> tuple[str, ...]:
    """Return what a run shares with its trials, if they keep the dataset's name."""
    return run.project, name_of(run).config, *run.datasets


def latest_per_config(runs: Iterable[Manifest]) -> list[Manifest]:
    """Keep the latest run of each config and dataset, even if it is a trial."""
    return _first_of_each(runs, config_and_dataset)


def without_superseded(runs: Iterable[Manifest]) -> list[Manifest]:
    """Drop the runs that a reader gets only by their name, because their config has since read other data.

    These are past trials, and all but the latest of the runs that differ only in Snakemake's overrides of the data.
    The runs that a later one of the same name has replaced are dropped too.
    """
    kept = []
    later: dict[Hashable, RunIndex] = defaultdict(RunIndex)
    later_data: dict[Hashable, set[frozenset[str]]] = defaultdict(set)
    for run in runs:
        config = config_and_dataset(run)
        typed = parse_name(run.config or "")
        has_other_data = not later_data[config, typed.config] <= {typed.data}
        if not has_other_data and not any(is_trial(run, [rival]) for rival in later[config].rivals(run)):
            kept.append(run)
        later[config].add(run)
        later_data[config, typed.config].add(typed.data)
    return repeats.without_repeated(kept)


def is_limited(run: Manifest) -> bool:
    """Return whether a run had the config key `limit`, from its file or as an override."""
    return "limit" in run.asked


def is_limited_trial(run: Manifest) -> bool:
    """Return whether a run got its `limit` from `--config`, and not from its file."""
    return is_limited(run) and name_of(run).overrides_limit


def without_limited_trials(
    runs: Sequence[Manifest], is_provisional: Callable[[Manifest], bool] = lambda run: False
) -> list[Manifest]:
    """Drop the runs with an override of `limit` whose file has also run without it. A reader gets them by name.

    A run that `is_provisional` has no results to take their place.
    """

    def file_and_dataset(run: Manifest) -> tuple[str, ...]:
        # `run VIDEOS` reads no file. Its runs are told apart by their work folders.
        generated = str(Path(run.config or "").parent / "config.yaml")
        file = generated if run.origin_read == "no" else name_of(run).file
        return run.project, file.replace(f"config{GENERATED_SUFFIX}.yaml", "config.yaml"), *run.datasets

    full = {file_and_dataset(run) for run in runs if not (is_limited_trial(run) or is_provisional(run))}
    return [run for run in runs if not (is_limited_trial(run) and file_and_dataset(run) in full)]


def latest_versions(manifests: Sequence[Manifest], data: frozenset[str] = frozenset()) -> list[Manifest]:
    """Drop the runs that a later one has replaced, as after an edit. A trial replaces only its own earlier runs.

    `data` selects the runs with these overrides. If none has them, they only say where the videos are now.
    """
    # A run that is chosen by its overrides opens even if its folder is gone.
    standing = {id(run) for run in without_replaced(manifests)}
    manifests = [run for run in manifests if id(run) in standing or (data and data <= name_of(run).data)]
    stored = _first_of_each(manifests, lambda run: (config_and_dataset(run), name_of(run), _has_unknown_overrides(run)))
    index = RunIndex(stored)
    runs = [_with_effective_name(run, index.rivals(run)) for run in stored]
    if any(data <= name_of(run).data for run in runs):
        runs = [run for run in runs if data <= name_of(run).data or _has_unknown_overrides(run)]
    return _without_repeated(runs)


def _without_repeated(runs: Iterable[Manifest]) -> list[Manifest]:
    """Drop the runs whose config has run again on the same data."""
    kept = []
    later_data: dict[Hashable, set[frozenset[str]]] = defaultdict(set)
    without_folder: dict[Hashable, list[Manifest]] = defaultdict(list)
    for run in runs:
        config = config_and_dataset(run)
        data = name_of(run).data
        is_repeated = bool(later_data[config]) if _has_unknown_overrides(run) else data in later_data[config]
        if is_repeated or any(_is_unrecorded_move(later, run) for later in without_folder[config]):
            continue

        kept.append(run)
        later_data[config].add(data)
        if not run.folder:
            without_folder[config].append(run)
    return kept


def own_runs(runs: Sequence[Manifest]) -> list[Manifest]:
    """Of `latest_versions`, keep one run for each config and dataset: the latest that is no trial beside another."""
    by_config: dict[Hashable, RunIndex] = defaultdict(RunIndex)
    for run in runs:
        by_config[config_and_dataset(run)].add(run)

    def is_own(run: Manifest) -> bool:
        return not (name_of(run).data and is_trial(run, by_config[config_and_dataset(run)].rivals(run)))

    return latest_per_config(filter(is_own, runs))


def on_each_folder(runs: Sequence[Manifest]) -> list[Manifest]:
    """Of `latest_versions`, keep those that differ from their file's own run in `root` at most.

    Runs with overrides share a manifest's name, so some of these are superseded manifests. They are still in use.
    """
    index = RunIndex(runs)

    def is_plain(run: Manifest) -> bool:
        name = name_of(run)
        if name.overrides_results:
            return False
        rivals = _with_fewer_overrides(run, _of_same_config(run, index.rivals(run))) if name.without_root.data else []
        return all(name_of(rival).without_root.data == name.without_root.data for rival in rivals)

    return [run for run in runs if is_plain(run)]


def is_own_row(run: Manifest, others: RelatedRuns) -> bool:
    """Return whether a run stands for its file. Trials of other models do not count: their folder may be gone."""
    name = name_of(run)
    if name.overrides_results:
        return False
    if not name.data:
        return True

    rivals = _of_same_config(run, others.rivals(run))
    own_name = others.own_names.get(config_and_dataset(run))
    return not is_trial(run, rivals) and own_name in (None, name_of(_with_effective_name(run, rivals)))


def _of_same_config(run: Manifest, others: Sequence[Manifest]) -> list[Manifest]:
    return [other for other in others if name_of(other).config == name_of(run).config]


def is_trial(run: Manifest, others: Sequence[Manifest]) -> bool:
    """Return whether a run has read other data than its file does in one of the `others`."""
    return bool(_with_fewer_overrides(_with_effective_name(run, others), others))


def shown_name(run: Manifest, others: RunIndex) -> str:
    """Name a run in a table. Where its data is matters only if that sets it apart from the file's other runs."""
    run = _with_effective_name(run, others.rivals(run))
    name = name_of(run)
    if not name.data:
        return name.config
    shared = _shared_overrides(run, others)
    shown = (override for override in name.data if is_dataset_option(override) or override not in shared)
    return str(RunName(name.config, frozenset(shown)))


def _shared_overrides(run: Manifest, others: RunIndex) -> frozenset[str]:
    """Return those of a run's overrides of the data that set it apart from no other run of its file."""
    rivals = _with_fewer_overrides(run, others.rivals(run))
    shared = name_of(run).data.intersection(*(name_of(rival).data for rival in rivals))
    for other in _of_same_file(run, others.of_file(run)):
        if not shared:
            break
        if other.datasets.keys() == run.datasets.keys() and not _has_same_inputs(run, other):
            shared &= name_of(other).data
    return shared


def _is_unrecorded_move(later: Manifest, run: Manifest) -> bool:
    """0.8.0 recorded no folders and no moves. Of two folders with the same content, it kept the later one."""
    if not found_the_same(later, run):
        return False
    first, second = name_of(later), name_of(run)
    return bool(first.root and second.root) and first.without_root == second.without_root


def _with_effective_name(run: Manifest, others: Sequence[Manifest]) -> Manifest:
    """Remove the overrides that change nothing, and recover those that an earlier release did not record."""
    name = name_of(run)
    if _has_unknown_overrides(run) and not name.data:
        data = _recovered_overrides(run, others)
    else:
        equal = (name_of(other).data for other in _with_fewer_overrides(run, others) if _has_same_inputs(run, other))
        data = min(equal, key=len, default=name.data)
    return run if data == name.data else replace(run, origin=str(RunName(name.config, data)))


def _with_fewer_overrides(run: Manifest, others: Sequence[Manifest]) -> list[Manifest]:
    data = name_of(run).data
    return [other for other in _of_same_file(run, others) if name_of(other).data < data] if data else []


def _of_same_file(run: Manifest, others: Sequence[Manifest]) -> Iterator[Manifest]:
    """Select the runs of a run's file on the same kind of dataset, as far as their overrides are known."""

    def file_and_kind(each: Manifest) -> tuple[object, ...]:
        return each.project, name_of(each).file, dataset_kind(each.asked)

    wanted = file_and_kind(run)
    known = (other for other in others if other.data_digest or _is_direct_run(other, run))
    return (other for other in known if file_and_kind(other) == wanted)


def _has_same_inputs(run: Manifest, other: Manifest) -> bool:
    """Return whether only an edit of their file can make the results of two runs differ."""
    if any(override.startswith("published") for override in name_of(run).data ^ name_of(other).data):
        return False
    if read_the_same_data(run, other):
        return True
    if (run.data_digest and other.data_digest) or not has_same_settings(run, other):
        return False
    return found_the_same(run, other) if dataset_options(run.asked) else run.datasets == other.datasets


def _has_unknown_overrides(run: Manifest) -> bool:
    """Return whether a release before 0.8.0 generated the config, which left the data out of its origin."""
    return bool(run.origin) and not run.data_digest


def _is_direct_run(other: Manifest, run: Manifest) -> bool:
    """Return whether `other` has a run's config and dataset, and needed no generated file."""
    return not other.origin and config_and_dataset(other) == config_and_dataset(run)


def _recovered_overrides(run: Manifest, others: Sequence[Manifest]) -> frozenset[str]:
    """Describe how an earlier release's run differs from that of its file as it is."""
    own = next((other for other in others if _is_direct_run(other, run)), None)
    if own is None or _has_same_inputs(run, own) or _has_moved(run, own):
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


def _first_of_each(runs: Iterable[Manifest], identity: Callable[[Manifest], Hashable]) -> list[Manifest]:
    first: dict[Hashable, Manifest] = {}
    for run in runs:
        first.setdefault(identity(run), run)
    return list(first.values())
