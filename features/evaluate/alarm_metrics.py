"""Event-level evaluation of an alarm threshold: false alarms per hour, detection rate and delay."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np

from features.datasets.annotations.clip_labels import labels_to_intervals
from features.evaluate.metrics import MetricValue
from features.models.events import (
    MAX_EVENT_EXTENT_SECONDS,
    AnomalyEvent,
    find_events,
    lowest_threshold,
    median_smooth,
)


@dataclass(frozen=True)
class AlarmMetrics:
    """Event-level metrics of an alarm threshold.

    An alarm is an event above the threshold, at most one minute long. It is false if all its frames are normal.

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
    """One video's smoothed scores and labels, (frames,) each, and its frame rate."""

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
        longest, frames = max(1, round(2 * MAX_EVENT_EXTENT_SECONDS * self.fps)), len(self.scores)
        starts = range(0, frames, longest)
        return [
            AnomalyEvent(start, min(start + longest, frames) - 1, start, float(self.scores[start])) for start in starts
        ]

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
    """

    def __init__(
        self, scores: Mapping[str, np.ndarray], labels: Mapping[str, np.ndarray], fps: Mapping[str, float]
    ) -> None:
        self._videos = [
            LabelledScores(median_smooth(scores[video], fps[video]), video_labels, fps[video])
            for video, video_labels in labels.items()
            if len(video_labels)
        ]

    @cached_property
    def has_normal_videos(self) -> bool:
        """Whether any video is entirely normal. If none is, false alarms are counted in all videos."""
        return any(not video.labels.any() for video in self._videos)

    @cached_property
    def _videos_for_false_alarm_rate(self) -> Sequence[LabelledScores]:
        """The videos without abnormal frames, or all videos if there are no normal ones."""
        return [video for video in self._videos if not (self.has_normal_videos and video.labels.any())]

    @cached_property
    def hours(self) -> float:
        """Duration of the normal frames in which false alarms are counted, in hours."""
        return sum(int((video.labels == 0).sum()) / video.fps for video in self._videos_for_false_alarm_rate) / 3600

    @cached_property
    def _false_peaks(self) -> list[float]:
        """The peak scores of all events that would be false alarms."""
        return [peak for video in self._videos_for_false_alarm_rate for peak in video.false_peaks]

    def threshold(self, per_hour: float) -> float:
        """Return the lowest alarm threshold with at most `per_hour` false alarms per hour, from normal frames only."""
        if not self._false_peaks:  # fall back to the highest median score of any video
            return max((float(np.median(video.scores)) for video in self._videos_for_false_alarm_rate), default=0.0)
        return lowest_threshold(self._false_peaks, int(per_hour * self.hours + 1e-6))

    def figures(self, threshold: float) -> AlarmMetrics:
        """Compute the event-level metrics of a threshold."""
        delays = [delay for video in self._videos for delay in video.delays(threshold)]
        alarms = sum(peak > threshold for peak in self._false_peaks)
        undefined = MetricValue(None, "no anomaly")
        return AlarmMetrics(
            MetricValue(alarms / self.hours) if self.hours else MetricValue(None, "no normal frame"),
            MetricValue(float(np.mean([detected for _, detected in delays]))) if delays else undefined,
            MetricValue(float(np.mean([seconds for seconds, _ in delays]))) if delays else undefined,
        )
