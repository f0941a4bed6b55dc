"""Event-level evaluation of an alarm threshold: false alarms per hour, detection rate and delay.

If no test video is wholly normal, false alarms are counted per hour of normal frames instead. An alarm that covers only
normal frames counts again for each minute that it lasts. An alarm that also overlaps abnormal or unknown frames may
start a little early or end a little late without penalty. It counts as false for each full minute of normal frames that
it covers, and for each normal stretch of over a second that it covers from end to end.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby

import numpy as np

from features.datasets.annotations.clip_labels import labels_to_intervals
from features.evaluate.events.alarms import find_alarms
from features.evaluate.metrics.frame_level import MetricValue
from features.models.events import (
    MAX_EVENT_EXTENT_SECONDS,
    MIN_EVENT_GAP_SECONDS,
    AnomalyEvent,
    find_events,
    median_smooth,
)
from features.video.rate import snap_rate

REPEAT_SECONDS = 60.0  # a false alarm counts again after this long, so that a permanent one does not look good


@dataclass(frozen=True)
class AlarmMetrics:
    """Event-level metrics of an alarm threshold.

    Alarms are those of `features.evaluate.events.alarms`; `LabelledScores.false_alarms` defines which are false.

    false_alarms  false alarms per hour of normal video
    found         fraction of anomalies that overlap an alarm
    delay         mean seconds from the start of an anomaly to the alarm; 0 if an alarm is already active. A missed
                  anomaly counts with its full duration, so that missing anomalies does not improve the delay
    """

    false_alarms: MetricValue = field(default_factory=MetricValue)
    found: MetricValue = field(default_factory=MetricValue)
    delay: MetricValue = field(default_factory=MetricValue)


@dataclass(frozen=True)
class LabelledScores:
    """One video's or timeline's smoothed scores and labels, (frames,) each, and its frame rate."""

    scores: np.ndarray
    labels: np.ndarray
    fps: float

    @cached_property
    def false_peaks(self) -> list[float]:
        """The peak scores of the events that contain only normal frames."""
        events = list(find_events(self.scores, self.fps)) or self._tile_events()
        return [event.score for event in events if not self.labels[event.first : event.last + 1].any()]

    def _tile_events(self) -> list[AnomalyEvent]:
        """Tile a constant score with events of maximum length, so that a permanent alarm counts repeatedly."""
        longest = max(1, round(2 * MAX_EVENT_EXTENT_SECONDS * self.fps))
        frames = len(self.scores)
        starts = range(0, frames, longest)
        return [
            AnomalyEvent(start, min(start + longest, frames) - 1, start, float(self.scores[start])) for start in starts
        ]

    def false_alarms(self, threshold: float) -> int:
        """Count the false alarms. One that has only normal frames counts once for each minute that it begins."""
        return sum(map(self._count_false, find_alarms(self.scores, self.fps, threshold)))

    def _count_false(self, alarm: AnomalyEvent) -> int:
        """Count how often one alarm is false.

        An alarm for an anomaly may start early and end late. It counts for each full minute of normal frames, and for
        a normal stretch that it covers from end to end, so that one anomaly does not excuse a permanent alarm.
        """
        labels, minute = self.labels[alarm.first : alarm.last + 1], REPEAT_SECONDS * self.fps
        if not labels.any():
            return math.ceil(len(labels) / minute)
        count = 0
        for start, stop in self._normal_stretches:
            covered = max(0, min(stop, alarm.last + 1) - max(start, alarm.first))
            is_whole = covered == stop - start and covered > MIN_EVENT_GAP_SECONDS * snap_rate(self.fps)
            count += math.ceil(covered / minute) if is_whole else int(covered / minute)
        return count

    @cached_property
    def _normal_stretches(self) -> list[tuple[int, int]]:
        return [(start, stop) for start, stop in labels_to_intervals((self.labels == 0).astype(np.int8))]

    def delays(self, threshold: float) -> list[tuple[float, bool]]:
        """Return (seconds until the alarm, whether there was one) for each anomaly."""
        alarms = self.scores > threshold
        anomalies = [(alarms[start:stop], stop - start) for start, stop in labels_to_intervals(self.labels)]
        return [
            ((int(part.argmax()) if part.any() else frames) / self.fps, bool(part.any())) for part, frames in anomalies
        ]


class AlarmEvaluator:
    """Calibrates and evaluates alarm thresholds for the scores of one system.

    scores, labels   video -> (frames,); labels are 1 (anomalous), 0 (normal) or -1 (unknown)
    fps              video -> frame rate
    timelines        series of consecutive videos; an alarm that crosses them is one alarm
    """

    def __init__(
        self,
        scores: Mapping[str, np.ndarray],
        labels: Mapping[str, np.ndarray],
        fps: Mapping[str, float],
        timelines: Sequence[Sequence[str]] = (),
    ) -> None:
        self._scores, self._fps = scores, fps
        self._labels = {video: video_labels for video, video_labels in labels.items() if len(video_labels)}
        joined = {video for timeline in timelines for video in timeline}
        self._timelines = [*timelines, *([video] for video in self._labels if video not in joined)]
        self._videos = self._join(set(self._labels))

    def _join(self, videos: set[str]) -> list[LabelledScores]:
        """Return the scores and labels of these videos, joined where they follow each other in a timeline."""
        series = (list(run) for each in self._timelines for kept, run in groupby(each, videos.__contains__) if kept)
        joined = []
        for run in series:
            fps = float(np.median([self._fps[video] for video in run]))
            scores, labels = (np.concatenate([rows[video] for video in run]) for rows in (self._scores, self._labels))
            joined.append(LabelledScores(median_smooth(scores, fps), labels, fps))
        return joined

    @cached_property
    def has_normal_videos(self) -> bool:
        """Whether any video is entirely normal. If none is, false alarms are counted in all videos."""
        return any(not labels.any() for labels in self._labels.values())

    @cached_property
    def _videos_for_false_alarm_rate(self) -> Sequence[LabelledScores]:
        """The videos without abnormal frames, or all videos if there are no normal ones."""
        return self._join({video for video, labels in self._labels.items() if not labels.any()}) or self._videos

    @cached_property
    def hours(self) -> float:
        """Duration of the normal frames in which false alarms are counted, in hours."""
        return sum(int((video.labels == 0).sum()) / video.fps for video in self._videos_for_false_alarm_rate) / 3600

    def _count_false_alarms(self, threshold: float) -> int:
        return sum(video.false_alarms(threshold) for video in self._videos_for_false_alarm_rate)

    def threshold(self, per_hour: float) -> float:
        """Return the lowest alarm threshold with at most `per_hour` false alarms per hour, from normal frames only.

        Alarms merge as the threshold falls, so it descends from peak to peak and stops before the first excess.
        """
        videos, allowed = self._videos_for_false_alarm_rate, int(per_hour * self.hours + 1e-6)
        peaks = sorted({peak for video in videos for peak in video.false_peaks}, reverse=True)
        if not peaks:  # fall back to the highest median score of any video
            return max((float(np.median(video.scores)) for video in videos), default=0.0)
        lowest = max(float(video.scores[video.labels == 0].max(initial=-np.inf)) for video in videos)
        for peak in peaks:
            if self._count_false_alarms(peak) > allowed:
                break
            lowest = peak
        return lowest

    def figures(self, threshold: float) -> AlarmMetrics:
        """Compute the event-level metrics of a threshold."""
        delays = [delay for video in self._videos for delay in video.delays(threshold)]
        alarms = self._count_false_alarms(threshold)
        undefined = MetricValue(None, "no anomaly")
        return AlarmMetrics(
            MetricValue(alarms / self.hours) if self.hours else MetricValue(None, "no normal frame"),
            MetricValue(float(np.mean([detected for _, detected in delays]))) if delays else undefined,
            MetricValue(float(np.mean([seconds for seconds, _ in delays]))) if delays else undefined,
        )
