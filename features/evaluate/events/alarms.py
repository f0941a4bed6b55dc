"""The one rule for an alarm, for a stream of scores and for a whole timeline.

An alarm lasts while the median-smoothed score is above the threshold. Dips of up to a second do not end it.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from features.models.events import MIN_EVENT_GAP_SECONDS, AnomalyEvent, median_radius, median_smooth
from features.video.rate import snap_rate


@dataclass
class AlarmDetector:
    """Detects alarms in consecutive frame scores, buffering only the most recent ones.

    threshold  the alarm threshold, applied to the median-smoothed scores
    fps        scored frames per second
    """

    threshold: float
    fps: float

    def __post_init__(self) -> None:
        self._half = median_radius(self.fps)
        self._first, self._scores = 0, np.empty(0)  # index of the first buffered score, and the buffer
        self._next = 0  # index of the next frame to process
        self._alarm: AnomalyEvent | None = None

    @property
    def current(self) -> AnomalyEvent | None:
        """The ongoing alarm so far, if there is one."""
        return self._alarm

    def add(self, scores: np.ndarray, last: bool = False) -> Iterator[tuple[AnomalyEvent, bool]]:
        """Process the next scores (n,), and yield (alarm, ended) when an alarm starts and again when it ends.

        The final quarter of a second is held back until more scores arrive, unless `last` is set. Scores added after a
        `last` call are treated as a new scene.
        """
        self._scores = np.concatenate([self._scores, scores])
        smoothed = median_smooth(self._scores, self.fps)
        end = self._first + len(smoothed) - (0 if last else self._half)
        for frame in range(self._next, end):
            yield from self._process_frame(frame, float(smoothed[frame - self._first]))
        self._next = max(self._next, end)
        old = len(self._scores) if last else max(0, self._next - self._half - self._first)
        self._first, self._scores = self._first + old, self._scores[old:]
        if last and self._alarm:
            yield self._alarm, True
            self._alarm = None

    def _process_frame(self, frame: int, score: float) -> Iterator[tuple[AnomalyEvent, bool]]:
        """Update the alarm state with one score; yield (alarm, ended) when an alarm starts or ends."""
        alarm = self._alarm
        if score > self.threshold:
            if alarm is None:
                self._alarm = AnomalyEvent(frame, frame, frame, score)
                yield self._alarm, False
            else:
                peak, highest = (frame, score) if score > alarm.score else (alarm.peak, alarm.score)
                self._alarm = AnomalyEvent(alarm.first, frame, peak, highest)
        elif alarm is not None and frame - alarm.last > MIN_EVENT_GAP_SECONDS * snap_rate(self.fps):
            self._alarm = None
            yield alarm, True


def find_alarms(smoothed: np.ndarray, fps: float, threshold: float) -> list[AnomalyEvent]:
    """Return the alarms in a timeline's smoothed scores (frames,), in order of time.

    They are those that `AlarmDetector` finds in the raw scores, without its loop over frames.
    """
    above = np.flatnonzero(smoothed > threshold)
    breaks = np.flatnonzero(np.diff(above) - 1 > MIN_EVENT_GAP_SECONDS * snap_rate(fps)) + 1
    return [span_event(smoothed, int(run[0]), int(run[-1])) for run in np.split(above, breaks) if len(run)]


def span_event(smoothed: np.ndarray, first: int, last: int) -> AnomalyEvent:
    """Return the event that covers the frames `first` to `last`, inclusive, of smoothed scores (frames,)."""
    peak = first + int(smoothed[first : last + 1].argmax())
    return AnomalyEvent(first, last, peak, float(smoothed[peak]))
