"""The video sections of the report: the top events across all videos, and one card per video."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np
from markupsafe import Markup

from features.evaluate.events.descriptions import NOTHING_UNUSUAL
from features.evaluate.events.ranking import DescribedEvent
from features.report import charts
from features.report.charts import ChartLine, CurveSwitch, LineStyle
from features.report.colours import score_colour_indices, upper_fence
from features.report.data import PersonTimeline, Preview, ReportData, ReportVideo
from features.report.events.alarm_status import build_verdict
from features.report.events.table import EventTable, ListedOutage, Span, Stretch, build_event_table, event_span
from features.report.sections.framecharts import (
    MAX_CURVE_POINTS,
    downsample_min_max,
    plot_score_curves,
    plot_timelines,
    time_ticks,
)
from features.utils.text import formatting

MAX_TOP_EVENTS = 12  # events per model at the top of the page
MAX_CARDS = 500  # videos with a preview and score curves
MAX_CURVES_PER_CARD = 4  # that are switched on at first
# The curves that are switched off share this many points, so that a page of many videos and models stays small.
SPARE_CURVE_POINTS, MIN_CURVE_POINTS = 200_000, 60
MAX_PEOPLE_PER_CARD = 12  # per card, highest scores first
MAX_EVENTS_PER_CARD = 3  # events listed per card
MARGIN_SECONDS = 1.0  # before and after an event
MAX_PEAK_DISTANCE_SECONDS = 4.0  # on each side of the peak of a long event
HEADROOM = 1.15  # the least height of the score axis, relative to that of the threshold
# The title of a top event that normal footage has too. Its clip marks an object, which may well be an anomaly.
_NOT_RARE = "highest score of this video"


@dataclass(frozen=True)
class EventView:
    """An event, formatted for the report.

    video           the video in which it starts
    when            start and end, as text
    peak_video, at  the video of its peak, and the peak's time in that video's preview, in seconds
    film            preview clip of this event, or None
    amount, rarity  as in `DescribedEvent`; shown instead of the score when present
    clock           date and time of day at which it starts; "" if unknown
    remark          how it continues in other videos; "" if it does not
    unchecked       whether alarms were off at its peak, so that the lack of one means nothing
    excerpt         its start and end in that preview, in seconds, if it has no clip and plays from there
    """

    video: str
    when: str
    peak_video: str
    at: float
    score: str
    reason: str
    alarm: bool
    film: Preview | None
    amount: str = ""
    rarity: str = ""
    clock: str = ""
    remark: str = ""
    unchecked: bool = False
    excerpt: tuple[float, float] | None = None


@dataclass(frozen=True)
class TopEvents:
    """The top events of one model across all videos.

    threshold  formatted alarm threshold; "" if the model has none
    rule       description of how the threshold was chosen
    alarms     number of alarms in all videos
    alarmed    number of videos with at least one alarm
    remarks    caveats from a model that reports measurements
    outages    where and why alarms were off; "" if they never were
    """

    model: str
    shown: Sequence[EventView]
    threshold: str
    rule: str
    alarms: int
    alarmed: int
    remarks: Sequence[str] = ()
    outages: str = ""


@dataclass(frozen=True)
class VideoCard:
    """A video's card with its charts.

    score    formatted score of the top event; "" without events, or if they are described by measurements
    scenes   top events
    chart    score curves; None without scores
    ticks    time axis ticks: (per cent of the width, label)
    verdict  the AUC, or why it is undefined
    persons  per-person score timelines; None without people
    names    track IDs of the timelines
    which    description of the subset of people shown; "" if all are shown
    outages  the stretches in which no alarm could be raised
    """

    video: ReportVideo
    score: str
    alarms: int
    scenes: Sequence[EventView]
    chart: Markup | None
    ticks: Sequence[tuple[float, str]]
    verdict: str
    persons: Markup | None
    names: Sequence[str]
    which: str
    outages: Sequence[ListedOutage] = ()


def highlighted_events(
    videos: Sequence[ReportVideo], scorer: str, of_each: int | None = None
) -> list[tuple[ReportVideo, DescribedEvent]]:
    """Return the top events across videos, at most `of_each` per video.

    Each video's best event comes first, sorted by score, then each video's second best, and so on. This keeps one video
    with many high scores from crowding out the others. An alarm that crosses files belongs to that of its peak.
    """
    candidates = [
        (rank, video, event)
        for video in videos
        for rank, event in enumerate([each for each in video.moments.get(scorer, ()) if not each.continued][:of_each])
    ]
    candidates.sort(key=lambda candidate: (candidate[0], -candidate[2].moment.score))
    return [(video, event) for _, video, event in candidates[:MAX_TOP_EVENTS]]


def videos_with_cards(videos: Sequence[ReportVideo], scorer: str) -> list[ReportVideo]:
    """Return the videos that get a card, by descending top event score; then those without events, by score."""
    return sorted(videos, key=lambda video: (-_top_score(video, scorer), -_highest_score(video, scorer)))[:MAX_CARDS]


def _highest_score(video: ReportVideo, scorer: str) -> float:
    return float(np.fmax.reduce(np.asarray(video.curves.get(scorer, ()), float), initial=-np.inf))


def _top_score(video: ReportVideo, scorer: str) -> float:
    """Return the score of a video's highest-scoring event, or -inf if it has none."""
    return max((event.moment.score for event in video.moments.get(scorer, ())), default=-np.inf)


class CardBuilder:
    """Builds event lists and video cards with shared score ranges, thresholds and line styles."""

    def __init__(self, data: ReportData, drawn: Mapping[str, LineStyle]) -> None:
        self._data, self._styles = data, drawn
        self._lead = data.scorers[0] if data.scorers else ""
        self._score_ranges = _score_ranges(data)
        self._videos = {video.id: video for video in data.videos}
        self._tables = {name: build_event_table(data, name) for name in {self._lead, *data.scorers}}
        names = dict.fromkeys(name for video in data.videos for name in video.curves)
        self.switches = {name: CurveSwitch(number, number < MAX_CURVES_PER_CARD) for number, name in enumerate(names)}
        spare_curves = min(len(data.videos), MAX_CARDS) * (len(names) - MAX_CURVES_PER_CARD)
        self._spare_points = min(max(SPARE_CURVE_POINTS // max(spare_curves, 1), MIN_CURVE_POINTS), MAX_CURVE_POINTS)

    @property
    def table(self) -> EventTable:
        """All events and outages of the first scorer."""
        return self._tables[self._lead]

    @property
    def score_range(self) -> tuple[float, float]:
        """The range of the first scorer's axis."""
        return self._score_ranges.get(self._lead, (0.0, 1.0))

    def scenes(self) -> list[TopEvents]:
        """Return the top events of each scorer that has any, in scorer order."""
        by_scorer = [(name, highlighted_events(self._data.videos, name)) for name in self._data.scorers]
        return [self._event_list(name, events) for name, events in by_scorer if events]

    def cards(self) -> list[VideoCard]:
        """Return the video cards, sorted by descending top event score."""
        return [self._build_card(video) for video in videos_with_cards(self._data.videos, self._lead)]

    def legend(self) -> list[tuple[Markup, str]]:
        """Return a swatch and a name for each line in the score charts."""
        lines = [(charts.swatch(self._styles[name]), name) for name in self.switches]
        levels = [name for name in self.switches if name == self._lead and name in self._data.thresholds]
        return lines + [
            (charts.swatch(_threshold_style(self._styles[name])), f"alarm threshold of {name}") for name in levels
        ]

    def _count_alarms(self, video: ReportVideo, scorer: str) -> int:
        return sum(self._is_alarm(event, scorer) for event in video.moments.get(scorer, ()))

    def _is_alarm(self, event: DescribedEvent, scorer: str) -> bool:
        threshold = self._data.thresholds.get(scorer)
        return threshold is not None and event.moment.score > threshold.value

    def _event_list(self, scorer: str, events: Sequence[tuple[ReportVideo, DescribedEvent]]) -> TopEvents:
        """Build the report's list of a scorer's top events, with its threshold and alarm counts."""
        threshold = self._data.thresholds.get(scorer)
        alarms = [self._count_alarms(video, scorer) for video in self._data.videos]
        return TopEvents(
            scorer,
            [self._whole_event_view(video, event, scorer) for video, event in events],
            formatting.format_score(threshold.value, *self._score_ranges[scorer]) if threshold else "",
            threshold.rule if threshold else "",
            len(self._tables[scorer].alarms),
            sum(map(bool, alarms)),
            self._data.remarks.get(scorer, ()),
            build_verdict(self._tables[scorer]).outages,
        )

    def _event_view(self, video: ReportVideo, event: DescribedEvent, scorer: str) -> EventView:
        """Build the display data of an event's part in one video, including its position in the video's preview."""
        interval, own = event.moment, Span([Stretch(video, event.moment.first, event.moment.last)])
        outages = self._tables[scorer].outages_by_video.get(video.id, ())
        off = [each for outage in outages if outage.is_located for each in outage.span.stretches]
        return EventView(
            video.id,
            own.interval,
            video.id,
            video.preview_seconds(interval.peak),
            formatting.format_score(interval.score, *self._score_ranges[scorer]),
            event.reason,
            self._is_alarm(event, scorer),
            video.clips.get((scorer, interval.peak)),
            _NOT_RARE if event.amount == NOTHING_UNUSUAL else event.amount,
            event.rarity,
            own.clock,
            f"part of one {'alarm' if self._is_alarm(event, scorer) else 'event'} across {len(event.parts):,} files"
            if event.parts
            else "",
            any(each.first <= interval.peak <= each.last for each in off),
            _excerpt(video, event) if (scorer, interval.peak) not in video.clips else None,
        )

    def _whole_event_view(self, video: ReportVideo, event: DescribedEvent, scorer: str) -> EventView:
        """Build the display data of an event from its start to its end, which may be in other videos."""
        span = event_span(self._videos, video, event)
        view = self._event_view(video, event, scorer)
        return replace(view, video=span.video.id, when=span.interval, clock=span.clock, remark=span.continuation)

    def _build_card(self, video: ReportVideo) -> VideoCard:
        lead = self._lead
        events = video.moments.get(self._lead, ())
        persons, subset = top_people(video.persons)
        return VideoCard(
            video,
            formatting.format_score(_top_score(video, lead), *self._score_ranges[lead])
            if events and not events[0].amount
            else "",
            self._count_alarms(video, lead),
            [self._event_view(video, event, lead) for event in events[:MAX_EVENTS_PER_CARD]],
            self._chart(video),
            time_ticks(video) if video.frames else [],
            format_auc(video),
            self._render_timelines(video, persons) if persons else None,
            [str(person.person) for person in persons],
            subset,
            self._outages(video),
        )

    def _outages(self, video: ReportVideo) -> list[ListedOutage]:
        return (
            self.table.outages_by_video.get(video.id, []) if self._lead and self._data._shows_alarms(self._lead) else []
        )

    def _chart(self, video: ReportVideo) -> Markup | None:
        """Plot the video's curves, each in its scorer's range, with the lead scorer's events and threshold."""
        curves, levels = [], []
        for name, scores in video.curves.items():
            low, high = self._score_ranges[name]
            switch = self.switches[name]
            line = self._line(name, scores, MAX_CURVE_POINTS if switch.is_on else self._spare_points)
            curves.append(replace(line, switch=switch))
            if name == self._lead and name in self._data.thresholds:
                levels.append(
                    ((self._data.thresholds[name].value - low) / (high - low), _threshold_style(self._styles[name]))
                )
        if not curves:
            return None
        events = video.moments.get(self._lead, ())
        marked = [(event.moment, self._is_alarm(event, self._lead)) for event in reversed(events)]
        label = f"Scores of video {video.id} over {formatting.format_count(video.frames, 'frame')}; {format_auc(video)}"
        return plot_score_curves(
            video, curves, marked, levels, formatting.printable(label), video.outages.get(self._lead, ())
        )

    def plain_chart(self, video: ReportVideo, scorer: str) -> Markup:
        """Plot one scorer's curve over the ground truth, without events."""
        label = formatting.printable(f"Scores of {scorer} on video {video.id}")
        return plot_score_curves(video, [self._line(scorer, video.curves[scorer])], [], [], label)

    def _line(self, scorer: str, scores: np.ndarray, points: int = MAX_CURVE_POINTS) -> ChartLine:
        low, high = self._score_ranges[scorer]
        x, y = downsample_min_max(np.where(np.isfinite(scores), scores, np.nan), points)
        return ChartLine(x, np.minimum((y - low) / (high - low), 1.0), self._styles[scorer])

    def _render_timelines(self, video: ReportVideo, persons: Sequence[PersonTimeline]) -> Markup:
        lanes = []
        for person in persons:
            steps = np.full(video.frames, -1, np.int64)
            steps[person.frames] = score_colour_indices(person.scores, *self._data.heat)
            lanes.append(steps)
        label = f"Scores of {formatting.format_count(len(persons), 'person')} in video {video.id} over time"
        return plot_timelines(video, lanes, formatting.printable(label))


def _excerpt(video: ReportVideo, event: DescribedEvent) -> tuple[float, float] | None:
    """Return the part of a video's preview that shows an event, like a clip; None if the preview is a still image."""
    if not (video.film and video.film.mp4):
        return None
    first, peak, last = map(video.preview_seconds, (event.moment.first, event.moment.peak, event.moment.last))
    start = max(0.0, first - MARGIN_SECONDS, peak - MAX_PEAK_DISTANCE_SECONDS)
    return start, min(video.film.seconds, last + MARGIN_SECONDS, peak + MAX_PEAK_DISTANCE_SECONDS)


def _score_ranges(data: ReportData) -> dict[str, tuple[float, float]]:
    """Return each scorer's axis range, shared by all cards: from its minimum to its upper outlier fence.

    The range includes the threshold, with room above it. So a curve crosses that line exactly where its scores do.
    """
    scales = {}
    for name in {*data.scorers, *(name for video in data.videos for name in video.curves)}:
        pooled = np.concatenate([np.zeros(0), *(video.curves.get(name, ()) for video in data.videos)])
        pooled = pooled[np.isfinite(pooled)]
        low, high = (float(pooled.min()), min(float(pooled.max()), upper_fence(pooled))) if len(pooled) else (0.0, 1.0)
        if name in data.thresholds and np.isfinite(threshold := data.thresholds[name].value):
            low = min(low, threshold)
            high = max(high, low + HEADROOM * (threshold - low))
        scales[name] = low, high if high > low else low + 1.0
    return scales


def _threshold_style(style: LineStyle) -> LineStyle:
    return LineStyle(style.colour, (2, 3), 1.25)


def format_auc(video: ReportVideo) -> str:
    """Format a video's AUC, or the reason why it is undefined."""
    if video.auc.value is not None:
        return f"AUC {formatting.format_percent(video.auc.value)} %"
    if video.labels is None:
        return "no ground truth"
    return f"AUC undefined: {video.auc.reason}" if video.auc.reason else "AUC undefined"


def top_people(persons: Sequence[PersonTimeline], most: int = MAX_PEOPLE_PER_CARD) -> tuple[list[PersonTimeline], str]:
    """Return the `most` highest-scoring people in order of appearance, and a description of the subset."""
    scored = [person for person in persons if np.isfinite(person.scores).any()]
    kept = sorted(scored, key=lambda person: -float(np.nanmax(person.scores)))[:most]
    description = f"the {most} highest-scoring of {len(scored)} people" if len(scored) > most else ""
    return sorted(kept, key=lambda person: (int(person.frames[0]), person.person)), description


def heat_legend(data: ReportData) -> tuple[Markup, str, str] | None:
    """Return the colour bar for per-person scores and its two end labels, or None if no person was scored."""
    if not any(video.persons for video in data.videos):
        return None
    low, high = data.heat
    return charts.heat_bar(), formatting.format_score(low, low, high), formatting.format_score(high, low, high)
