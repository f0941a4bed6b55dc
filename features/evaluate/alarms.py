"""Alarms from scores that come piece by piece. An alarm is a moment above the threshold."""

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
    """Finds alarms in scores of consecutive frames, and remembers only the last of them.

    threshold  a steady score above it is an alarm
    fps        scored frames per second
    """

    threshold: float
    fps: float

    def __post_init__(self) -> None:
        self._half = round(STEADY_SECONDS * self.fps / 2)  # a steady score needs so many scores on each side
        self._first, self._scores = 0, np.empty(0)  # the last scores, and the number of the first of them
        self._next = 0  # number of the frame that is judged next
        self._alarm: Moment | None = None

    @property
    def current(self) -> Moment | None:
        """The alarm that is not over yet, as far as it is known."""
        return self._alarm

    def add(self, scores: np.ndarray, last: bool = False) -> Iterator[tuple[Moment, bool]]:
        """(alarm, whether it is over): an alarm comes at its first frame, and again when it is over.

        scores  (n,) of the next frames. The last quarter of a second is judged with the scores that follow, or now if
                these are the `last` ones. Scores that come after the last ones are of another scene
        """
        self._scores = np.concatenate([self._scores, scores])
        judged = steady(self._scores, self.fps)
        end = self._first + len(judged) - (0 if last else self._half)
        for frame in range(self._next, end):
            yield from self._judge(frame, float(judged[frame - self._first]))
        self._next = max(self._next, end)
        old = len(self._scores) if last else max(0, self._next - self._half - self._first)
        self._first, self._scores = self._first + old, self._scores[old:]
        if last and self._alarm:
            yield self._alarm, True
            self._alarm = None

    def _judge(self, frame: int, score: float) -> Iterator[tuple[Moment, bool]]:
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


# What alarms are worth: how soon they come after an anomaly has begun, and how often for nothing.


@dataclass(frozen=True)
class AlarmFigures:
    """The figures of a threshold.

    An alarm is a moment above it, which lasts a minute at most. It is false if all its frames are normal.

    false_alarms  in an hour of normal videos
    found         share of the anomalies in which there is an alarm
    delay         seconds from the beginning of an anomaly to the alarm, the mean over all anomalies. It is 0 if there
                  was an alarm already. Without an alarm, the whole anomaly counts: who finds little is not fast
    """

    false_alarms: Figure = field(default_factory=Figure)
    found: Figure = field(default_factory=Figure)
    delay: Figure = field(default_factory=Figure)


@dataclass(frozen=True)
class Watched:
    """A video with its steady scores and its labels, (frames,) each, and its frames per second."""

    scores: np.ndarray
    labels: np.ndarray
    fps: float

    @cached_property
    def false_peaks(self) -> list[float]:
        """The scores of the moments that have normal frames alone."""
        found = list(moments(self.scores, self.fps)) or self._throughout()
        return [moment.score for moment in found if not self.labels[moment.first : moment.last + 1].any()]

    def _throughout(self) -> list[Moment]:
        """The moments of a constant score, as long as a moment can be: an alarm that stays on is more than one."""
        longest, frames = max(1, round(2 * LONGEST_SECONDS * self.fps)), len(self.scores)
        starts = range(0, frames, longest)
        return [Moment(start, min(start + longest, frames) - 1, start, float(self.scores[start])) for start in starts]

    def delays(self, threshold: float) -> list[tuple[float, bool]]:
        """(seconds until there is an alarm, whether there is one) for each anomaly."""
        alarms = self.scores > threshold
        found = [(alarms[start:stop], stop - start) for start, stop in runs_of(self.labels)]
        return [((int(part.argmax()) if part.any() else frames) / self.fps, bool(part.any())) for part, frames in found]


class AlarmTest:
    """Judges thresholds for the scores of one system.

    scores, labels   video -> (frames,); labels are 1 (abnormal), 0 (normal), -1 (unknown)
    fps              video -> frames per second
    """

    def __init__(
        self, scores: Mapping[str, np.ndarray], labels: Mapping[str, np.ndarray], fps: Mapping[str, float]
    ) -> None:
        self._videos = [
            Watched(steady(scores[video], fps[video]), known, fps[video])
            for video, known in labels.items()
            if len(known)
        ]

    @cached_property
    def has_normal_videos(self) -> bool:
        """Whether false alarms are counted in normal videos. If there are none, they are counted in all videos."""
        return any(not video.labels.any() for video in self._videos)

    @cached_property
    def _calm(self) -> Sequence[Watched]:
        return [video for video in self._videos if not (self.has_normal_videos and video.labels.any())]

    @cached_property
    def hours(self) -> float:
        """How long the normal frames last in which false alarms are counted."""
        return sum(int((video.labels == 0).sum()) / video.fps for video in self._calm) / 3600

    @cached_property
    def _false_peaks(self) -> list[float]:
        return [peak for video in self._calm for peak in video.false_peaks]

    def threshold(self, per_hour: float) -> float:
        """The lowest threshold with at most so many false alarms an hour. No score of an abnormal frame has a say."""
        if not self._false_peaks:  # then a score is no alarm as long as it is usual in any video
            return max((float(np.median(video.scores)) for video in self._calm), default=0.0)
        return lowest_threshold(self._false_peaks, int(per_hour * self.hours + 1e-6))

    def figures(self, threshold: float) -> AlarmFigures:
        """What this threshold gives."""
        delays = [delay for video in self._videos for delay in video.delays(threshold)]
        alarms = sum(peak > threshold for peak in self._false_peaks)
        none = Figure(None, "no anomaly")
        return AlarmFigures(
            Figure(alarms / self.hours) if self.hours else Figure(None, "no normal frame"),
            Figure(float(np.mean([found for _, found in delays]))) if delays else none,
            Figure(float(np.mean([seconds for seconds, _ in delays]))) if delays else none,
        )
