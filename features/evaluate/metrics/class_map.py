"""The mean over anomaly classes of the segment AP, for models that give scores per class.

`class_map` is the correct mean. `class_map_published` is what nwpu-zxr/VadCLIP @f643c91, src/utils/*_detectionMAP.py,
computes, with all its flaws. Only its input can differ: here, an interval ends with its video at the latest.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from features.datasets.base import NORMAL
from features.evaluate.metrics.frame_level import MetricValue
from features.evaluate.metrics.segment_map import (
    IOU_THRESHOLDS,
    TOP_FRAMES_DIVISOR,
    average_precisions,
    detect_segments,
    segment_aps,
)

CLASS_MAP = "class_map"
PUBLISHED_CLASS_MAP = "class_map_published"
CLASS_MAPS = (CLASS_MAP, PUBLISHED_CLASS_MAP)
PUBLISHED_DEFECT = "like VadCLIP's script, it also averages over the normal class"
NO_INTERVALS = np.zeros((0, 2), np.int64)


@dataclass(frozen=True)
class ClassVideo:
    """A video's scores and ground truth, by class.

    scores     class -> (frames,). All videos have the same classes
    intervals  class -> half-open intervals (n, 2). A normal video is one interval of the class `normal`
    """

    scores: Mapping[str, np.ndarray]
    intervals: Mapping[str, np.ndarray]


def metric_names(metric: str) -> list[str]:
    """Return the name of a mean over IoUs, and then its name at each IoU."""
    return [metric, *(f"{metric}_{iou}" for iou in IOU_THRESHOLDS.values())]


def undefined(metric: str, reason: str) -> dict[str, MetricValue]:
    """Return a metric without a value at any IoU."""
    return dict.fromkeys(metric_names(metric), MetricValue(None, reason))


def class_map(videos: Sequence[ClassVideo]) -> dict[str, MetricValue]:
    """Average the segment AP over the anomaly classes that occur. Returns the metrics by name."""
    classes = _anomaly_classes(videos)
    if reason := _why_undefined(videos, classes):
        return undefined(CLASS_MAP, reason)

    aps = [segment_aps(_scores_of(videos, name), _intervals_of(videos, name)) for name in classes]
    unused = ", ".join(repr(name) for name in videos[0].scores if name not in (*classes, NORMAL))
    note = f"the class mAP leaves out {unused}, which no evaluated frame has" if unused else ""
    return _by_iou(CLASS_MAP, np.mean(aps, axis=0), note)


def published_class_map(
    videos: Sequence[ClassVideo], classes: Sequence[str], detects_normal: bool
) -> dict[str, MetricValue]:
    """Average as VadCLIP's script does: over all `classes` of the benchmark, even absent ones, and the normal class.

    Unless the script `detects_normal` videos as segments, that class has an AP of 0.
    """
    counted = _anomaly_classes(videos)
    if counted and detects_normal:
        counted.append(NORMAL)
    if reason := _why_undefined(videos, counted):
        return undefined(PUBLISHED_CLASS_MAP, reason)

    averaged = [NORMAL, *classes]
    total = np.zeros(len(IOU_THRESHOLDS))
    for name in (name for name in averaged if name in videos[0].scores):
        intervals = _intervals_of(videos, name)
        confidence, hits = detect_segments([*map(_unless_suppressed, _scores_of(videos, name))], intervals)
        if not len(confidence):
            note = f"the published class mAP (flawed) is 0, since VadCLIP's script finds no segment of {name!r}"
            return _by_iou(PUBLISHED_CLASS_MAP, np.zeros_like(total), note)
        if name in counted and hits.any():
            # The script's sort leaves ties in an order that depends on the CPU. Here they keep that of the videos.
            ranks = 1 + np.argsort(np.argsort(-confidence, kind="stable"))
            total += average_precisions(ranks, hits, sum(map(len, intervals)))
    return _by_iou(PUBLISHED_CLASS_MAP, total / len(averaged))


def _unless_suppressed(scores: np.ndarray) -> np.ndarray:
    """Return no scores if the script proposes nothing: the mean of the highest is not positive, as with logits."""
    top = len(scores) // TOP_FRAMES_DIVISOR
    return scores if top and np.partition(scores, -top)[-top:].mean() > 0 else scores[:0]


def _anomaly_classes(videos: Sequence[ClassVideo]) -> list[str]:
    return sorted({name for video in videos for name, runs in video.intervals.items() if len(runs)} - {NORMAL})


def _why_undefined(videos: Sequence[ClassVideo], classes: Sequence[str]) -> str:
    """Return why there is no mean over these classes, or ""."""
    if not classes:
        return "no abnormal frame"
    scored = videos[0].scores
    if missing := [name for name in classes if name not in scored]:
        return f"the model scores no class {', '.join(map(repr, missing))}, only {', '.join(map(repr, scored))}"
    return ""


def _scores_of(videos: Sequence[ClassVideo], name: str) -> list[np.ndarray]:
    return [video.scores[name].astype(np.float64) for video in videos]


def _intervals_of(videos: Sequence[ClassVideo], name: str) -> list[np.ndarray]:
    return [video.intervals.get(name, NO_INTERVALS) for video in videos]


def _by_iou(metric: str, aps: np.ndarray, note: str = "") -> dict[str, MetricValue]:
    values = [MetricValue(float(aps.mean()), note=note), *(MetricValue(float(ap)) for ap in aps)]
    return dict(zip(metric_names(metric), values, strict=True))
