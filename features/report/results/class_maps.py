"""What accompanies the segment mAP by class: the defect of its published form, and why a model has no value."""

from collections.abc import Iterable, Sequence

from features.evaluate.evaluation import ResultRow
from features.evaluate.metrics.class_map import CLASS_MAP, CLASS_MAPS, PUBLISHED_CLASS_MAP, PUBLISHED_DEFECT
from features.report.results.columns import MetricColumn, find_metric, metric_result, metric_value

DEFECT_NOTE = f"The published class mAP is flawed: {PUBLISHED_DEFECT}."
# The field that marks the published metric in CSV and JSON, where it has no title.
CAVEAT_FIELD = f"{PUBLISHED_CLASS_MAP}_caveat"


def defined_class_maps(rows: Sequence[ResultRow]) -> list[MetricColumn]:
    """Return those of the two metrics for which any row has a value."""
    metrics = map(find_metric, CLASS_MAPS)
    return [metric for metric in metrics if any(metric_value(row, metric) is not None for row in rows)]


def defect_notes(shown: Iterable[str]) -> list[str]:
    """Return the note on the published metric, if it is among the `shown` keys."""
    return [DEFECT_NOTE] if PUBLISHED_CLASS_MAP in shown else []


def caveat_fields(row: ResultRow) -> dict[str, str]:
    """Return the field that marks the published metric as flawed, if a row has that metric."""
    return {CAVEAT_FIELD: f"flawed: {PUBLISHED_DEFECT}"} if PUBLISHED_CLASS_MAP in row.metrics else {}


def class_map_notes(rows: Sequence[ResultRow]) -> list[str]:
    """Return the sentences under a short table: the defect, and each reason why a metric is undefined."""
    undefined: dict[tuple[str, str], list[str]] = {}
    for row in rows:
        if reason := metric_result(row, find_metric(CLASS_MAP)).reason:
            undefined.setdefault(("class mAP", reason), []).append(row.system)
        elif reason := metric_result(row, find_metric(PUBLISHED_CLASS_MAP)).reason:
            undefined.setdefault(("published class mAP (flawed)", reason), []).append(row.system)

    reasons = [f"The {name} of {', '.join(models)} is undefined: {why}." for (name, why), models in undefined.items()]
    return [*defect_notes(metric.key for metric in defined_class_maps(rows)), *reasons]
