"""Caveats for evaluations of earlier releases, which stored only sentences. They are recovered from the manifest."""

import re
from collections.abc import Container, Mapping
from dataclasses import replace
from typing import Any

from features.evaluate import caveats
from features.evaluate.evaluation import Evaluation, ResultRow
from features.registry import BUILTIN, find, names
from features.store.library import Library
from features.store.manifest import Manifest
from features.store.retention.trainings import is_training, model_keys
from features.store.runs.data import read_the_same_data

# The beginnings of the notes that those releases wrote.
NOTES = {
    "trained with labels on the same videos": caveats.TRAINED_ON_TEST_LABELS,
    "trained on the normal ones among the videos": caveats.TRAINED_ON_TEST_LABELS,
    "trained without labels on the same videos": caveats.TRAINED_ON_TEST_VIDEOS,
    "snapshot ": caveats.SNAPSHOT_FROM_TEST_LABELS,
}
FOLDS_NOTE = re.compile(r"cross-validated with (\d+) folds")
MISSING_VIDEOS = re.compile("; results are not comparable with published|could not be evaluated|the lists name")


def with_recovered_caveats(evaluation: Evaluation, recipes: Mapping[str, Any], dataset: str) -> Evaluation:
    """Add the caveats to each row. `recipes` maps the models' labels to their frozen recipes."""
    rows = (
        replace(row, caveats=_recover(row, evaluation, recipes.get(row.system), dataset)) for row in evaluation.rows
    )
    return replace(evaluation, rows=tuple(rows))


def with_missing_videos(evaluation: Evaluation) -> Evaluation:
    """Add a caveat to each row if the notes say that videos were missing or had failed."""
    if not any(MISSING_VIDEOS.search(note) for note in evaluation.notes):
        return evaluation
    rows = (replace(row, caveats=(*row.caveats, caveats.PART_OF_DATASET)) for row in evaluation.rows)
    return replace(evaluation, rows=tuple(rows))


def with_validation(evaluation: Evaluation, asked: Mapping[str, Any]) -> Evaluation:
    """Add the caveat to each row that lacks it, if the config's keys in `asked` score validation videos."""
    dataset = asked.get("dataset")
    if not isinstance(dataset, Mapping) or dataset.get("scored") != "validation":
        return evaluation
    if any(caveats.validation_videos(row.caveats) for row in evaluation.rows):
        return evaluation
    rows = (replace(row, caveats=(*row.caveats, caveats.ON_VALIDATION_VIDEOS)) for row in evaluation.rows)
    return replace(evaluation, rows=tuple(rows))


def with_folds(evaluation: Evaluation) -> Evaluation:
    """Add the caveat to each row that was cross-validated, and says so only in a note."""
    return replace(evaluation, rows=tuple(map(_with_folds, evaluation.rows)))


def with_shared_folds(evaluation: Evaluation, frozen: Mapping[str, Any]) -> Evaluation:
    """Add the caveat to the models whose own code ran all folds in one process, and to their fusions."""
    shared = {label for label, recipe in frozen.get("models", {}).items() if _has_shared_folds(recipe)}
    shared -= frozen.get("learned", {}).keys()
    fusions = {label for label, members in frozen.get("members", {}).items() if shared.intersection(members.values())}
    return _with_caveat(evaluation, shared | fusions, caveats.FOLDS_NOT_ISOLATED)


def _has_shared_folds(recipe: Mapping[str, Any]) -> bool:
    options = recipe["parameters"]
    if recipe["backend"] != "folds" or options.get("isolated"):
        return False
    return isinstance(options["folds"], int) and options["model"]["backend"] not in BUILTIN["model"]


def with_training_dataset(evaluation: Evaluation, manifest: Manifest, library: Library) -> Evaluation:
    """Add the caveat to the `learned` models of a run before 0.8.0."""
    learned = manifest.frozen.get("learned")
    if not learned or manifest.data_digest:
        return evaluation
    if any(caveats.is_trained_on_dataset(caveat) for row in evaluation.rows for caveat in row.caveats):
        return evaluation  # an earlier release has copied the manifest
    trainings = filter(is_training, library.selection.runs)
    training = next((each for each in trainings if model_keys(each) & model_keys(manifest)), None)
    if training is None:
        return _with_caveat(evaluation, learned, caveats.TRAINED_BY_ANOTHER_CONFIG)
    if read_the_same_data(training, manifest):
        return evaluation
    return _with_caveat(evaluation, learned, caveats.trained_on_dataset(", ".join(training.datasets)))


def _with_caveat(evaluation: Evaluation, models: Container[str], caveat: str) -> Evaluation:
    rows = (replace(row, caveats=(*row.caveats, caveat)) if row.system in models else row for row in evaluation.rows)
    return replace(evaluation, rows=tuple(rows))


def _with_folds(row: ResultRow) -> ResultRow:
    note = next(filter(None, map(FOLDS_NOTE.match, row.notes)), None)
    if note is None:
        return row
    split = "validation" if caveats.validation_videos(row.caveats) else "test"
    missing = [each for each in caveats.cross_validated(int(note[1]), split) if each not in row.caveats]
    return replace(row, caveats=(*missing, *row.caveats))


def _recover(row: ResultRow, evaluation: Evaluation, recipe: Mapping[str, Any] | None, dataset: str) -> tuple[str, ...]:
    if row.role == "oracle":
        return (caveats.USES_TEST_LABELS,)
    leaks = [caveat for start, caveat in NOTES.items() if any(note.startswith(start) for note in row.notes)]
    pattern = re.compile(rf"{re.escape(row.system)} reads (\S+) from a network with random weights")
    untrained = [found[1] for note in evaluation.notes if (found := pattern.match(note))]
    return (*leaks, *caveats.untrained_weights(untrained), *(_schedule(recipe, dataset) if recipe else ()))


def _schedule(recipe: Mapping[str, Any], dataset: str) -> list[str]:
    if recipe["backend"] == "folds":
        return _schedule(recipe["parameters"]["model"], dataset)
    # Those releases knew no schedule of a plug-in, and reading a store must not import one.
    if not names("model").get(recipe["backend"], "").startswith("features."):
        return []
    return caveats.shortened_schedule(
        find("model", recipe["backend"])._shortened_schedule(recipe["parameters"], dataset)
    )
