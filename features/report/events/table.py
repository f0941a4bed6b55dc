"""The complete list of a run's events and outages, from which the page, the summary and the event files are written.

An outage is a stretch in which no alarm could be raised. It is kept apart from the events, and always reported.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property

from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.scores import Outage
from features.report.data import OffHoursActivity, Preview, ReportData, ReportVideo
from features.report.events.visits import describe_unchecked_hours
from features.utils.text.formatting import format_timestamp

CLIP_FOLDER = "alarm-clips"  # next to the report
CLIP_NAME = re.compile(r".*_(?:\d+m\d\ds|frame\d+)(?:-\d+)?\.mp4")  # matches all names that `_clip_name` gives
MAX_STEM_CHARACTERS = 50  # of a video's name in a clip's; file systems allow 255 bytes
OUTAGE_TEXTS = {
    "covered": "camera covered",
    "frozen": "image frozen",
    "moved": "camera moved",
    "unknown": "camera not recognised",
    "uncalibrated": "no normal footage to set an alarm threshold",
    "no_model": "no model scored the videos",
    "untrained": "too little normal footage from this camera: add some in which people or vehicles pass",
    "failed": "video could not be scored",
    "damaged": "part of the video could not be read",
}


@dataclass(frozen=True)
class Stretch:
    """The sampled frames `first` to `last`, inclusive, of one video."""

    video: ReportVideo
    first: int
    last: int


@dataclass(frozen=True)
class Span:
    """A stretch of time, as its stretches in one or more consecutive videos."""

    stretches: Sequence[Stretch]

    @property
    def video(self) -> ReportVideo:
        """The video in which it starts."""
        return self.stretches[0].video

    @property
    def start(self) -> tuple[ReportVideo, int]:
        """The video and frame at which it starts."""
        return self.video, self.stretches[0].first

    @property
    def end(self) -> tuple[ReportVideo, int]:
        """The video and frame at which it ends."""
        return self.stretches[-1].video, self.stretches[-1].last

    @property
    def is_whole(self) -> bool:
        """Whether it covers each of its videos entirely."""
        return all(each.first == 0 and each.last == each.video.frames - 1 for each in self.stretches)

    def seconds(self, video: ReportVideo, frame: int) -> float | None:
        """Return a frame's time in a player that starts with the first video; None without timestamps."""
        if video.times is None:
            return None
        earlier = self.stretches[: [each.video.id for each in self.stretches].index(video.id)]
        before = sum(each.video.delay + (each.video.seconds or 0.0) for each in earlier)
        before += sum(unrecorded for each in earlier for _, unrecorded in each.video._gaps)
        return before + video.delay + float(video.times[frame])

    @property
    def interval(self) -> str:
        """The start and end as text, counted from the beginning of the first video."""
        start, end = self.seconds(*self.start), self.seconds(*self.end)
        if start is None or end is None:
            first, last = (video.source_frame(frame) for video, frame in (self.start, self.end))
            return f"frames {first:,} to {last:,}"
        return " to ".join(dict.fromkeys(map(format_timestamp, (start, end))))

    @property
    def clock(self) -> str:
        """The date and time of day at which it starts, such as `24 Dec 08:53:09`; "" if unknown."""
        time = time_of_day(*self.start)
        return f"{time.day} {time:%b %H:%M:%S}" if time else ""

    @property
    def continuation(self) -> str:
        """The words for the video in which it ends; "" if that is the one in which it starts."""
        return f"continues into {self.end[0].id}" if len(self.stretches) > 1 else ""


@dataclass(frozen=True)
class ListedEvent:
    """An alarm or a lower-ranked event.

    video, event  the video in which it peaks, and the event as described there
    clip          path of an alarm's clip, relative to the report; "" if it has none
    preview       the cached preview of which `clip` is a copy
    """

    span: Span
    video: ReportVideo
    event: DescribedEvent
    alarm: bool
    clip: str = ""
    preview: Preview | None = None


@dataclass(frozen=True)
class ListedOutage:
    """A stretch in which no alarm could be raised. `state` is a key of `OUTAGE_TEXTS`, `detail` an error message.

    `wording` replaces the state's usual text.
    """

    span: Span
    state: str
    detail: str = ""
    wording: str = ""

    @property
    def cause(self) -> str:
        """The state in words."""
        return self.wording or OUTAGE_TEXTS.get(self.state, self.state)

    @property
    def is_general(self) -> bool:
        """Whether its cause holds for all videos alike, so that it is worth stating only once."""
        return self.state in ("uncalibrated", "no_model")

    @property
    def is_located(self) -> bool:
        """Whether the frames of the span are those that were not checked. Unreadable frames have no position."""
        return self.state != "damaged" and self.span.video.frames > 0

    @property
    def interval(self) -> str:
        """The start and end as text; "" if they are unknown."""
        if self.span.is_whole and len(self.span.stretches) == 1:
            return "" if self.state == "damaged" else "whole video"
        return self.span.interval


@dataclass(frozen=True)
class EventTable:
    """All events and outages of one model, each in order of camera and time.

    model   "" if no model scored the videos
    videos  all videos that were to be scored, in that order
    uncalibrated  the reasons that cannot raise an alarm on some camera, for lack of normal footage
    visits  activity at unusual hours, which only the first model reports
    unchecked_hours  why the time of day was not checked; "" if it was, or if no video has one
    """

    model: str
    videos: Sequence[ReportVideo]
    events: Sequence[ListedEvent]
    outages: Sequence[ListedOutage]
    uncalibrated: Sequence[str] = ()
    visits: Sequence[OffHoursActivity] = ()
    unchecked_hours: str = ""
    _limit: int | None = field(default=None, repr=False, kw_only=True)  # both as in `ReportData`
    _left_out: int = field(default=0, repr=False, kw_only=True)

    @cached_property
    def alarms(self) -> list[ListedEvent]:
        """The events that are alarms."""
        return [event for event in self.events if event.alarm]

    @cached_property
    def outages_by_video(self) -> dict[str, list[ListedOutage]]:
        """Video ID -> the parts of the outages that are in that video, for the videos that have any."""
        by_video: dict[str, list[ListedOutage]] = {}
        for outage in self.outages:
            for stretch in outage.span.stretches:
                by_video.setdefault(stretch.video.id, []).append(replace(outage, span=Span([stretch])))
        return by_video

    @property
    def status(self) -> str:
        """`alarm` or `visit` if there is one; else `clear`, `incomplete` or `off`, by how much was checked."""
        if self.alarms:
            return "alarm"
        if not any(map(self._was_checked, self.videos)):
            return "off"
        if self.visits:
            return "visit"
        return "incomplete" if self.has_unchecked_footage else "clear"

    @property
    def has_unchecked_footage(self) -> bool:
        """Whether there is an outage, or `limit` has left out videos, so that no alarm does not mean no anomaly."""
        return bool(self.outages or self._left_out)

    def _was_checked(self, video: ReportVideo) -> bool:
        """Return whether any frame of a video could have raised an alarm."""
        outages = (outage for outage in self.outages_by_video.get(video.id, ()) if outage.is_located)
        return sum(each.last + 1 - each.first for outage in outages for each in outage.span.stretches) < video.frames


def time_of_day(video: ReportVideo, frame: int) -> datetime | None:
    """Return the local date and time of a frame; None if the video's start time or its timestamps are unknown."""
    if not video.began or video.times is None:
        return None
    return datetime.fromisoformat(video.began) + timedelta(seconds=video.delay + float(video.times[frame]))


def event_span(videos: Mapping[str, ReportVideo], video: ReportVideo, event: DescribedEvent) -> Span:
    """Return the whole extent of a video's event, which for an alarm may include other `videos`, given by ID."""
    parts = [(videos[part.video], part.moment) for part in event.parts] or [(video, event.moment)]
    return Span([Stretch(source, moment.first, moment.last) for source, moment in parts])


def build_event_table(data: ReportData, model: str | None = None) -> EventTable:
    """List the events and outages of a model, by default of the first one."""
    model = next(iter(data.scorers), "") if model is None else model
    videos = sorted([*data.videos, *data.unreadable], key=lambda video: (video.camera, not video.began, video.began))
    by_id, order = {video.id: video for video in videos}, {video.id: row for row, video in enumerate(videos)}
    threshold = data.thresholds[model].value if model in data.thresholds else float("inf")
    events = [
        ListedEvent(event_span(by_id, video, event), video, event, event.moment.score > threshold)
        for video in videos
        for event in video.moments.get(model, ())
        if not event.continued
    ]
    events.sort(key=lambda event: (order[event.span.video.id], event.span.start[1]))
    outages = [outage for video in videos for outage in _video_outages(data, video, model)]
    uncalibrated = data.thresholds[model].uncalibrated if model in data.thresholds else ()
    days = data.days if model in data.scorers[:1] else ()
    return EventTable(
        model,
        videos,
        list(_with_clips(events, model)),
        _join_outages(outages),
        uncalibrated,
        visits=[visit for day in days for visit in day.visits],
        unchecked_hours=describe_unchecked_hours(data),
        _limit=data._limit,
        _left_out=data._left_out,
    )


def _video_outages(data: ReportData, video: ReportVideo, model: str) -> Iterator[ListedOutage]:
    whole = Span([Stretch(video, 0, video.frames - 1)])
    if model not in video.moments and (video.trouble or model in data.thresholds):
        yield ListedOutage(whole, "failed", video.trouble)
    elif model not in video.moments and not data.models:  # the scorer is a baseline
        yield ListedOutage(whole, "no_model")
    elif model not in data.thresholds:
        never = any(info.name == model and not info.can_alarm for info in data.models)
        yield ListedOutage(whole, "uncalibrated", wording="this model sets no alarm threshold" if never else "")
    else:
        outages: Sequence[Outage] = video.outages.get(model, ())
        yield from (ListedOutage(Span([Stretch(video, each.first, each.last)]), each.state) for each in outages)
        if video.defect:
            yield ListedOutage(whole, "damaged", video.defect)


def _join_outages(outages: Sequence[ListedOutage]) -> list[ListedOutage]:
    """Join each outage that lasts until the end of a file with one of the same state at the start of the next."""
    groups: list[tuple[ListedOutage, list[Stretch]]] = []
    open_ended: dict[tuple[str, str], list[Stretch]] = {}
    for outage in outages:
        (stretch,) = outage.span.stretches
        stretches = open_ended.pop((stretch.video.follows, outage.state), []) if stretch.first == 0 else []
        if not stretches:
            groups.append((outage, stretches))
        stretches.append(stretch)
        if stretch.last == stretch.video.frames - 1 and not outage.detail:
            open_ended[stretch.video.id, outage.state] = stretches
    return [replace(outage, span=Span(stretches)) for outage, stretches in groups]


def _with_clips(events: Sequence[ListedEvent], model: str) -> Iterator[ListedEvent]:
    """Give each alarm that has a preview a clip name that differs from the others, also if case is ignored."""
    taken: dict[str, int] = {}
    for event in events:
        preview = event.video.clips.get((model, event.event.moment.peak))
        if not (event.alarm and preview and preview.mp4):
            yield event
            continue
        name = _clip_name(event.span)
        count = taken[name.casefold()] = taken.get(name.casefold(), 0) + 1
        yield replace(event, clip=f"{CLIP_FOLDER}/{name}{f'-{count}' if count > 1 else ''}.mp4", preview=preview)


def _clip_name(span: Span) -> str:
    """Name a clip after its video and start, as in `lobby_1m09s`, with only letters, digits, `_` and `-`."""
    stem = re.sub(r"[^\w-]+", "_", span.video.id)[-MAX_STEM_CHARACTERS:].strip("_-") or "video"
    seconds = span.seconds(*span.start)
    if seconds is None:
        return f"{stem}_frame{span.video.source_frame(span.start[1])}"
    return f"{stem}_{int(seconds) // 60}m{int(seconds) % 60:02d}s"
