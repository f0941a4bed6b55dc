"""Online alarm detection in a stream of scores. An alarm is an event above the alarm threshold."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np

from features.datasets.annotations.clip_labels import runs_of
from features.evaluate.metrics import Figure
from features.models.events import (
    APART_SECONDS,
    LONGEST_SECONDS,
    STEADY_SECONDS,
    Moment,
    lowest_threshold,
    moments,
    steady,
)


@dataclass
class Alarms:
    """Detects alarms in consecutive frame scores, buffering only the most recent ones.

    threshold  the alarm threshold, applied to the median-smoothed scores
    fps        scored frames per second
    """

    threshold: float
    fps: float

    def __post_init__(self) -> None:
        self._half = round(STEADY_SECONDS * self.fps / 2)  # half-width of the median filter
        self._first, self._scores = 0, np.empty(0)  # index of the first buffered score, and the buffer
        self._next = 0  # index of the next frame to process
        self._alarm: Moment | None = None

    @property
    def current(self) -> Moment | None:
        """The ongoing alarm so far, if there is one."""
        return self._alarm

    def add(self, scores: np.ndarray, last: bool = False) -> Iterator[tuple[Moment, bool]]:
        """Process the next scores (n,), and yield (alarm, ended) when an alarm starts and again when it ends.

        The final quarter of a second is held back until more scores arrive, unless `last` is set. Scores added after a
        `last` call are treated as a new scene.
        """
        self._scores = np.concatenate([self._scores, scores])
        smoothed = steady(self._scores, self.fps)
        end = self._first + len(smoothed) - (0 if last else self._half)
        for frame in range(self._next, end):
            yield from self._process_frame(frame, float(smoothed[frame - self._first]))
        self._next = max(self._next, end)
        old = len(self._scores) if last else max(0, self._next - self._half - self._first)
        self._first, self._scores = self._first + old, self._scores[old:]
        if last and self._alarm:
            yield self._alarm, True
            self._alarm = None

    def _process_frame(self, frame: int, score: float) -> Iterator[tuple[Moment, bool]]:
        alarm = self._alarm
        if score > self.threshold:
            if alarm is None:
                self._alarm = Moment(frame, frame, frame, score)
                yield self._alarm, False
            else:
                peak, highest = (frame, score) if score > alarm.score else (alarm.peak, alarm.score)
                self._alarm = Moment(alarm.first, frame, peak, highest)
        elif alarm is not None and frame - alarm.last > APART_SECONDS * self.fps:
            self._alarm = None
            yield alarm, True


@dataclass(frozen=True)
class AlarmFigures:
    """Event-level metrics of an alarm threshold.

    An alarm is an event above the threshold, at most one minute long. It is false if all its frames are normal.

    false_alarms  false alarms per hour of normal video
    found         fraction of anomalies that overlap an alarm
    delay         mean seconds from the start of an anomaly to the alarm; 0 if an alarm is already active. A missed
                  anomaly counts with its full duration, so that missing anomalies does not improve the delay
    """

    false_alarms: Figure = field(default_factory=Figure)
    found: Figure = field(default_factory=Figure)
    delay: Figure = field(default_factory=Figure)


@dataclass(frozen=True)
class Watched:
    """One video's smoothed scores and labels, (frames,) each, and its frame rate."""

    scores: np.ndarray
    labels: np.ndarray
    fps: float

    @cached_property
    def false_peaks(self) -> list[float]:
        """The peak scores of the events that contain only normal frames."""
        events = list(moments(self.scores, self.fps)) or self._tile_events()
        return [event.score for event in events if not self.labels[event.first : event.last + 1].any()]

    def _tile_events(self) -> list[Moment]:
        """Tile a constant score with events of maximum length, so that a permanent alarm counts repeatedly."""
        longest, frames = max(1, round(2 * LONGEST_SECONDS * self.fps)), len(self.scores)
        starts = range(0, frames, longest)
        return [Moment(start, min(start + longest, frames) - 1, start, float(self.scores[start])) for start in starts]

    def delays(self, threshold: float) -> list[tuple[float, bool]]:
        """Return (seconds until the alarm, whether there was one) for each anomaly."""
        alarms = self.scores > threshold
        anomalies = [(alarms[start:stop], stop - start) for start, stop in runs_of(self.labels)]
        return [
            ((int(part.argmax()) if part.any() else frames) / self.fps, bool(part.any())) for part, frames in anomalies
        ]


class AlarmTest:
    """Calibrates and evaluates alarm thresholds for the scores of one system.

    scores, labels   video -> (frames,); labels are 1 (anomalous), 0 (normal) or -1 (unknown)
    fps              video -> frame rate
    """

    def __init__(
        self, scores: Mapping[str, np.ndarray], labels: Mapping[str, np.ndarray], fps: Mapping[str, float]
    ) -> None:
        self._videos = [
            Watched(steady(scores[video], fps[video]), video_labels, fps[video])
            for video, video_labels in labels.items()
            if len(video_labels)
        ]

    @cached_property
    def has_normal_videos(self) -> bool:
        """Whether any video is entirely normal. If none is, false alarms are counted in all videos."""
        return any(not video.labels.any() for video in self._videos)

    @cached_property
    def _false_alarm_videos(self) -> Sequence[Watched]:
        return [video for video in self._videos if not (self.has_normal_videos and video.labels.any())]

    @cached_property
    def hours(self) -> float:
        """Duration of the normal frames in which false alarms are counted, in hours."""
        return sum(int((video.labels == 0).sum()) / video.fps for video in self._false_alarm_videos) / 3600

    @cached_property
    def _false_peaks(self) -> list[float]:
        return [peak for video in self._false_alarm_videos for peak in video.false_peaks]

    def threshold(self, per_hour: float) -> float:
        """Return the lowest alarm threshold with at most `per_hour` false alarms per hour, from normal frames only."""
        if not self._false_peaks:  # fall back to the highest median score of any video
            return max((float(np.median(video.scores)) for video in self._false_alarm_videos), default=0.0)
        return lowest_threshold(self._false_peaks, int(per_hour * self.hours + 1e-6))

    def figures(self, threshold: float) -> AlarmFigures:
        """Compute the event-level metrics of a threshold."""
        delays = [delay for video in self._videos for delay in video.delays(threshold)]
        alarms = sum(peak > threshold for peak in self._false_peaks)
        undefined = Figure(None, "no anomaly")
        return AlarmFigures(
            Figure(alarms / self.hours) if self.hours else Figure(None, "no normal frame"),
            Figure(float(np.mean([detected for _, detected in delays]))) if delays else undefined,
            Figure(float(np.mean([seconds for seconds, _ in delays]))) if delays else undefined,
        )
