"""Evaluation of models and baselines under a set of protocols, giving one results table with its caveats."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any, Literal

import numpy as np
from pydantic import TypeAdapter, ValidationError

from features.datasets.base import NORMAL
from features.errors import DatasetError, StoreError
from features.evaluate.alarm_metrics import AlarmEvaluator, AlarmMetrics
from features.evaluate.cells import ScoreMaps
from features.evaluate.metrics import (
    UNKNOWN_LABEL,
    ClassAuc,
    LabelledFrames,
    MetricValue,
    all_metrics,
    auc,
    camera_aucs,
    camera_metrics,
    class_aucs,
    pool_frames,
    rates_above,
    roc_points,
    video_metrics,
)
from features.evaluate.protocols import Protocol
from features.evaluate.scores import AlarmThreshold
from features.evaluate.validation import check_labels, check_scores

Role = Literal["model", "baseline", "oracle"]
LabelsByVideo = Mapping[str, np.ndarray]
ScoresByVideo = Mapping[str, np.ndarray]
MAX_LISTED_VIDEOS = 5


@dataclass(frozen=True)
class System:
    """A model, baseline or oracle, with its frame scores.

    Attributes:
        name: Name in the results table.
        role: "model", "baseline" or "oracle". An oracle uses the test labels and serves as a bound.
        scores: Video ID -> frame scores (frames,). Higher is more anomalous.
        training: Caveat to show if the system was trained on the evaluated videos.
        threshold: The system's own alarm threshold, if it has one.
        snapshots: Video ID -> scores (frames, snapshots) of the training snapshots, the final model last. May be empty.
        objects: Maps a video ID to scored objects (n, 6): frame, x1, y1, x2, y2, score. None if only frames are scored.
        maps: Maps a video ID to its per-cell scores. None if there are none.
        baselines: Names of the baselines that got the same smoothing as this model. If empty, all are comparable.
        timelines: Series of IDs of consecutive videos, across which an alarm continues.
    """

    name: str
    role: Role
    scores: ScoresByVideo
    training: str = ""
    threshold: AlarmThreshold | None = None
    snapshots: ScoresByVideo = field(default_factory=dict)
    objects: Callable[[str], np.ndarray] | None = None
    maps: Callable[[str], ScoreMaps] | None = None
    baselines: tuple[str, ...] = ()
    timelines: Sequence[Sequence[str]] = ()


@dataclass(frozen=True)
class ResultRow:
    """The metrics of one system under one protocol.

    metrics     by name: micro_auc, macro_auc, ap, eer, eer_nearest_fpr, eer_nearest_fnr, f1, f1_elsewhere; with
                video-level labels also auc_abnormal, ap_trapezoid, far_normal, far; with several cameras also
                camera_auc
    video_auc   video ID -> AUC of that video alone
    fpr, tpr    points of the pooled ROC curve, subsampled for plotting; empty if it is undefined
    notes       caveats for this row
    classes     anomaly class -> its AUCs, if there are several classes
    cameras     camera -> AUC of its frames, if there are several cameras
    baselines   for a model, the baselines that got the same smoothing; if empty, all are comparable
    """

    system: str
    role: Role
    protocol: str
    metrics: Mapping[str, MetricValue]
    video_auc: Mapping[str, MetricValue] = field(default_factory=dict)
    fpr: Sequence[float] = ()
    tpr: Sequence[float] = ()
    notes: tuple[str, ...] = ()
    classes: Mapping[str, ClassAuc] = field(default_factory=dict)
    cameras: Mapping[str, MetricValue] = field(default_factory=dict)
    baselines: tuple[str, ...] = ()


@dataclass(frozen=True)
class VideoGroups:
    """Video metadata for the per-class and per-camera metrics.

    classes  video ID -> anomaly class or `normal`; None if the dataset has no classes
    cameras  video ID -> camera; empty if the dataset has no cameras
    """

    classes: Mapping[str, str] | None = None
    cameras: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class ThresholdResult:
    """The performance of a model's own alarm threshold on the evaluated frames.

    false_alarms   fraction of normal frames above the threshold
    detections     fraction of anomalous frames above the threshold
    figures        event-level metrics: false alarms per hour, detection rate and delay
    """

    system: str
    threshold: AlarmThreshold
    false_alarms: MetricValue
    detections: MetricValue
    figures: AlarmMetrics = field(default_factory=AlarmMetrics)


@dataclass(frozen=True)
class LocalisationResult:
    """The spatial localisation metrics of one system. `report.columns` describes them."""

    system: str
    role: Role
    metrics: Mapping[str, MetricValue]


@dataclass(frozen=True)
class FrameCounts:
    """The number of frames in a video: in total, anomalous, and unlabelled."""

    frames: int
    abnormal: int
    unknown: int


@dataclass(frozen=True)
class ProtocolInfo:
    """The serialisable description of a `Protocol`, with the same field meanings."""

    name: str
    version: int
    description: str
    published: bool = False
    defect: str = ""


@dataclass(frozen=True)
class Evaluation:
    """All results of an evaluation. `places` are the localisation metrics, and `places_note` their method."""

    rows: tuple[ResultRow, ...] = ()
    protocols: tuple[ProtocolInfo, ...] = ()
    videos: Mapping[str, FrameCounts] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    alarms: tuple[ThresholdResult, ...] = ()
    places: tuple[LocalisationResult, ...] = ()
    places_note: str = ""

    def row(self, system: str, protocol: str) -> ResultRow:
        """Return the row of a system under a protocol, or raise KeyError."""
        for row in self.rows:
            if (row.system, row.protocol) == (system, protocol):
                return row
        raise KeyError(f"the evaluation has no row for {system!r} under {protocol!r}")

    def to_json(self) -> dict[str, Any]:
        """Return the evaluation as JSON-compatible data, for `from_json`."""
        return asdict(self)

    @classmethod
    def from_json(cls, value: Mapping[str, Any]) -> "Evaluation":
        """Parse the output of `to_json` from this or an earlier version.

        Raises StoreError if the structure is not recognised.
        """
        try:
            # Older evaluations store the threshold's fields inline, next to its metrics.
            alarms = [{"threshold": entry, **entry} for entry in value.get("alarms", ())]
            return TypeAdapter(cls).validate_python({**value, "alarms": alarms})
        except (ValidationError, TypeError, AttributeError) as error:
            location = ".".join(map(str, error.errors()[0]["loc"])) if isinstance(error, ValidationError) else "alarms"
            raise StoreError(f"this evaluation was written by another version: cannot read its {location!r}") from None


def evaluate(
    systems: Sequence[System],
    labels: LabelsByVideo,
    protocols: Sequence[Protocol],
    notes: Sequence[str] = (),
    classes: Mapping[str, str] | None = None,
    fps: Mapping[str, float] | None = None,
    cameras: Mapping[str, str] | None = None,
) -> Evaluation:
    """Evaluate several systems on the same videos.

    Args:
        systems: The models, baselines and oracles to compare.
        labels: Video ID -> frame labels (frames,): 1 anomalous, 0 normal, -1 unknown (ignored). Only these videos are
            evaluated.
        protocols: Score post-processing protocols, as returned by `find_protocols`.
        notes: Caveats about the dataset, to include in the result.
        classes: Video ID -> anomaly class or "normal". Enables the per-class and video-level metrics.
        fps: Video ID -> frame rate. Enables the time-based alarm metrics.
        cameras: Video ID -> camera. Enables the per-camera metrics.

    Returns:
        The results, with one row per system and protocol. There are no rows if `labels` or `systems` is empty.

    Raises:
        DatasetError: Labels are invalid, or a labelled video does not have one finite score per frame.
    """
    infos = tuple(ProtocolInfo(p.name, p.version, p.description, p.published, p.defect) for p in protocols)
    if not labels or not systems:
        return Evaluation(protocols=infos, notes=tuple(notes))
    labels = {video: check_labels(video, values) for video, values in labels.items()}
    groups = VideoGroups(classes, cameras or {})
    rows = tuple(row for system in systems for row in _evaluate_system(system, labels, protocols, groups))
    return Evaluation(
        rows,
        infos,
        {video: _count_labels(values) for video, values in labels.items()},
        tuple(dict.fromkeys([*notes, *_missing_snapshot_notes(systems, protocols)])),
        (*_one_class_warnings(labels), *_below_chance_warnings(rows)),
        tuple(
            evaluate_threshold(each.name, each.threshold, each.scores, labels, fps, each.timelines)
            for each in systems
            if each.threshold
        ),
    )


def evaluate_threshold(
    system: str,
    threshold: AlarmThreshold,
    scores: ScoresByVideo,
    labels: LabelsByVideo,
    fps: Mapping[str, float] | None = None,
    timelines: Sequence[Sequence[str]] = (),
) -> ThresholdResult:
    """Evaluate an alarm threshold on the labelled videos."""
    frames = pool_frames({video: LabelledFrames.known(values, scores[video]) for video, values in labels.items()})
    event_metrics = AlarmEvaluator(scores, labels, fps, timelines).figures(threshold.value) if fps else AlarmMetrics()
    return ThresholdResult(system, threshold, *rates_above(frames, threshold.value), event_metrics)


def _evaluate_system(
    system: System, labels: LabelsByVideo, protocols: Sequence[Protocol], groups: VideoGroups
) -> Iterator[ResultRow]:
    """Yield one result row per applicable protocol for a model or baseline."""
    scores = check_scores(system.scores, labels)
    notes = [system.training] if system.training else []
    for protocol in protocols:
        if not protocol.picks:
            yield _evaluate_with_protocol(system, protocol, scores, labels, groups, notes)
        elif picked := best_snapshot(system.snapshots, labels):
            best, note = picked
            yield _evaluate_with_protocol(system, protocol, best, labels, groups, [*notes, note])


def _evaluate_with_protocol(
    system: System,
    protocol: Protocol,
    scores: ScoresByVideo,
    labels: LabelsByVideo,
    groups: VideoGroups,
    notes: Sequence[str],
) -> ResultRow:
    """Post-process the scores with one protocol and compute all metrics as a result row."""
    processed = protocol.apply(scores)
    skip = protocol.skip_first
    videos = {video: LabelledFrames.known(values[skip:], processed[video][skip:]) for video, values in labels.items()}
    video_auc = {video: auc(frames) for video, frames in videos.items()}
    by_camera = camera_aucs(videos, groups.cameras)
    metrics = all_metrics(videos, video_auc) | camera_metrics(by_camera)
    by_class = {}
    if (classes := groups.classes) is not None:
        metrics |= video_metrics(videos, {video for video in videos if classes[video] != NORMAL})
        by_class = class_aucs(videos, classes, NORMAL)
    fpr, tpr = roc_points(pool_frames(videos))
    notes = (*notes, *(f"{name}: {metric.note}" for name, metric in metrics.items() if metric.note))
    results = (metrics, video_auc, fpr, tpr, notes, by_class, by_camera)
    return ResultRow(system.name, system.role, protocol.name, *results, system.baselines)


def best_snapshot(snapshots: ScoresByVideo, labels: LabelsByVideo) -> tuple[ScoresByVideo, str] | None:
    """Select the snapshot with the highest micro AUC, the first in a tie. Returns its scores and a note.

    `snapshots` is as in `System`. Returns None if there are no snapshots, or if all labels are of one class.

    Raises DatasetError if videos have different numbers of snapshots, or if the scores do not match the labels.
    """
    counts = {snapshots[video].shape[1] for video in labels} if snapshots else {0}
    if len(counts) > 1:
        raise DatasetError(
            f"the number of score snapshots differs between videos ({min(counts)} to {max(counts)}); rerun the scoring"
        )
    (count,) = counts
    scores = [check_scores({video: snapshots[video][:, index] for video in labels}, labels) for index in range(count)]
    aucs = [
        auc(pool_frames({v: LabelledFrames.known(values, each[v]) for v, values in labels.items()})).value
        for each in scores
    ]
    defined = [value for value in aucs if value is not None]
    if not defined:
        return None
    best = defined.index(max(defined))
    return scores[best], (
        f"snapshot {best + 1} of {count}, chosen on the test labels; snapshot micro AUC ranges from "
        f"{min(defined):.4f} to {max(defined):.4f}, final model {defined[-1]:.4f}"
    )


def _missing_snapshot_notes(systems: Sequence[System], protocols: Sequence[Protocol]) -> list[str]:
    """Name the models that cannot be evaluated under protocols that select a training snapshot."""
    selecting = [protocol.name for protocol in protocols if protocol.picks]
    models = [system.name for system in systems if system.role == "model" and not system.snapshots]
    return [f"not evaluated under {name} (no snapshots): {', '.join(models)}" for name in selecting if models]


def _count_labels(labels: np.ndarray) -> FrameCounts:
    return FrameCounts(len(labels), int((labels == 1).sum()), int((labels == UNKNOWN_LABEL).sum()))


def _one_class_warnings(labels: LabelsByVideo) -> list[str]:
    """Warn about videos with only one label class, for which the AUC is undefined."""
    reasons = {video: LabelledFrames.known(values, values).one_class for video, values in labels.items()}
    listed = [f"{video} ({reason})" for video, reason in reasons.items() if reason]
    more = f" and {len(listed) - MAX_LISTED_VIDEOS} more" if len(listed) > MAX_LISTED_VIDEOS else ""
    named = ", ".join(listed[:MAX_LISTED_VIDEOS])
    return [f"videos excluded from the macro AUC because their AUC is undefined: {named}{more}"] if listed else []


def _below_chance_warnings(rows: Sequence[ResultRow]) -> list[str]:
    """Warn about models below chance, which usually indicates inverted labels or scores."""
    values = [(row, row.metrics["micro_auc"].value) for row in rows if row.role == "model"]
    return [
        f"{row.system}: micro AUC under {row.protocol!r} is below 0.5; are its scores or the labels inverted?"
        for row, value in values
        if value is not None and value < 0.5
    ]
