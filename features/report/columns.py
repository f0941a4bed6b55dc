"""The columns of result tables: which metrics a page shows, and how it explains them."""

from dataclasses import dataclass

from features.evaluate.evaluation import Evaluation, Place, Row
from features.evaluate.metrics import Figure
from features.validation import only_known


@dataclass(frozen=True)
class Metric:
    """A column of a table.

    key       the metric's name in `Row.metrics`
    text      its entry in the glossary
    always    in every table; other metrics only if any row has them
    compared  whether models have to beat baselines in it: a system that never alarms has no false alarms
    """

    key: str
    title: str
    text: str
    more_is_better: bool = True
    always: bool = False
    compared: bool = True


METRICS = (
    Metric("micro_auc", "Micro AUC", "Area under the ROC curve of all frames of all test videos pooled.", always=True),
    Metric(
        "auc_abnormal",
        "AUC, abnormal videos",
        "Micro AUC over the abnormal videos alone: whether an anomaly is found within its video. One half is guessing.",
    ),
    Metric(
        "macro_auc",
        "Macro AUC",
        "Mean of the AUCs of the videos that have both normal and abnormal frames.",
        always=True,
    ),
    Metric(
        "camera_auc",
        "AUC by camera",
        "Mean of the AUCs of single cameras. Unlike the micro AUC, it does not ask that their scores have one scale.",
    ),
    Metric(
        "ap",
        "AP",
        "Average precision: the precision at each recall, weighted by its gain, of all frames pooled.",
        always=True,
    ),
    Metric(
        "ap_trapezoid",
        "AP, trapezoid",
        "Area under the precision-recall curve joined by straight lines, as papers on XD-Violence report AP.",
    ),
    Metric(
        "eer",
        "EER",
        "Equal error rate: where false alarms and misses are equally frequent; less is better.",
        more_is_better=False,
        always=True,
    ),
    Metric(
        "far_normal",
        "FAR, normal videos",
        "Share of the frames of normal videos that score 0.5 or more; of scores in 0..1 only; less is better.",
        more_is_better=False,
        compared=False,
    ),
    Metric(
        "far",
        "FAR",
        "Share of all normal frames that score 0.5 or more, of any video; less is better.",
        more_is_better=False,
        compared=False,
    ),
    Metric("f1", "F1", "Best F1 over all thresholds: chosen with the labels, so an upper bound."),
    Metric(
        "f1_elsewhere",
        "F1, others' threshold",
        "F1 where the threshold of each video is the one that is best on the others.",
    ),
)
HEADLINE = METRICS[0]
PLACES = (
    Metric("rbdc", "RBDC", "Region-based detection: share of abnormal regions met, over false regions per frame."),
    Metric(
        "tbdc", "TBDC", "Track-based detection: share of anomalies met in a tenth of their frames, in the same way."
    ),
    Metric("pixel_auc", "Pixel AUC", "AUC where an abnormal frame counts once 40 % of its abnormal pixels are marked."),
    Metric("pixel_eer", "Pixel EER", "Equal error rate of the same criterion; less is better.", False),
    Metric(
        "cell_ap", "Cell AP", "Average precision of the cells of a grid. A cell is abnormal if half of its pixels are."
    ),
    Metric("cell_f1", "Cell F1", "F1 of the same cells, with the threshold that is best on the other videos."),
    Metric("attention", "Attention", "Share of the model's attention that lies on the anomaly, in abnormal frames."),
)


def find_metric(name: str) -> Metric:
    """The metric of this name. Raises ConfigError with the nearest one."""
    known = {metric.key: metric for metric in METRICS}
    only_known("the table", [name], known, "metric")
    return known[name]


def columns(evaluation: Evaluation) -> tuple[Metric, ...]:
    """The metrics to show."""
    return tuple(
        metric
        for metric in METRICS
        if metric.always or any(value_of(row, metric) is not None for row in evaluation.rows)
    )


def place_columns(evaluation: Evaluation) -> tuple[Metric, ...]:
    """The metrics of places that any system has."""
    return tuple(metric for metric in PLACES if any(metric.key in place.metrics for place in evaluation.places))


def figure_of(row: Row | Place, metric: Metric) -> Figure:
    """The row's figure in a column."""
    return row.metrics.get(metric.key, Figure())


def value_of(row: Row | Place, metric: Metric) -> float | None:
    """The value of the row's figure in a column; None if it is undefined."""
    return figure_of(row, metric).value


def better(value: float, than: float, metric: Metric) -> bool:
    """Whether `value` beats `than`; a tie does not."""
    return value > than if metric.more_is_better else value < than
