"""The caveats that all results share, which a page states once instead of beside every number."""

import re
from collections.abc import Sequence
from dataclasses import replace

from features.evaluate._caveats import ground_truth, has_identical_seeds, saw_test_labels
from features.evaluate.evaluation import ResultRow
from features.report.data import ModelInfo, ReportData

# Caveats on the input. It is enough that all models share them, since baselines without input never have them.
OF_INPUT = re.compile(r"ground-truth .*|.* training videos")
GROUND_TRUTH_NOTICE = "Ground truth:"  # starts the run's own explanation, which replaces that shared caveat
UNTRAINED_NOTICE = "Untrained:"  # starts the run's explanation of random weights
UNTRAINED_ROW = ", untrained"  # follows the name of such a feature in the table of work


def shared_caveats(rows: Sequence[ResultRow]) -> list[str]:
    """Return the caveats of every row. Those that decide a ranking or a verdict stay in their rows."""
    common = (caveat for row in rows[:1] for caveat in row.caveats if all(caveat in each.caveats for each in rows))
    return [caveat for caveat in common if not saw_test_labels([caveat]) and not has_identical_seeds([caveat])]


def state_once(data: ReportData, of_input: bool = True) -> tuple[ReportData, list[str]]:
    """Remove the shared caveats from a report's rows, and return sentences that state them."""
    rows = data.evaluation.rows
    of_all = shared_caveats(rows)
    of_models = shared_caveats([row for row in rows if row.role == "model"]) if of_input else []
    of_models = [caveat for caveat in of_models if OF_INPUT.fullmatch(caveat) and caveat not in of_all]
    shared = {*of_all, *of_models}
    has_baselines = any(row.role != "model" and set(row.caveats).intersection(of_models) for row in rows)
    exact = [caveat for caveat in of_models if caveat.startswith("ground-truth")]
    notices = [notice for notice in data.caveats if exact and notice.startswith(GROUND_TRUTH_NOTICE)]
    explained = [notice + " Baselines read them too." * has_baselines for notice in notices]
    if explained:
        of_models, has_baselines = [caveat for caveat in of_models if caveat not in exact], False
    subjects = {"all results": of_all, "all models" + ", and baselines with the same input" * has_baselines: of_models}

    def without(info: ModelInfo) -> ModelInfo:
        return replace(
            info, ground_truth=tuple(name for name in info.ground_truth if ground_truth([name])[0] not in shared)
        )

    kept = tuple(replace(row, caveats=tuple(each for each in row.caveats if each not in shared)) for row in rows)
    data = replace(
        data,
        caveats=[notice for notice in data.caveats if notice not in notices],
        evaluation=replace(data.evaluation, rows=kept),
        models=list(map(without, data.models)),
        baselines=list(map(without, data.baselines)),
    )
    sentences = [f"Caveat for {subject}: {'; '.join(caveats)}." for subject, caveats in subjects.items() if caveats]
    return data, [*explained, *sentences]
