"""The caveats that all results share, which a page states once instead of beside every number."""

import re
from collections.abc import Sequence
from dataclasses import replace

from features.evaluate.caveats import ground_truth, has_identical_seeds, saw_test_labels
from features.evaluate.evaluation import ResultRow
from features.report.data import ModelInfo, ReportData

# Caveats on the input. It is enough that all models share them, since baselines without input never have them.
OF_INPUT = re.compile(r"ground-truth .*|.* training videos")
GROUND_TRUTH_NOTICE = "Ground truth:"  # starts the run's own explanation, which replaces that shared caveat
UNTRAINED_NOTICE = "Untrained:"  # starts the run's explanation of random weights
UNTRAINED_ROW = ", untrained"  # follows the name of such a feature in the table of work


def shared_caveats(rows: Sequence[ResultRow]) -> list[str]:
    """Return the caveats of every row. Those that decide a ranking or a verdict stay in their rows."""
    if not rows:
        return []

    common = (caveat for caveat in rows[0].caveats if all(caveat in each.caveats for each in rows))
    return [caveat for caveat in common if not saw_test_labels([caveat]) and not has_identical_seeds([caveat])]


def state_once(data: ReportData, of_input: bool = True) -> tuple[ReportData, list[str]]:
    """Remove the shared caveats from a report's rows, and return sentences that state them."""
    rows = data.evaluation.rows
    of_all = shared_caveats(rows)
    of_models = _input_caveats(rows, of_all) if of_input else []
    notices = []
    if any(map(_is_ground_truth, of_models)):
        notices = [notice for notice in data.caveats if notice.startswith(GROUND_TRUTH_NOTICE)]

    sentences = _describe_caveats(rows, of_all, of_models, notices)
    return _without_caveats(data, {*of_all, *of_models}, notices), sentences


def _input_caveats(rows: Sequence[ResultRow], of_all: Sequence[str]) -> list[str]:
    """Return the caveats on the input that all models share, except those of all rows."""
    of_models = shared_caveats([row for row in rows if row.role == "model"])
    return [caveat for caveat in of_models if OF_INPUT.fullmatch(caveat) and caveat not in of_all]


def _is_ground_truth(caveat: str) -> bool:
    return caveat.startswith("ground-truth")


def _describe_caveats(
    rows: Sequence[ResultRow], of_all: Sequence[str], of_models: Sequence[str], notices: Sequence[str]
) -> list[str]:
    """Word the shared caveats. The run's own `notices` replace the models' caveats on ground truth."""
    has_baselines = any(row.role != "model" and set(row.caveats).intersection(of_models) for row in rows)
    sentences = list(notices)
    subject = "all models"
    if notices:
        of_models = [caveat for caveat in of_models if not _is_ground_truth(caveat)]
        if has_baselines:
            sentences = [f"{notice} Baselines read them too." for notice in notices]
    elif has_baselines:
        subject = "all models, and baselines with the same input"

    if of_all:
        sentences.append(f"Caveat for all results: {'; '.join(of_all)}.")
    if of_models:
        sentences.append(f"Caveat for {subject}: {'; '.join(of_models)}.")
    return sentences


def _without_caveats(data: ReportData, shared: set[str], notices: Sequence[str]) -> ReportData:
    """Remove caveats from a report's rows, models and baselines, and `notices` from the report itself."""

    def strip_row(row: ResultRow) -> ResultRow:
        return replace(row, caveats=tuple(caveat for caveat in row.caveats if caveat not in shared))

    def strip_info(info: ModelInfo) -> ModelInfo:
        kept = tuple(name for name in info.ground_truth if ground_truth([name])[0] not in shared)
        return replace(info, ground_truth=kept)

    return replace(
        data,
        caveats=[notice for notice in data.caveats if notice not in notices],
        evaluation=replace(data.evaluation, rows=tuple(map(strip_row, data.evaluation.rows))),
        models=list(map(strip_info, data.models)),
        baselines=list(map(strip_info, data.baselines)),
    )
