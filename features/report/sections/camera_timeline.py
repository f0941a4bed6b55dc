"""One timeline per camera: its videos end to end, by time of day where that is known, with alarms and outages."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import pairwise

import numpy as np

from features.report.data import ReportVideo
from features.report.events.table import EventTable, ListedEvent, ListedOutage, Span, time_of_day
from features.utils.text import formatting

MAX_TIMELINES = 50
MAX_ENTRIES = 300  # alarms and outages per timeline; the event files have all
GAP_PERCENT, MAX_GAPS_PERCENT = 2.0, 15.0  # width of a break between recordings, and of all breaks together
SCORE_BINS = 250
TICK_PERCENTS = (0.0, 50.0, 100.0)  # three labels fit on a phone


@dataclass(frozen=True)
class TimelineEntry:
    """An alarm or outage on a timeline.

    kind         `alarm` or `outage`
    left, width  in per cent of the timeline; None if it has no position, as with an unreadable video
    video, at    the video to show, and the time in its preview in seconds
    clock        the time of day; "" if unknown
    where        the video and the time in it, as text
    clip         path of an alarm's clip; "" if it has none
    """

    kind: str
    left: float | None
    width: float | None
    video: str
    at: float
    clock: str
    where: str
    text: str
    clip: str = ""


@dataclass(frozen=True)
class CameraTimeline:
    """The timeline of one camera.

    recordings  (left, width) in per cent of each series of consecutive videos
    gaps        the positions in per cent of the recording gaps inside its videos
    curve       SVG path of the highest score over time, in a box of `SCORE_BINS` by 100
    ticks       labels at the start, the middle and the end
    more        number of alarms and outages beyond `entries`
    """

    title: str
    facts: str
    alarms: int
    outages: int
    recordings: Sequence[tuple[float, float]]
    gaps: Sequence[float]
    curve: str
    ticks: Sequence[str]
    entries: Sequence[TimelineEntry]
    more: int


class TimeAxis:
    """Positions in per cent for videos laid end to end. A break between recordings is narrow, however long it is."""

    def __init__(self, videos: Sequence[ReportVideo]) -> None:
        self.videos = videos
        breaks = np.array([False, *(video.follows != before.id for before, video in pairwise(videos))])[: len(videos)]
        gap = min(GAP_PERCENT, MAX_GAPS_PERCENT / max(1, int(breaks.sum())))
        timed = all(video.seconds for video in videos)
        lengths = np.array([video.seconds if timed else video.frames for video in videos], np.float64)
        self._widths = lengths * (100 - gap * breaks.sum()) / (lengths.sum() or 1.0)
        self._lefts = np.cumsum(self._widths + gap * breaks) - self._widths
        self._rows = {video.id: row for row, video in enumerate(videos)}
        self._starts = [0, *np.flatnonzero(breaks).tolist(), len(videos)] if videos else []

    def position(self, video: ReportVideo, frame: int) -> float:
        """Return the position at which a frame begins."""
        row = self._rows[video.id]
        return float(self._lefts[row] + self._widths[row] * frame / video.frames)

    def extent(self, span: Span) -> tuple[float, float]:
        """Return the left edge and the width of a span, as far as its videos are on this axis."""
        shown = [stretch for stretch in span.stretches if stretch.video.id in self._rows]
        left = self.position(shown[0].video, shown[0].first)
        return left, self.position(shown[-1].video, shown[-1].last + 1) - left

    def recordings(self) -> list[tuple[float, float]]:
        """Return the left edge and the width of each series of consecutive videos."""
        return [(float(self._lefts[a]), float(self._widths[a:b].sum())) for a, b in pairwise(self._starts)]

    def gaps(self) -> list[float]:
        """Return the positions of the recording gaps inside the videos. Those within a pixel or so count once."""
        return sorted({round(self.position(video, frame + 1), 1) for video in self.videos for frame, _ in video._gaps})

    def label(self, percent: float) -> str:
        """Return the time of day at a position, or else the name of the video there."""
        row = max(0, int(np.searchsorted(self._lefts, percent, "right")) - 1)
        video = self.videos[row]
        frame = min(video.frames - 1, int(video.frames * (percent - self._lefts[row]) / self._widths[row]))
        if time := time_of_day(video, max(0, frame)):
            return _format_clock(time)
        if len(self.videos) > 1:
            return video.id
        if video.times is None:
            return f"frame {video.source_frame(frame):,}"
        return formatting.format_timestamp(video.delay + float(video.times[frame]), 0)


def camera_timelines(table: EventTable, score_range: tuple[float, float]) -> list[CameraTimeline]:
    """Return the timelines of the first `MAX_TIMELINES` cameras. Videos of no known camera share the last one."""
    cameras: dict[str, list[ReportVideo]] = {}
    for video in sorted(table.videos, key=lambda video: not video.camera):
        cameras.setdefault(video.camera, []).append(video)
    other = "Other videos" if len(cameras) > 1 else "All videos"
    return [
        _build_timeline(table, camera or other, videos, score_range)
        for camera, videos in list(cameras.items())[:MAX_TIMELINES]
    ]


def _build_timeline(
    table: EventTable, title: str, videos: Sequence[ReportVideo], score_range: tuple[float, float]
) -> CameraTimeline:
    axis = TimeAxis([video for video in videos if video.frames])
    rows = {v.id: row for row, v in enumerate(videos)}
    alarms = [alarm for alarm in table.alarms if alarm.span.video.id in rows]
    outages = [outage for outage in table.outages if outage.span.video.id in rows]
    # If there are too many, the outages and the highest alarms are kept.
    listed: list[ListedEvent | ListedOutage] = [*_listed_outages(outages), *sorted(alarms, key=_descending_score)]
    kept = sorted(listed[:MAX_ENTRIES], key=lambda each: (rows[each.span.video.id], each.span.start[1]))
    return CameraTimeline(
        title,
        _describe_footage(videos),
        len(alarms),
        len(outages),
        axis.recordings(),
        axis.gaps(),
        _score_path(axis, {video.id: video.curves.get(table.model) for video in videos}, score_range),
        [axis.label(percent) for percent in TICK_PERCENTS] if axis.videos else [],
        [_alarm_entry(axis, each) if isinstance(each, ListedEvent) else _outage_entry(axis, each) for each in kept],
        len(listed) - len(kept),
    )


def _describe_footage(videos: Sequence[ReportVideo]) -> str:
    """Name the only video or count them all, and add their duration if it is known."""
    which = videos[0].id if len(videos) == 1 else formatting.format_count(len(videos), "video")
    seconds = sum(video.seconds or 0.0 for video in videos)
    return f"{which}, {formatting.format_duration(seconds)}" if seconds else which


def _descending_score(alarm: ListedEvent) -> float:
    return -alarm.event.moment.score


def _listed_outages(outages: Sequence[ListedOutage]) -> list[ListedOutage]:
    """Return the outages, with those of a general cause merged into one."""
    general = [outage for outage in outages if outage.is_general]
    if not general:
        return list(outages)

    stretches = [stretch for outage in general for stretch in outage.span.stretches]
    merged = ListedOutage(Span(stretches), general[0].state)
    return [merged, *(outage for outage in outages if not outage.is_general)]


def _alarm_entry(axis: TimeAxis, alarm: ListedEvent) -> TimelineEntry:
    span, event = alarm.span, alarm.event
    where = ", ".join(filter(None, (span.video.id, span.interval, span.continuation)))
    text = event.amount or event.reason or f"score {event.moment.score:.3g}"
    at = alarm.video.preview_seconds(event.moment.peak)
    return TimelineEntry("alarm", *axis.extent(span), alarm.video.id, at, span.clock, where, text, alarm.clip)


def _outage_entry(axis: TimeAxis, outage: ListedOutage) -> TimelineEntry:
    span = outage.span
    left, width = axis.extent(span) if outage.is_located else (None, None)
    where = ", ".join(filter(None, (span.video.id, outage.interval, span.continuation)))
    if outage.is_general:
        return TimelineEntry("outage", left, width, "", 0.0, "", "all videos", outage.cause)
    at = span.video.preview_seconds(span.start[1]) if outage.is_located else 0.0
    return TimelineEntry("outage", left, width, span.video.id, at, span.clock, where, outage.cause)


def _score_path(axis: TimeAxis, curves: Mapping[str, np.ndarray | None], score_range: tuple[float, float]) -> str:
    """Return the outline of the highest score in each of `SCORE_BINS` columns."""
    highest = np.full(SCORE_BINS, -np.inf)
    for video in axis.videos:
        if (curve := curves[video.id]) is not None:
            edges = np.linspace(axis.position(video, 0), axis.position(video, video.frames), video.frames + 1)
            bins = np.clip((edges * SCORE_BINS / 100).astype(int), 0, SCORE_BINS - 1)
            np.fmax.at(highest, bins[:-1], curve)
            # A frame of a short video may be wider than a column.
            columns = np.arange(bins[0], bins[-1])
            highest[columns] = np.fmax(highest[columns], curve[np.searchsorted(bins[:-1], columns, "right") - 1])
    low, high = score_range
    tops = np.rint(100 * (1 - np.clip((highest - low) / (high - low), 0, 1))).astype(int)
    return "M0 100" + "".join(f"V{top}h1" for top in tops.tolist()) + "V100z"


def _format_clock(time: datetime) -> str:
    return f"{time.day} {time:%b %H:%M:%S}"
