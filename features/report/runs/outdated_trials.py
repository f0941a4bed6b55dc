"""The trials that ran before an edit of their config. Beside its own run, they differ in more than their overrides."""

import re
from collections.abc import Sequence

from features.evaluate.caveats import TRIAL_BEFORE_EDIT
from features.report.results.caveats.label_sets import with_caveat
from features.report.runs.rows import StoredRun
from features.store.inspection.recipe_diff import diff_mappings
from features.store.lookup.selected_manifests import RunSelection
from features.store.manifest import Manifest
from features.store.runs.times import run_time

_OPTION = re.compile(r"(\w+)(?:=|: )")  # as in `models.peak.at=2` and `models=[{at: 2}]`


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
    if before.recipes == own.recipes:
        return False
    overridden = _OPTION.findall(" ".join(trial.overrides))
    unchanged = _changed_paths(before, own, trial) - _changed_paths(before, trial, own)
    return any(path.rpartition(".")[2] not in overridden for path in unchanged)


def _changed_paths(before: Manifest, after: Manifest, other: Manifest) -> set[str]:
    """Return the parameters that differ, among the recipes that all three runs have. They include digests of code."""
    recipes = [run.feature_recipes | _model_recipes(run) for run in (before, after, other)]
    shared = recipes[0].keys() & recipes[1].keys() & recipes[2].keys()
    old, new = ({name: each[name] for name in shared} for each in recipes[:2])
    return {difference.path for difference in diff_mappings(old, new)}


def _model_recipes(run: Manifest) -> dict[str, object]:
    return {f"models.{label}": recipe for label, recipe in run.frozen.get("models", {}).items()}
