"""Frame-level metrics. An undefined metric is None with a reason, never NaN.

All curves of a set of frames come from one sort. They equal scikit-learn's bit for bit, which the tests check.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

# Label of an unlabelled frame. The other labels are 1 (anomalous) and 0 (normal).
UNKNOWN_LABEL = -1
# Threshold of the false alarm rate, for scores that are probabilities (Sultani 2018, AR-Net 2020).
FAR_THRESHOLD = 0.5
# Number of candidate thresholds.
NUM_THRESHOLDS = 1000


@dataclass(frozen=True)
class MetricValue:
    """The result of one metric: a `value`, or None with a `reason`. `note` is an optional caveat."""

    value: float | None = None
    reason: str = ""
    note: str = ""


@dataclass(frozen=True)
class LabelledFrames:
    """The labels (1 anomalous, 0 normal) and scores of a set of frames."""

    labels: np.ndarray
    scores: np.ndarray

    @classmethod
    def known(cls, labels: np.ndarray, scores: np.ndarray) -> LabelledFrames:
        """Keep only the frames whose label is known."""
        keep = labels != UNKNOWN_LABEL
        return cls(labels[keep], scores[keep])

    @cached_property
    def one_class(self) -> str:
        """The reason why metrics are undefined, or "" if both classes are present."""
        if len(self.labels) == 0:
            return "no frame with a known label"
        if self.labels.all():
            return "only abnormal frames"
        return "" if self.labels.any() else "only normal frames"

    @cached_property
    def _ranked(self) -> _Ranked:
        """The frames of each class at each distinct score. A clip's frames share a score, and are sorted as one."""
        labels, scores = self.labels, self.scores
        changes = np.ones(len(labels), bool)
        changes[1:] = (labels[1:] != labels[:-1]) | (scores[1:] != scores[:-1])
        starts = np.flatnonzero(changes)
        frames = np.diff(starts, append=len(labels))
        return _Ranked.of(scores[starts], frames * (labels[starts] == 1), frames)

    @cached_property
    def roc(self) -> tuple[np.ndarray, np.ndarray]:
        """The ROC curve (FPR, TPR) from (0, 0) to (1, 1), with a point for every distinct score."""
        return _rates(*self._ranked.positives())

    @cached_property
    def corners(self) -> tuple[np.ndarray, np.ndarray]:
        """The ROC curve (FPR, TPR) without collinear points."""
        return _corners(*self._ranked.positives())

    @cached_property
    def _precision_recall(self) -> tuple[np.ndarray, np.ndarray]:
        """The precision and the recall at each distinct score, from the lowest, and then (1, 0)."""
        false, true = self._ranked.positives()
        return np.append((true / (true + false))[::-1], 1.0), np.append((true / true[-1])[::-1], 0.0)


class _Ranked(NamedTuple):
    """The distinct scores of some frames, ascending, and the int64 counts of abnormal and all frames at each."""

    scores: np.ndarray
    abnormal: np.ndarray
    frames: np.ndarray

    @classmethod
    def of(cls, scores: np.ndarray, abnormal: np.ndarray, frames: np.ndarray, presorted: bool = False) -> _Ranked:
        """Sort counts by score, and add up those of equal scores. `presorted` ones have a few ascending stretches."""
        if not len(scores):
            return cls(scores, abnormal, frames)
        order = np.argsort(scores, kind="stable" if presorted else None)
        scores, abnormal, frames = scores[order], abnormal[order], frames[order]
        if not np.isfinite(scores[[0, -1]]).all():
            raise ValueError("the scores contain NaN or infinity")
        starts = np.flatnonzero(np.append(True, scores[1:] != scores[:-1]))
        if len(starts) == len(scores):
            return cls(scores, abnormal, frames)
        return cls(scores[starts], np.add.reduceat(abnormal, starts), np.add.reduceat(frames, starts))

    @classmethod
    def pooled(cls, parts: Iterable[_Ranked], presorted: bool = False) -> _Ranked:
        """Rank the frames of several parts together."""
        empty = cls(np.zeros(0), np.zeros(0, np.int64), np.zeros(0, np.int64))
        scores, abnormal, frames = map(np.concatenate, zip(empty, *parts, strict=True))
        return cls.of(scores, abnormal, frames, presorted)

    def positives(self) -> tuple[np.ndarray, np.ndarray]:
        """Return the false and the true positives at each score, from the highest, int64 (scores,)."""
        true = np.cumsum(self.abnormal[::-1])
        return np.cumsum(self.frames[::-1]) - true, true

    def auc(self) -> MetricValue:
        """Compute the AUC, as the function `auc` does."""
        abnormal, frames = self.abnormal.sum(), self.frames.sum()
        if not 0 < abnormal < frames:
            return auc(LabelledFrames(self.abnormal[:1] > 0, self.scores[:1]))  # which gives the reason
        fpr, tpr = _corners(*self.positives())
        return MetricValue(float(np.trapezoid(tpr, fpr)))


def _pool_ranked(videos: Iterable[LabelledFrames]) -> _Ranked:
    """Rank these videos together, which is quicker than joining their frames."""
    return _Ranked.pooled(video._ranked for video in videos)


def _corners(false: np.ndarray, true: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    kept = np.ones(len(true), bool)
    kept[1:-1] = (np.diff(false, 2) != 0) | (np.diff(true, 2) != 0)
    return _rates(false[kept], true[kept])


def _rates(false: np.ndarray, true: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    return np.append(0.0, false) / false[-1], np.append(0.0, true) / true[-1]


def auc(frames: LabelledFrames) -> MetricValue:
    """Compute the area under the ROC curve. Bit-identical to `roc_auc_score`."""
    if frames.one_class:
        return MetricValue(None, frames.one_class)
    fpr, tpr = frames.corners
    return MetricValue(float(np.trapezoid(tpr, fpr)))


def average_precision(frames: LabelledFrames) -> MetricValue:
    """Compute the average precision (AP), with anomalous frames as the positive class."""
    if frames.one_class:
        return MetricValue(None, frames.one_class)
    precision, recall = frames._precision_recall
    return MetricValue(float(-np.sum(np.diff(recall) * precision[:-1])))


def trapezoid_precision(frames: LabelledFrames) -> MetricValue:
    """Compute the trapezoidal area under the precision-recall curve, which differs slightly from the AP.

    XD-Violence reports this as AP (Roc-Ng/XDVioDet @f846d8c, test.py).
    """
    if frames.one_class:
        return MetricValue(None, frames.one_class)
    return MetricValue(float(-np.trapezoid(*frames._precision_recall)))


def equal_error_rate(frames: LabelledFrames) -> MetricValue:
    """Compute the equal error rate (EER), interpolating the ROC curve where FPR equals FNR."""
    if frames.one_class:
        return MetricValue(None, frames.one_class)
    fpr, tpr = frames.roc
    gap = fpr - (1 - tpr)
    # The gap rises from -1 to 1 along the curve; it crosses zero between `after - 1` and `after`.
    after = int(np.argmax(gap >= 0))
    if gap[after] == 0:
        return MetricValue(float(fpr[after]))
    fraction = -gap[after - 1] / (gap[after] - gap[after - 1])
    return MetricValue(float(fpr[after - 1] + fraction * (fpr[after] - fpr[after - 1])))


def nearest_error_rates(frames: LabelledFrames) -> tuple[MetricValue, MetricValue]:
    """Return the FPR and FNR at the ROC point where they differ least.

    These are EER1 and EER2 in yuguangnudt/LBR_SPR @420d334, utils.py. Collinear points are dropped first, as there.
    """
    if frames.one_class:
        return MetricValue(None, frames.one_class), MetricValue(None, frames.one_class)
    fpr, tpr = frames.corners
    nearest = int(np.argmin(np.abs(fpr - (1 - tpr))))
    return MetricValue(float(fpr[nearest])), MetricValue(float(1 - tpr[nearest]))


def best_f1(frames: LabelledFrames) -> MetricValue:
    """Compute the maximum F1 over all thresholds. This is an upper bound, since it uses the test labels."""
    if frames.one_class:
        return MetricValue(None, frames.one_class)
    precision, recall = frames._precision_recall
    total = precision + recall
    f1 = np.divide(2 * precision * recall, total, out=np.zeros_like(total), where=total > 0)
    return MetricValue(float(f1.max()), note="threshold chosen on the test labels: an upper bound")


def cross_validated_f1(videos: Mapping[str, LabelledFrames]) -> MetricValue:
    """Compute the pooled F1 with leave-one-video-out thresholds.

    Each video uses the threshold that is best on the other videos, so no threshold is tuned on the labels that it is
    evaluated on. The candidates are 1,000 quantiles of all scores and 1,000 of the anomalous frames, which may be rare.
    """
    all_frames = pool_frames(videos)
    if all_frames.one_class:
        return MetricValue(None, all_frames.one_class)
    if len(videos) < 2:
        return MetricValue(None, "choosing the threshold needs at least two videos")
    quantiles = np.linspace(0, 1, NUM_THRESHOLDS)
    candidates = all_frames.scores, all_frames.scores[all_frames.labels == 1]
    thresholds = np.unique([np.quantile(np.sort(each), quantiles) for each in candidates])  # faster once sorted
    counts = np.stack([_counts(each, thresholds) for each in videos.values()])
    best = _f1(counts.sum(axis=0) - counts).argmax(axis=1)
    return MetricValue(float(_f1(counts[np.arange(len(best)), :, best].sum(axis=0)[:, None])[0]))


def _counts(frames: LabelledFrames, thresholds: np.ndarray) -> np.ndarray:
    """Count true positives, predicted positives and actual positives at each threshold, int64 (3, thresholds)."""
    ranked = frames._ranked
    below = np.searchsorted(ranked.scores, thresholds)
    true, predicted = (
        np.append(np.cumsum(counts[::-1])[::-1], 0)[below] for counts in (ranked.abnormal, ranked.frames)
    )
    return np.stack([true, predicted, np.full(len(thresholds), ranked.abnormal.sum())])


def _f1(counts: np.ndarray) -> np.ndarray:
    """Compute F1, float64 (..., thresholds), from counts (..., 3, thresholds)."""
    hits, alarms, truth = np.moveaxis(counts, -2, 0)
    return np.asarray(2 * hits / np.maximum(alarms + truth, 1))


def rates_above(frames: LabelledFrames, threshold: float) -> tuple[MetricValue, MetricValue]:
    """Return the fractions of normal and of anomalous frames that score above the threshold (FPR and TPR)."""
    alarms = frames.scores > threshold
    normal, abnormal = alarms[frames.labels == 0], alarms[frames.labels == 1]
    return (
        MetricValue(float(normal.mean())) if len(normal) else MetricValue(None, "no normal frame"),
        MetricValue(float(abnormal.mean())) if len(abnormal) else MetricValue(None, "no abnormal frame"),
    )


def false_alarm_rate(frames: LabelledFrames) -> MetricValue:
    """Compute the fraction of normal frames that score at least 0.5. Undefined unless all scores are in 0..1."""
    if not len(frames.scores) or frames.labels.all():
        return MetricValue(None, "no normal frame")
    low, high = float(frames.scores.min()), float(frames.scores.max())
    if low < 0 or high > 1:
        return MetricValue(None, f"scores range over {low:.4g}..{high:.4g}, outside 0..1")
    return MetricValue(float((frames.scores[frames.labels == 0] >= FAR_THRESHOLD).mean()))


def pool_frames(videos: Mapping[str, LabelledFrames]) -> LabelledFrames:
    """Concatenate the frames of all videos."""
    return LabelledFrames(
        np.concatenate([np.zeros(0, np.int8), *(video.labels for video in videos.values())]),
        np.concatenate([np.zeros(0), *(video.scores for video in videos.values())]),
    )


def macro_auc(per_video: Mapping[str, MetricValue]) -> MetricValue:
    """Average the per-video AUCs. Videos with only one class have no AUC, and are counted in a note."""
    return _mean_auc(per_video, "video")


def padded_macro_auc(videos: Mapping[str, LabelledFrames]) -> MetricValue:
    """Average the per-video AUCs after adding a normal frame that scores 0 and an abnormal one that outscores all.

    This is AI-VAD's macro AUC (talreiss/Accurate-Interpretable-VAD @0e74767, evaluate.py). Videos of one class count,
    and get almost full marks, so it is far above the macro AUC.
    """
    aucs = []
    for frames in (each for each in videos.values() if len(each.labels)):
        normal, abnormal = np.sort(np.append(frames.scores[frames.labels == 0], 0)), frames.scores[frames.labels == 1]
        ordered = sum(np.searchsorted(normal, abnormal, side).sum() for side in ("left", "right")) / 2 + len(normal)
        aucs.append(ordered / (len(normal) * (len(abnormal) + 1)))
    return MetricValue(float(np.mean(aucs))) if aucs else MetricValue(None, "no frame with a known label")


def _mean_auc(aucs: Mapping[str, MetricValue], unit: str) -> MetricValue:
    """Average per-video or per-camera AUCs, skipping and noting those that are undefined."""
    values = [metric.value for metric in aucs.values() if metric.value is not None]
    if not values:
        return MetricValue(None, f"no {unit} has both normal and abnormal frames")
    excluded = len(aucs) - len(values)
    note = f"{excluded} of {len(aucs)} {unit}s have only one class and are excluded" if excluded else ""
    return MetricValue(float(np.mean(values)), note=note)


def camera_aucs(videos: Mapping[str, LabelledFrames], cameras: Mapping[str, str]) -> dict[str, MetricValue]:
    """Compute the AUC of each camera's frames. `cameras` maps videos to cameras.

    Empty unless at least two cameras have an AUC, since a single one would repeat the overall AUC.
    """
    aucs = {
        name: _pool_ranked(frames for video, frames in videos.items() if cameras.get(video) == name).auc()
        for name in sorted({cameras[video] for video in videos if video in cameras})
    }
    return aucs if sum(metric.value is not None for metric in aucs.values()) > 1 else {}


def camera_metrics(single: Mapping[str, MetricValue]) -> dict[str, MetricValue]:
    """Return `camera_auc`, the mean of the per-camera AUCs, if there are any.

    Unlike the micro AUC, it is unaffected by differences in score scale between cameras.
    """
    return {"camera_auc": _mean_auc(single, "camera")} if single else {}


def all_metrics(
    videos: Mapping[str, LabelledFrames], per_video: Mapping[str, MetricValue], pooled: LabelledFrames | None = None
) -> dict[str, MetricValue]:
    """Compute all metrics that need only frame labels, by name. Passing the `pooled` videos saves a sort."""
    frames = pooled or pool_frames(videos)
    nearest_fpr, nearest_fnr = nearest_error_rates(frames)
    return {
        "micro_auc": auc(frames),
        "macro_auc": macro_auc(per_video),
        "ap": average_precision(frames),
        "eer": equal_error_rate(frames),
        "eer_nearest_fpr": nearest_fpr,
        "eer_nearest_fnr": nearest_fnr,
        "f1": best_f1(frames),
        "f1_elsewhere": cross_validated_f1(videos),
    }


def video_metrics(
    videos: Mapping[str, LabelledFrames], abnormal: Collection[str], pooled: LabelledFrames | None = None
) -> dict[str, MetricValue]:
    """Compute the metrics that need video-level labels, by name. `abnormal` lists the anomalous videos.

    Only `auc_abnormal`, the AUC over the frames of anomalous videos, measures temporal localisation. The AUC over all
    frames mostly measures video-level classification. `pooled` is as in `all_metrics`.
    """
    normal_frames = pool_frames({video: frames for video, frames in videos.items() if video not in abnormal})
    frames = pooled or pool_frames(videos)
    far = false_alarm_rate(frames)
    return {
        "auc_abnormal": _pool_ranked(frames for video, frames in videos.items() if video in abnormal).auc(),
        "ap_trapezoid": trapezoid_precision(frames),
        "far_normal": far if far.value is None else false_alarm_rate(normal_frames),
        "far": far,
    }


@dataclass(frozen=True)
class ClassAuc:
    """The AUC of one anomaly class: over its `videos` alone, and together with all normal videos."""

    videos: int
    alone: MetricValue
    with_normal: MetricValue


def class_aucs(videos: Mapping[str, LabelledFrames], classes: Mapping[str, str], normal: str) -> dict[str, ClassAuc]:
    """Compute the AUCs of each anomaly class. `classes` maps videos to classes, and `normal` names the normal one.

    Empty if there is only one anomaly class, since its AUCs would repeat the overall ones.
    """
    names = sorted({classes[video] for video in videos} - {normal})
    if len(names) < 2:
        return {}
    of_normal = _pool_ranked(frames for video, frames in videos.items() if classes[video] == normal)
    aucs = {}
    for name in names:
        members = [frames for video, frames in videos.items() if classes[video] == name]
        of_class = _pool_ranked(members)
        aucs[name] = ClassAuc(len(members), of_class.auc(), _Ranked.pooled([of_class, of_normal], presorted=True).auc())
    return aucs


def roc_points(frames: LabelledFrames, most: int = 400) -> tuple[list[float], list[float]]:
    """Subsample the ROC curve (FPR, TPR) to at most `most` points for plotting. Empty if it is undefined."""
    if frames.one_class:
        return [], []
    fpr, tpr = frames.roc
    # Equal steps of fpr + tpr keep points in steep and in flat parts.
    along = np.linspace(0, 2, most)
    rows = np.unique(np.searchsorted(fpr + tpr, along).clip(0, len(fpr) - 1))
    return fpr[rows].tolist(), tpr[rows].tolist()
