"""Which runs a name is looked up in, if no config is chosen.

Of a config's runs that have the name, the latest counts. If that is a trial, the file's own run counts too, so that no
trial passes for it. All functions take and return manifests with the latest run first.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace

from features.store.lookup.recorded_weights import lacked_weights
from features.store.manifest import Manifest
from features.store.runs.identity import is_of_videos
from features.store.runs.trials import own_runs, source_and_dataset

_SETTINGS_DIGITS = 32  # the part of `Manifest.data_digest` that leaves out `limit`


def competing_runs(runs: Sequence[Manifest]) -> list[Manifest]:
    """Of runs that all have a name, keep those that must agree on it."""
    latest = {source_and_dataset(run): run for run in reversed(runs)}
    kept = {id(run) for run in (*latest.values(), *_own_runs_of_files(runs))}
    return [run for run in runs if id(run) in kept]


def deciding_runs(runs: Sequence[Manifest], only_features: bool = False) -> list[Manifest]:
    """Keep the runs that compete for some name. A trial does not if its config has since read other data."""
    return [run for run, _ in _with_decided_names(runs, only_features)]


def with_decided_results(runs: Sequence[Manifest]) -> Iterator[Manifest]:
    """Yield each of the `deciding_runs` with only the results for whose names it competes."""
    for run, names in _with_decided_names(runs, only_features=False):
        features = {
            dataset: {name: keys for name, keys in columns.items() if (name, dataset) in names}
            for dataset, columns in run.features.items()
        }
        named = {
            kind: {name: key for name, key in keys.items() if (kind, name) in names} for kind, keys in run.named.items()
        }
        yield replace(run, features=features, named=named)


def _with_decided_names(
    runs: Sequence[Manifest], only_features: bool
) -> Iterator[tuple[Manifest, set[tuple[str, str]]]]:
    own = set(map(id, _own_runs_of_files(runs)))
    latest: dict[Hashable, Manifest] = {}
    taken: dict[Hashable, set[tuple[str, str]]] = defaultdict(set)
    for run in runs:
        source = source_and_dataset(run)
        names = {(name, dataset) for dataset, columns in run.features.items() for name in columns}
        if not only_features:
            names |= {(kind, name) for kind, keys in run.named.items() for name in keys}

        if latest.setdefault(source, run) is not run and id(run) not in own:
            names -= taken[source]
            if not names or _data_of(run) != _data_of(latest[source]):
                continue
        taken[source] |= {name for name in names if not lacked_weights(run, name[0])}
        yield run, names


def _own_runs_of_files(runs: Sequence[Manifest]) -> list[Manifest]:
    return own_runs([run for run in runs if not (run.identity.results or is_of_videos(run.identity, run.datasets))])


def _data_of(run: Manifest) -> Hashable:
    return run.data_digest[:_SETTINGS_DIGITS] or run.identity.data
