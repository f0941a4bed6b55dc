"""Columns of the result tables: the metrics shown and their glossary entries."""

from dataclasses import dataclass

from features.evaluate.evaluation import Evaluation, LocalisationResult, ResultRow
from features.evaluate.metrics.class_map import CLASS_MAP, PUBLISHED_CLASS_MAP, PUBLISHED_DEFECT
from features.evaluate.metrics.frame_level import MetricValue
from features.validation import require_known


@dataclass(frozen=True)
class MetricColumn:
    """A metric column of a result table.

    key       name of the metric in `ResultRow.metrics`
    text      glossary entry
    always    whether to show the column even if no row has a value
    compared  whether models are compared with baselines on it. False for false alarm rates, which a scorer minimises by
              never raising an alarm
    """

    key: str
    title: str
    text: str
    more_is_better: bool = True
    always: bool = False
    compared: bool = True


METRICS = (
    MetricColumn(
        "micro_auc", "Micro AUC", "Frame-level area under the ROC curve, pooled over all evaluated videos.", always=True
    ),
    MetricColumn(
        "auc_abnormal",
        "AUC, abnormal videos",
        "Micro AUC on the abnormal videos only, which measures temporal localisation. Chance level is 50 %.",
    ),
    MetricColumn(
        "macro_auc",
        "Macro AUC",
        "Mean per-video AUC, over the videos that have both normal and abnormal frames.",
        always=True,
    ),
    MetricColumn(
        "camera_auc",
        "AUC by camera",
        "Mean per-camera AUC. Unlike the micro AUC, it does not require scores to be comparable across cameras.",
    ),
    MetricColumn(
        "ap",
        "AP",
        "Average precision: precision at each threshold, weighted by the gain in recall, pooled over all frames.",
        always=True,
    ),
    MetricColumn(
        "ap_trapezoid",
        "AP, trapezoid",
        "Area under the precision-recall curve with linear interpolation, which XD-Violence papers report as AP.",
    ),
    MetricColumn(
        "eer",
        "EER",
        "Equal error rate: the point where the false positive and false negative rates are equal. Lower is better.",
        more_is_better=False,
        always=True,
    ),
    MetricColumn(
        "far_normal",
        "FAR, normal videos",
        "False alarm rate: the fraction of frames in normal videos that score 0.5 or more. Only defined for scores "
        "between 0 and 1. Lower is better.",
        more_is_better=False,
        compared=False,
    ),
    MetricColumn(
        "far",
        "FAR",
        "False alarm rate: the fraction of normal frames in all videos that score 0.5 or more. Lower is better.",
        more_is_better=False,
        compared=False,
    ),
    MetricColumn(
        "f1", "F1", "Best F1 over all thresholds. An upper bound, because the threshold is tuned on the test labels."
    ),
    MetricColumn(
        "f1_elsewhere",
        "F1, leave-one-out",
        "F1 with each video's threshold tuned on all other videos.",
    ),
    MetricColumn(
        "video_level_auc",
        "Video-level AUC",
        "Area under the ROC curve of each video's highest score against whether the video has an anomaly.",
    ),
    MetricColumn(
        "segment_map",
        "Segment mAP, one class",
        "Average precision of temporal segments, averaged over the IoU thresholds 0.1 to 0.5. All anomalies count as "
        "one class, so it is not comparable with a mean over anomaly classes.",
    ),
    MetricColumn(
        "padded_macro_auc",
        "Macro AUC, padded",
        "AI-VAD's macro AUC: each video gets one more normal frame that scores 0, and one more abnormal frame with the "
        "highest score. It is not comparable with the macro AUC.",
    ),
    MetricColumn("class_accuracy", "Class accuracy", "Fraction of the videos whose class is predicted correctly."),
    MetricColumn(
        "window_class_accuracy",
        "Class accuracy, windows",
        "Fraction of the windows of clips that are given their video's class, as in the reference code of LAD2000.",
    ),
    MetricColumn(
        CLASS_MAP,
        "Class mAP",
        "Average precision of the temporal segments of each anomaly class, averaged over the classes and the IoU "
        "thresholds 0.1 to 0.5. It ignores the protocol.",
    ),
    MetricColumn(
        PUBLISHED_CLASS_MAP,
        "Class mAP, as published (flawed)",  # every table shows the title, and not all have notes
        f"Known defect: {PUBLISHED_DEFECT}. On UCF-Crime, that class always gets 0; on XD-Violence, each normal video "
        "is a segment to detect. Use it only to compare with papers that do the same.",
    ),
)
HEADLINE_METRIC = METRICS[0]
LOCALISATION_METRICS = (
    MetricColumn(
        "rbdc",
        "RBDC",
        "Region-based detection criterion: the fraction of anomalous regions detected, integrated over false positive "
        "regions per frame.",
    ),
    MetricColumn(
        "tbdc",
        "TBDC",
        "Track-based detection criterion: like RBDC, but counts the anomalies detected in at least 10 % of their "
        "frames.",
    ),
    MetricColumn(
        "pixel_auc",
        "Pixel AUC",
        "Pixel-level AUC: an abnormal frame counts as detected once 40 % of its abnormal pixels are marked.",
    ),
    MetricColumn("pixel_eer", "Pixel EER", "Equal error rate under the pixel-level criterion. Lower is better.", False),
    MetricColumn(
        "cell_ap", "Cell AP", "Average precision over grid cells. A cell is abnormal if half of its pixels are."
    ),
    MetricColumn("cell_f1", "Cell F1", "F1 over grid cells, with each video's threshold tuned on all other videos."),
    MetricColumn(
        "attention", "Attention", "Fraction of the model's attention that falls on the anomaly in abnormal frames."
    ),
)


def find_metric(name: str) -> MetricColumn:
    """Look up a metric by key. Raises ConfigError, suggesting the closest match, if it is unknown."""
    by_key = {metric.key: metric for metric in (*METRICS, *LOCALISATION_METRICS)}
    require_known("the table", [name], by_key, "metric")
    return by_key[name]


def metric_columns(evaluation: Evaluation) -> tuple[MetricColumn, ...]:
    """Return the frame-level metrics to show for an evaluation."""
    return tuple(
        metric
        for metric in METRICS
        if metric.always or any(metric_value(row, metric) is not None for row in evaluation.rows)
    )


def localisation_columns(evaluation: Evaluation) -> tuple[MetricColumn, ...]:
    """Return the localisation metrics that at least one scorer has."""
    return tuple(
        metric for metric in LOCALISATION_METRICS if any(metric.key in place.metrics for place in evaluation.places)
    )


def metric_result(row: ResultRow | LocalisationResult, metric: MetricColumn) -> MetricValue:
    """Return a row's result for a metric, which is undefined if the row lacks it."""
    return row.metrics.get(metric.key, MetricValue())


def metric_value(row: ResultRow | LocalisationResult, metric: MetricColumn) -> float | None:
    """Return a row's value for a metric, or None if it is undefined."""
    return metric_result(row, metric).value


def is_better(value: float, than: float, metric: MetricColumn) -> bool:
    """Return whether `value` is strictly better than `than` for this metric."""
    return value > than if metric.more_is_better else value < than
