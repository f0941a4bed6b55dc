"""The scores of consecutive recorder files as one timeline, and its alarms in terms of those files."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Self

import numpy as np

from features.evaluate.events.alarms import find_alarms, span_event
from features.evaluate.scores import Scores
from features.models.events import AnomalyEvent, median_smooth


@dataclass(frozen=True)
class ScoredFile:
    """A scored video: its ID, its SHA-256 and its scored frame rate."""

    video: str
    source: str
    fps: float


@dataclass(frozen=True)
class EventPart:
    """The part of an alarm that is in one video, in that video's frames."""

    video: str
    moment: AnomalyEvent


def group_timelines(scores: Scores, sources: Mapping[str, str]) -> list[list[str]]:
    """Group the scored videos into timelines. `sources` maps video ID to SHA-256; each ID is in one timeline.

    Videos with equal content take that content's places in the order given. A missing file ends a timeline.
    """
    waiting: dict[str, list[str]] = {source: [] for source in scores.sources}
    for video, source in sources.items():
        waiting.get(source, []).append(video)
    timelines: list[list[str]] = []
    for series in scores.timelines:
        timelines.append([])
        for source in series:
            if waiting.get(source):
                timelines[-1].append(waiting[source].pop(0))
            else:
                timelines.append([])
    return [*filter(None, timelines), *([video] for videos in waiting.values() for video in videos)]


class Timeline:
    """Consecutive files, smoothed and searched for alarms as if they were one video.

    scores     video ID -> raw scores (frames,), in order of time
    threshold  the alarm threshold; None if there is none, and so no alarm
    """

    def __init__(self, scores: Mapping[str, np.ndarray], fps: float, threshold: float | None) -> None:
        self._videos = list(scores)
        self._before = dict(zip(self._videos[1:], self._videos, strict=False))
        self._offsets = np.cumsum([0, *map(len, scores.values())])
        smoothed = median_smooth(np.concatenate(list(scores.values())), fps)
        self._smoothed = dict(zip(scores, np.split(smoothed, self._offsets[1:-1]), strict=True))
        self._alarms: dict[str, list[tuple[EventPart, list[EventPart]]]] = {}
        if threshold is None:
            return
        for alarm in find_alarms(smoothed, fps, threshold):
            parts = [part for part in self._split(alarm) if part.moment.score > threshold]
            for part in parts:
                self._alarms.setdefault(part.video, []).append((part, parts))

    @classmethod
    def read(cls, scores: Scores, files: Sequence[ScoredFile]) -> Self:
        """Read the timeline of these consecutive files."""
        fps = float(np.median([file.fps for file in files]))
        threshold = scores.threshold
        frames = {file.video: scores.frames(file.source) for file in files}
        return cls(frames, fps, threshold.value if threshold else None)

    def smoothed(self, video: str) -> np.ndarray:
        """Return one video's smoothed scores, float64 (frames,)."""
        return self._smoothed[video]

    def before(self, video: str) -> str:
        """Return the ID of the video that a video continues; "" for the first."""
        return self._before.get(video, "")

    def alarms_in(self, video: str) -> list[tuple[EventPart, list[EventPart]]]:
        """Return (the part in this video, all parts) for each alarm that touches a video, in order of time."""
        return self._alarms.get(video, [])

    def parts(self, video: str, first: int, last: int) -> list[EventPart]:
        """Cut a range of frames, counted from the start of a video, at the ends of the files and of the timeline."""
        offset = int(self._offsets[self._videos.index(video)])
        first = max(0, offset + first)
        last = min(offset + last, int(self._offsets[-1]) - 1)
        return self._split(AnomalyEvent(first, last, first, 0.0))

    def joined(self, parts: Sequence[EventPart]) -> list[EventPart]:
        """Return one part for each video, in order of time, that covers all the given ones in it."""
        by_video: dict[str, AnomalyEvent] = {}
        for part in parts:
            other = by_video.get(part.video, part.moment)
            first = min(other.first, part.moment.first)
            last = max(other.last, part.moment.last)
            by_video[part.video] = replace(part.moment, first=first, last=last)
        return [EventPart(video, by_video[video]) for video in sorted(by_video, key=self._videos.index)]

    def _split(self, alarm: AnomalyEvent) -> list[EventPart]:
        """Cut an alarm, given in frames of the timeline, at the ends of the files."""
        start, stop = np.searchsorted(self._offsets, (alarm.first, alarm.last), "right").tolist()
        parts = []
        for row in range(start - 1, stop):
            video = self._videos[row]
            offset = int(self._offsets[row])
            if frames := len(self._smoothed[video]):
                first = max(0, alarm.first - offset)
                last = min(frames - 1, alarm.last - offset)
                parts.append(EventPart(video, span_event(self._smoothed[video], first, last)))
        return parts
