"""Which run is a config file's own: the one that `config=FILE` selects, whichever manifest holds it.

A manifest is named after the file that Snakemake read. With `--config` or `VIDEOS`, that is a generated file, and the
next trial takes it over. The own run is then *displaced*: only a superseded manifest has it.
"""

from collections.abc import Iterable

from features.store.manifest import Manifest
from features.store.runs import trials
from features.store.runs.names import name_of
from features.store.runs.times import latest_first


def own_run_of_each_file(manifests: Iterable[Manifest]) -> dict[tuple[str, ...], Manifest]:
    """Return `file_and_dataset` -> the own run among current and earlier manifests. A file may have only trials."""
    runs = latest_first(run for run in manifests if not name_of(run).overrides_results)
    return {file_and_dataset(run): run for run in trials.own_runs(trials.latest_versions(runs))}


def file_and_dataset(run: Manifest) -> tuple[str, ...]:
    """Return what a file's own run shares with its trials."""
    return run.project, name_of(run).file, *run.datasets


def without_runs(runs: Iterable[Manifest], others: Iterable[Manifest]) -> list[Manifest]:
    """Drop the runs that are among `others`. A pin and the manifest that it was made of are one run."""
    known = {(run.name, run.time) for run in others}
    return [run for run in runs if (run.name, run.time) not in known]
