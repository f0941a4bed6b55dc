"""Runs of one name that have separate manifests, as an override such as `retry` or `device` gives them.

Each name of a result belongs to the latest of them that has it. All functions take manifests with the latest run first.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import replace

from features.store.lookup.recorded_weights import lacked_weights
from features.store.manifest import Manifest
from features.store.runs.data import read_the_same_data
from features.store.runs.names import name_of


def run_identity(run: Manifest) -> Hashable:
    """Return what the runs of one name share.

    `features run VIDEOS` reads no file, and releases before 0.8.0 did not record all overrides, so these stand alone.
    """
    if not run.data_digest or run.origin_read == "no":
        return run.name, run.time
    return run.project, name_of(run), *run.datasets


def without_repeated(runs: Iterable[Manifest]) -> list[Manifest]:
    """Drop the runs to which a later one of their name leaves no result and no video."""
    return [run for run, repeats in _with_repeats(runs) if not any(_replaces(later, run) for later in repeats)]


def with_latest_results(runs: Iterable[Manifest]) -> list[Manifest]:
    """Leave each run only the results that no later one of its name has."""
    trimmed = []
    for run, repeats in _with_repeats(runs):
        rest = run
        for later in repeats:
            rest = _without_results_of(rest, later)
        trimmed.append(rest)
    return trimmed


def outdated_runs(runs: Iterable[Manifest]) -> Iterator[Manifest]:
    """Yield the runs whose name has since got other models, scores or metrics on the same data."""
    for run, repeats in _with_repeats(runs):
        if repeats and read_the_same_data(repeats[0], run) and repeats[0].named != run.named:
            yield run


def has_changed(run: Manifest, later: Manifest, dataset: str, feature: str) -> bool:
    """Return whether a later run of the same name gives another key to a feature of one of the videos."""
    if run_identity(run) != run_identity(later):
        return False
    before = run.features[dataset].get(feature, {})
    after = later.features[dataset].get(feature, {})
    return any(before.get(source, key) != key for source, key in after.items())


def _with_repeats(runs: Iterable[Manifest]) -> Iterator[tuple[Manifest, list[Manifest]]]:
    later: dict[Hashable, list[Manifest]] = defaultdict(list)
    for run in runs:
        repeats = later[run_identity(run)]
        yield run, repeats.copy()
        repeats.append(run)


def _replaces(later: Manifest, run: Manifest) -> bool:
    rest = _without_results_of(run, later)
    if any((*rest.features.values(), *rest.named.values())):
        return False
    if read_the_same_data(later, run) and not later.partial:  # it decides which videos exist
        return True
    return all(videos.keys() <= later.datasets[dataset].keys() for dataset, videos in run.datasets.items())


def _without_results_of(run: Manifest, later: Manifest) -> Manifest:
    """Remove the results that a later run has too. It has none whose weights it lacked."""
    features = {}
    for dataset, columns in run.features.items():
        taken = {name for name in later.features.get(dataset, ()) if not lacked_weights(later, name)}
        features[dataset] = {name: keys for name, keys in columns.items() if name not in taken}

    named = {}
    for kind, keys in run.named.items():
        taken = set() if lacked_weights(later, kind) else set(later.named.get(kind, ()))
        named[kind] = {name: key for name, key in keys.items() if name not in taken}
    return replace(run, features=features, named=named)
