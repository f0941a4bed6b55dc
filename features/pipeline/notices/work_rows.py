"""The table of what a run computed and reused. It is apart from the report, whose imports take a second."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

import numpy as np

from features.pipeline.state.dataset.selection import VideoSelection
from features.pipeline.state.evaluation.caveats import untrained_features
from features.pipeline.state.evaluation.key import evaluation_key, resolve_evaluation, select_evaluated_videos
from features.pipeline.state.receipts import Receipt
from features.pipeline.state.report_outputs import share_reports
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.report.data import WorkStats
from features.report.results.caveats.shared import UNTRAINED_ROW
from features.utils.files.atomic import write_text


def work_rows(run: Run, done: Sequence[Receipt], evaluation: str) -> list[WorkStats]:
    """Return one row per feature and step: what this run computed according to its receipts, and what it reused."""
    rows = []
    for name, recipe in run.stages.features.items():
        stored = np.flatnonzero(run.present[name]).tolist()
        keys = [run.keys[name][row] for row in stored]
        selection = VideoSelection(stored, {row: failure.reason for row, failure in run.failed[name].items()})
        work = _work_row(run, done, name, recipe.kind, keys, [selection])
        rows.append(replace(work, feature=name + UNTRAINED_ROW) if untrained_features(run, [name]) else work)
    if models := run.stages.models:
        trained = (ModelData(run, stage).trained_on for stage in models)
        scored = (ModelData(run, stage).scored for stage in models)
        model_keys = {ModelData(run, stage).model_key for stage in models}
        scores_keys = {ModelData(run, stage).scores_key for stage in models}
        rows.append(_work_row(run, done, "train", "model", model_keys, trained))
        rows.append(_work_row(run, done, "score", "scores", scores_keys, scored))
    evaluated = select_evaluated_videos(resolve_evaluation(run.config, run.stages, run.videos.listed), run)
    return [*rows, _work_row(run, done, "evaluate", "evaluation", [evaluation], [evaluated])]


def record_reuse(run: Run) -> list[WorkStats]:
    """Replace the work table in `summary.txt` with that of a run that reused everything, and return its rows."""
    from features.report.summary import COLUMNS, work_table

    file = run.config.work / "summary.txt"
    rows = work_rows(run, [], evaluation_key(run))
    table = "\n".join(work_table(rows))
    paragraphs = file.read_text(encoding="utf-8").removesuffix("\n").split("\n\n")
    updated = [table if tuple(text.partition("\n")[0].split()) == COLUMNS else text for text in paragraphs]
    write_text(file, "\n\n".join(updated) + "\n")
    share_reports(run.config.work)
    return rows


def _work_row(
    run: Run, done: Sequence[Receipt], rule: str, kind: str, keys: Collection[str], selections: Iterable[VideoSelection]
) -> WorkStats:
    """Build the row of a feature or step. A video counts as used if it failed in none of the selections."""
    rule_receipts = [receipt for receipt in done if receipt.rule == rule]
    computed = sum(len(receipt.computed) for receipt in rule_receipts)
    seconds = sum(receipt.seconds for receipt in rule_receipts)
    size = sum(run.store.size(kind, key) for key in set(keys))
    listed = list(selections)
    failed = {row for selection in listed for row in selection.failed}
    used = {row for selection in listed for row in selection.used} - failed
    reused = max(0, len(keys) - computed)
    return WorkStats(rule, computed, reused, len(failed), seconds, size, len(used), len(used) + len(failed))
