"""The trials that ran before an edit of their config. Beside its own run, they differ in more than their overrides."""

from collections.abc import Sequence

from features.evaluate.caveats import TRIAL_BEFORE_EDIT
from features.report.results.caveats.label_sets import with_caveat
from features.report.runs.rows import StoredRun
from features.store.inspection.recipe_diff import flatten
from features.store.lookup.selected_manifests import RunSelection
from features.store.manifest import Manifest
from features.store.runs.times import run_time


def mark_outdated_trials(selection: RunSelection, runs: Sequence[StoredRun]) -> list[StoredRun]:
    """Add a caveat to each trial that has a setting or code which its config's own run has replaced since."""
    trials = {id(run.root): run.root for run in runs if run.is_trial and not run.earlier}
    outdated = {number for number, trial in trials.items() if _precedes_edit(selection, trial)}
    return [with_caveat(run, TRIAL_BEFORE_EDIT) if id(run.root) in outdated else run for run in runs]


def _precedes_edit(selection: RunSelection, trial: Manifest) -> bool:
    own = selection.related.own_run_of(trial)
    if own is None or own.time <= run_time(trial):
        return False
    # The times alone do not tell, because a trial may be the first run after the edit.
    versions = selection.versions_by_name.get(own.name, [own])
    before = next((each for each in versions if each.time <= run_time(trial)), versions[-1])
    return before.recipes != own.recipes and not (_settings(before) - _settings(own)).isdisjoint(_settings(trial))


def _settings(run: Manifest) -> set[tuple[str, str]]:
    """Return the path and the value of each parameter of a run's recipes, which include the digests of user code."""
    recipes = {"features": run.feature_recipes, "models": run.frozen.get("models", {})}
    return {(path, repr(value)) for path, value in flatten(recipes)}
