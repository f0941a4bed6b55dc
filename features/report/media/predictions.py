"""A video's detections and predictions as in-memory arrays, with per-frame access for drawing."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice

import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.evaluate.events.ranking import DescribedEvent, describe_event, peaks_or_plateaus
from features.evaluate.scores import Outage, SpeedMeasures
from features.extract.boxes.backend import COCO80
from features.models.events import median_smooth
from features.report.events.table import OUTAGE_TEXTS
from features.report.frame_info import FrameDetection, FrameInfo, ScoreCurve
from features.store.arrays.table import Table
from features.store.artifact import Artifact
from features.utils.text import formatting


def class_name(label: float, classes: Mapping[int, str] | None = None) -> str:
    """Return the class name of a label, or "" if it has none (such as -1). Defaults to the 80 COCO classes.

    >>> class_name(2.0), class_name(-1.0), class_name(80.0), class_name(2.0, {2: "bicycle"})
    ('car', '', '', 'bicycle')
    """
    if classes is not None:
        return classes.get(int(label), "")
    return COCO80[int(label)] if 0 <= label < len(COCO80) else ""


def custom_classes(boxes: Artifact) -> dict[int, str] | None:
    """Return the class names by label if the detector has custom classes, otherwise None."""
    classes = boxes.meta["statistics"].get("classes")
    return None if classes is None else {int(label): str(name) for label, name in classes.items()}


MatchKey = int | tuple[int, ...]
MAX_EVENTS_PER_VIDEO = 100  # per video; any further alarm takes the reason of the nearest event


@dataclass(frozen=True)
class VideoPredictions:
    """A model's predictions for a video.

    model      model name
    fps        scored frames per second
    scores     (frames,); higher is more anomalous
    threshold  smoothed scores above it are alarms; None if the model has none
    objects    (n, 6): frame, x1, y1, x2, y2, score; sorted by frame
    tracks     int64 (n,): track IDs of the scored people; None if the model has none
    reasons    (n, r): contribution of each reason to each object's score
    words      names of the r reasons, such as `too fast`
    measures   per-object measurements; None if the model reports none
    outages    the stretches in which no alarm could be raised
    """

    model: str
    fps: float
    scores: np.ndarray
    threshold: float | None = None
    objects: np.ndarray = field(default_factory=lambda: np.zeros((0, 6)))
    tracks: np.ndarray | None = None
    reasons: np.ndarray | None = None
    words: tuple[str, ...] = ()
    measures: SpeedMeasures | None = None
    outages: Sequence[Outage] = ()
    _level: float = field(default=np.inf, kw_only=True)  # of all the scored videos

    @cached_property
    def curve(self) -> ScoreCurve:
        """The smoothed scores, on which all alarms are based."""
        return ScoreCurve(median_smooth(self.scores, self.fps), self.threshold)

    @cached_property
    def moments(self) -> list[DescribedEvent]:
        """The top events, highest score first."""
        reasons = self.objects[:, 5:] if self.reasons is None else self.reasons
        events = islice(peaks_or_plateaus(self.curve.scores, self.fps, lambda: self._level), MAX_EVENTS_PER_VIDEO)
        return [describe_event(event, self.objects, reasons, self.words, self.fps, self.measures) for event in events]

    @cached_property
    def alarms(self) -> np.ndarray:
        """Whether each frame's smoothed score is above the threshold, bool (frames,)."""
        return np.asarray(self.curve.scores > (np.inf if self.threshold is None else self.threshold))

    def unusual(self, frame: int) -> bool:
        """Return whether a frame is part of an alarm or, in a video without alarms, of the top event."""
        if self.alarms.any():
            return bool(self.alarms[frame])
        return bool(self.moments and _distance(self.moments[0], frame) == 0)

    def reason(self, frame: int) -> str:
        """Describe the anomaly or outage in a frame. Returns "" for normal frames and for alarms without a reason."""
        outage = next((each for each in self.outages if each.first <= frame <= each.last), None)
        if outage and not self.alarms[frame]:
            return f"alarms off: {OUTAGE_TEXTS.get(outage.state, outage.state)}"
        if not self.unusual(frame):
            return ""
        nearest = min(self.moments, key=lambda each: _distance(each, frame), default=None)
        if self.measures:
            return nearest.amount if nearest else ""
        reason = nearest.reason if nearest else ""
        return reason if self.alarms[frame] else ": ".join(filter(None, ("highest score", reason)))

    def things(self, frame: int) -> Iterator[FrameDetection]:
        """Yield the scored objects of a frame.

        In an anomalous frame, the top object and all others above the threshold are highlighted.
        """
        first, last = np.searchsorted(self.objects[:, 0], (frame, frame + 1)).tolist()
        scores = self.objects[first:last, 5]
        highlighted = scores == np.max(scores, initial=-np.inf)
        if self.threshold is not None:
            highlighted |= scores > self.threshold
        highlighted &= self.unusual(frame)
        for row in range(first, last):
            yield FrameDetection(
                box=self.objects[row, 1:5].tolist(),
                track=NO_TRACK_ID if self.tracks is None else int(self.tracks[row]),
                score=float("nan") if self.measures else float(self.objects[row, 5]),
                reason=self._anomaly_reason(row),
                unusual=bool(highlighted[row - first]),
            )

    def _anomaly_reason(self, row: int) -> str:
        """Return the name of the largest contribution to an object's anomaly score, or "" if none applies."""
        if self.reasons is None or not self.reasons[row].max(initial=0) > 0:
            return ""
        # The status bar already shows the measurement. A reason such as "too fast" is only justified by an alarm.
        if self.measures and not (self.threshold is not None and self.objects[row, 5] > self.threshold):
            return ""
        return self.words[int(self.reasons[row].argmax())]


def _distance(event: DescribedEvent, frame: int) -> int:
    """Return the distance in frames between an event and a frame; 0 inside the event."""
    return max(event.moment.first - frame, frame - event.moment.last, 0)


@dataclass(frozen=True)
class VideoInfo:
    """The detections, poses and predictions of a video. Only `seconds` is required.

    seconds  (frames,): frame timestamps
    boxes    table of detections: x1, y1, x2, y2, score, label, origin
    tracks   int64 (boxes,): track ID of each box; NOBODY if untracked
    classes  class names by label, if the detector has custom classes
    numbers  (frames,): source frame numbers, shown instead of the time; None if the source has timestamps
    """

    seconds: np.ndarray
    boxes: Table | None = None
    tracks: np.ndarray | None = None
    people: People = field(default_factory=People.nobody)
    verdict: VideoPredictions | None = None
    classes: Mapping[int, str] | None = None
    numbers: np.ndarray | None = None

    def at(self, frame: int) -> FrameInfo:
        """Return the information to draw on a frame."""
        detections = self.things(frame)
        clock = formatting.format_timestamp(float(self.seconds[frame]))
        if self.numbers is not None:
            clock = f"frame {self.numbers[frame]:,}"
        if self.verdict is None:
            return FrameInfo(detections, clock)
        reason = self.verdict.reason(frame)
        measured = self.verdict.measures is not None
        return FrameInfo(detections, clock, self.verdict.model, self.verdict.curve, frame, reason, measured)

    def things(self, frame: int) -> list[FrameDetection]:
        """Return the detections of a frame, merging boxes, poses and scores that belong to the same object."""
        scored = self.verdict.things(frame) if self.verdict else ()
        merged: list[FrameDetection] = []
        indices: dict[MatchKey, int] = {}
        for detection in (*self._box_detections(frame), *self._pose_detections(frame), *scored):
            keys = _match_keys(detection)
            index = next((indices[key] for key in keys if key in indices), len(merged))
            if index == len(merged):
                merged.append(detection)
            else:
                merged[index] = merge_detections(merged[index], detection)
            indices |= dict.fromkeys(keys, index)
        return merged

    def _box_detections(self, frame: int) -> Iterator[FrameDetection]:
        if self.boxes is None:
            return
        first = int(self.boxes.frame_offsets[frame])
        for row, box in enumerate(self.boxes.frame(frame), start=first):
            track = NO_TRACK_ID if self.tracks is None else int(self.tracks[row])
            yield FrameDetection(box[:4].tolist(), name=class_name(box[5], self.classes), track=track)

    def _pose_detections(self, frame: int) -> Iterator[FrameDetection]:
        for row in range(*np.searchsorted(self.people.frames, (frame, frame + 1)).tolist()):
            box = self.people.boxes[row, :4]
            corners = box.tolist() if np.isfinite(box).all() else None
            yield FrameDetection(corners, self.people.keypoints[row], track=int(self.people.ids[row]))


def _match_keys(detection: FrameDetection) -> list[MatchKey]:
    """Return the keys that identify a detection across sources: its track ID, and its box in whole pixels."""
    track: list[MatchKey] = [detection.track] if detection.track != NO_TRACK_ID else []
    return track if detection.box is None else [*track, tuple(round(side) for side in detection.box)]


def merge_detections(one: FrameDetection, other: FrameDetection) -> FrameDetection:
    """Merge two records of the same detection. The first takes precedence where both have a value."""
    return FrameDetection(
        box=other.box if one.box is None else one.box,
        joints=other.joints if one.joints is None else one.joints,
        name=one.name or other.name,
        track=other.track if one.track == NO_TRACK_ID else one.track,
        score=other.score if math.isnan(one.score) else one.score,
        reason=one.reason or other.reason,
        unusual=one.unusual or other.unusual,
    )
