"""The records of an evaluation: the systems that it compares, and its results, which are stored as JSON."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from functools import cache
from typing import Any, Literal

import numpy as np
from pydantic import TypeAdapter, ValidationError

from features.errors import StoreError
from features.evaluate.metrics.alarm_level import AlarmMetrics
from features.evaluate.metrics.cells import ScoreMaps
from features.evaluate.metrics.classification import Classification, Confusion
from features.evaluate.metrics.frame_level import (
    ClassAuc,
    MetricValue,
)
from features.evaluate.metrics.intervals import Uncertainty
from features.evaluate.scores import AlarmThreshold

Role = Literal["model", "baseline", "oracle"]
LabelsByVideo = Mapping[str, np.ndarray]
ScoresByVideo = Mapping[str, np.ndarray]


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
        caveats: Short phrases that accompany its results in every output, such as "trained on test videos".
        family: Shared by models that differ only in their seed. Their mean gets intervals of its own.
        classifications: Video ID -> its true and predicted class, if the model predicts anomaly classes.
        smoothed: Whether the scores are final, so that no protocol smooths them again.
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
    caveats: tuple[str, ...] = ()
    family: str = ""
    classifications: Mapping[str, Classification] = field(default_factory=dict)
    smoothed: bool = False


@dataclass(frozen=True)
class ResultRow:
    """The metrics of one system under one protocol.

    metrics     by name: micro_auc, macro_auc, ap, eer, eer_nearest_fpr, eer_nearest_fnr, f1, f1_elsewhere,
                video_level_auc, segment_map, segment_map_0.1 to segment_map_0.5, padded_macro_auc; with `classes` or
                `video_labels` also auc_abnormal; with `classes` also ap_trapezoid, far_normal, far; with several
                cameras also camera_auc; for a classifier also class_accuracy and window_class_accuracy; with scores per
                class also class_map and, on UCF-Crime and XD-Violence, the flawed class_map_published, each with the
                suffixes _0.1 to _0.5 too
    video_auc   video ID -> AUC of that video alone
    fpr, tpr    points of the pooled ROC curve, subsampled for plotting; empty if it is undefined. Without frame labels,
                it is the curve of the videos
    notes       remarks on this row, as sentences
    classes     anomaly class -> its AUCs, if there are several classes
    cameras     camera -> AUC of its frames, if there are several cameras
    baselines   for a model, the baselines that got the same smoothing; if empty, all are comparable
    precision   the precision at each point of the ROC curve
    caveats     short phrases that accompany these metrics in every output
    uncertainty         the 95 % intervals of the AUC; None if it is undefined, and in evaluations of earlier releases
    family_uncertainty  the same for the mean over the model's seeds, if it has several
    confusion   name of an accuracy metric -> true class -> predicted class -> count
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
    precision: Sequence[float] = ()
    caveats: tuple[str, ...] = ()
    uncertainty: Uncertainty | None = None
    family_uncertainty: Uncertainty | None = None
    confusion: Mapping[str, Confusion] = field(default_factory=dict)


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
    """The spatial localisation metrics of one system. `report.results.columns` describes them."""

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
    def from_json(cls, value: Mapping[str, Any]) -> Evaluation:
        """Parse the output of `to_json` from this or an earlier version.

        Raises StoreError if the structure is not recognised.
        """
        try:
            # Older evaluations store the threshold's fields inline, next to its metrics.
            alarms = [{"threshold": entry, **entry} for entry in value.get("alarms", ())]
            validator = _validator(cls)  # type: ignore[arg-type]  # mypy checks the instances' `__hash__`
            return validator.validate_python({**value, "alarms": alarms})
        except (ValidationError, TypeError, AttributeError) as error:
            location = ".".join(map(str, error.errors()[0]["loc"])) if isinstance(error, ValidationError) else "alarms"
            raise StoreError(f"this evaluation was written by another version: cannot read its {location!r}") from None


@cache
def _validator(kind: type[Evaluation]) -> TypeAdapter[Evaluation]:
    """Cached, because building it takes longer than reading an evaluation."""
    return TypeAdapter(kind)
