"""Released functions of the report's tables and summary."""

from collections.abc import Sequence
from dataclasses import replace

from features.evaluate.evaluation import ResultRow
from features.report.data import ReportData
from features.report.results import ResultTable, format_auc_summary, group_by_protocol, group_by_seed, sort_by_auc


def protocol_tables(data: ReportData) -> list[ResultTable[ResultRow]]:
    """Build one table per protocol. Notes on the whole evaluation are attached to each model's row."""
    general_notes = (*data.evaluation.notes, *data.evaluation.warnings)
    result = []
    for protocol, rows in group_by_protocol(data.evaluation):
        annotated_rows = [
            replace(row, notes=(*row.notes, *general_notes)) if row.role == "model" else row for row in rows
        ]
        result.append(ResultTable(sort_by_auc(annotated_rows), rows, protocol))
    return result


def seed_tables(data: ReportData) -> list[ResultTable[ResultRow]]:
    """Build one table per protocol with a row of means for each family that has several seeds."""
    result = []
    for protocol, rows in group_by_protocol(data.evaluation):
        multi_seed = {each.mean.system: each for each in group_by_seed(rows, data.models) if len(each.members) > 1}
        if multi_seed:
            result.append(
                ResultTable(sort_by_auc([each.mean for each in multi_seed.values()]), rows, protocol, multi_seed)
            )
    return result


def closing_lines(data: ReportData, next_step: Sequence[str]) -> list[str]:
    """Return the end of the summary: the AUC of each model after the first, the caveats, and what to try next."""
    others = (format_auc_summary(data, model.name) for model in data.models[1:])
    return [*filter(None, others), *data.caveats, *(["", *next_step] if next_step else [])]
