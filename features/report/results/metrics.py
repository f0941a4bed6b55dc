"""Which metrics lead a report, and the columns that only exports have."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from features.evaluate.evaluation import ResultRow
from features.evaluate.metrics.classification import CLASS_ACCURACY
from features.evaluate.metrics.intervals import Uncertainty
from features.evaluate.metrics.video_level import VIDEO_LEVEL_AUC
from features.report.results.class_maps import defined_class_maps
from features.report.results.columns import HEADLINE_METRIC, MetricColumn, find_metric, metric_result, metric_value

# What papers report beside the micro AUC. The first two are shown even if they are undefined.
PAPER_METRICS = ("ap", "auc_abnormal", VIDEO_LEVEL_AUC)


def headline_uncertainty(row: ResultRow | None) -> Uncertainty | None:
    """Return the intervals of the metric that ranks a row's evaluation."""
    return (row.uncertainty.headline or row.uncertainty) if row and row.uncertainty else None


def headline_metric(row: ResultRow | None) -> MetricColumn:
    """Return the metric that ranks a row's evaluation: its AUC, or the AP if the benchmark leads with that."""
    uncertainty = headline_uncertainty(row)
    return find_metric(uncertainty.metric) if uncertainty else HEADLINE_METRIC


def ranked_by_auc(row: ResultRow) -> ResultRow:
    """Return the row with the AUC as its headline, whatever the benchmark. The intervals in exports refer to it."""
    own, of_family = (each and replace(each, headline=None) for each in (row.uncertainty, row.family_uncertainty))
    return replace(row, uncertainty=own, family_uncertainty=of_family)


def auc_metric(row: ResultRow | None) -> MetricColumn:
    """Return a row's AUC: the micro AUC, unless only whole videos are labelled."""
    return find_metric(row.uncertainty.metric) if row and row.uncertainty else HEADLINE_METRIC


def headline_name(row: ResultRow) -> str:
    """Return the name of that metric within a sentence."""
    title = headline_metric(row).title
    return title if title.isupper() else title[0].lower() + title[1:]


def summary_metrics(rows: Sequence[ResultRow]) -> list[MetricColumn]:
    """Return the columns of a short results table."""
    first = headline_metric(next(iter(rows), None))
    keys = [first.key] if first.key == VIDEO_LEVEL_AUC else [first.key, HEADLINE_METRIC.key, *PAPER_METRICS]
    others = [key for key in (*keys, CLASS_ACCURACY) if any(key in row.metrics for row in rows)]
    return [find_metric(key) for key in dict.fromkeys([first.key, *others])] + defined_class_maps(rows)


def undefined_notes(rows: Sequence[ResultRow], metrics: Iterable[MetricColumn]) -> list[str]:
    """Give the reason for each metric that no row has."""
    return [
        f"{metric.title} is undefined: {metric_result(rows[0], metric).reason}."
        for metric in metrics
        if rows and all(metric_value(row, metric) is None for row in rows) and metric_result(rows[0], metric).reason
    ]
