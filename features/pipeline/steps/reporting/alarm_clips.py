"""The choice of the alarms that get a clip, and of the frames in it, which may come from several consecutive files."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.events.timelines import EventPart
from features.report.data import ReportVideo

MARGIN_SECONDS = 1.0  # before and after an alarm
MAX_PEAK_DISTANCE_SECONDS = 15.0  # on each side of the peak of a long alarm
MAX_CLIP_SECONDS = 900.0  # of all clips together; the highest-scoring alarms come first


@dataclass(frozen=True)
class ClipPart:
    """The frames of a clip that come from one video, and the alarm's part there."""

    video: str
    event: DescribedEvent
    frames: range


def plan_alarm_clips(
    videos: Sequence[ReportVideo], scorer: str, threshold: float, fps: Callable[[str], float]
) -> list[list[ClipPart]]:
    """Return the parts of each alarm's clip, highest alarm first, until `MAX_CLIP_SECONDS` is used up.

    `fps` maps a video ID to its scored frame rate.
    """
    by_id = {video.id: video for video in videos}
    alarms = [
        (video, event)
        for video in videos
        for event in video.moments.get(scorer, ())
        if event.moment.score > threshold and not event.continued
    ]
    clips, seconds = [], 0.0
    for video, event in sorted(alarms, key=lambda alarm: -alarm[1].moment.score):
        if seconds >= MAX_CLIP_SECONDS:
            break
        parts = [(by_id[part.video], _event_in(by_id[part.video], part, event, scorer)) for part in event.parts]
        clips.append(list(_clip_parts(parts or [(video, event)], fps(video.id))))
        seconds += sum(len(part.frames) for part in clips[-1]) / fps(video.id)
    return clips


def _event_in(video: ReportVideo, part: EventPart, alarm: DescribedEvent, scorer: str) -> DescribedEvent:
    """Return a video's own event for a part of an alarm. It may list none where an object has only arrived."""
    if part.moment == alarm.moment and alarm in video.moments[scorer]:
        return alarm
    own = (event for event in video.moments[scorer] if event.continued and event.moment.peak == part.moment.peak)
    return next(own, replace(alarm, moment=part.moment, box=None, continued=True))


def _clip_parts(parts: Sequence[tuple[ReportVideo, DescribedEvent]], fps: float) -> Iterator[ClipPart]:
    """Yield the frames of an alarm with a margin; of a long alarm, only those around its peak."""
    margin, reach = (max(1, round(seconds * fps)) for seconds in (MARGIN_SECONDS, MAX_PEAK_DISTANCE_SECONDS))
    row = next(row for row, (_, event) in enumerate(parts) if not event.continued)
    peak = parts[row][1].moment.peak + sum(video.frames for video, _ in parts[:row])  # counted from the video at hand
    for video, event in parts:
        first = max(0, event.moment.first - margin, peak - reach)
        if frames := range(first, min(video.frames, event.moment.last + margin + 1, peak + reach + 1)):
            yield ClipPart(video.id, event, frames)
        peak -= video.frames
