"""Which metrics lead a report, and the columns that only exports have."""

from collections.abc import Iterable, Sequence

from features.evaluate._video_level import VIDEO_LEVEL_AUC
from features.evaluate.evaluation import ResultRow
from features.report.columns import HEADLINE_METRIC, MetricColumn, find_metric, metric_result, metric_value

# What papers report beside the micro AUC. The first two are shown even if they are undefined.
PAPER_METRICS = ("ap", "auc_abnormal", VIDEO_LEVEL_AUC)


def headline_metric(row: ResultRow | None) -> MetricColumn:
    """Return the metric that ranks a row's evaluation: the micro AUC, unless only whole videos are labelled."""
    return find_metric(row.uncertainty.metric) if row and row.uncertainty else HEADLINE_METRIC


def headline_name(row: ResultRow) -> str:
    """Return the name of that metric within a sentence."""
    title = headline_metric(row).title
    return title[0].lower() + title[1:]


def summary_metrics(rows: Sequence[ResultRow]) -> list[MetricColumn]:
    """Return the columns of a short results table."""
    first = headline_metric(next(iter(rows), None))
    others = [find_metric(key) for key in PAPER_METRICS if any(key in row.metrics for row in rows)]
    return [first, *others] if first is HEADLINE_METRIC else [first]


def undefined_notes(rows: Sequence[ResultRow], metrics: Iterable[MetricColumn]) -> list[str]:
    """Give the reason for each metric that no row has."""
    return [
        f"{metric.title} is undefined: {metric_result(rows[0], metric).reason}."
        for metric in metrics
        if rows and all(metric_value(row, metric) is None for row in rows) and metric_result(rows[0], metric).reason
    ]
