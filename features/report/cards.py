"""What the page shows of videos: the most striking moments of all, and a card for each video."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from markupsafe import Markup

from features.evaluate.moments import Unusual
from features.report import charts
from features.report.charts import Curve, Look
from features.report.colours import far_out, heat_steps
from features.report.data import Film, ReportData, Timeline, Video
from features.report.framecharts import score_curves, thin, ticks, timelines
from features.utils import formatting as text

STRIKING = 12  # moments of each model at the top of the page
CARDS = 500  # videos with a picture and curves
CURVES = 3  # on one card
PERSONS = 12  # on one card, those with the highest scores
NAMED = 3  # moments named on a card
HEADROOM = 1.5  # the most that a scale is longer for a threshold above all scores


@dataclass(frozen=True)
class Scene:
    """A moment as the page tells it.

    when   from when to when, in words
    at     its peak in the film of the video, in seconds
    film   of this moment alone; None if it has none
    amount, rarity   as in `Unusual`. Where they are there, nobody needs the score
    """

    video: str
    when: str
    at: float
    score: str
    reason: str
    alarm: bool
    film: Film | None
    amount: str = ""
    rarity: str = ""


@dataclass(frozen=True)
class Scenes:
    """The most striking moments of all videos by one model.

    threshold  a moment with a higher score is an alarm; "" if the model has no threshold
    rule       how the threshold was found, in words
    alarms     in all videos
    alarmed    how many videos have any
    remarks    what a reader must know, in the words of a model that measures what it finds
    """

    model: str
    shown: Sequence[Scene]
    threshold: str
    rule: str
    alarms: int
    alarmed: int
    remarks: Sequence[str] = ()


@dataclass(frozen=True)
class Card:
    """One video with its charts.

    score    of its highest moment; "" if it has none, or if the moments are told in words
    scenes   its highest moments
    chart    the curves; None without scores
    ticks    times below the chart: (per cent of the width, text)
    verdict  the AUC, or why there is none
    persons  the timelines of persons; None without persons
    names    the persons of the timelines
    which    which persons they are, in words; "" for all persons
    """

    video: Video
    score: str
    alarms: int
    scenes: Sequence[Scene]
    chart: Markup | None
    ticks: Sequence[tuple[float, str]]
    verdict: str
    persons: Markup | None
    names: Sequence[str]
    which: str


def striking(videos: Sequence[Video], scorer: str, of_each: int | None = None) -> list[tuple[Video, Unusual]]:
    """The highest moment of each video, the highest first; then their second ones, and so on, `of_each` at most.

    So a video with many high moments does not hide what is unusual in the others.
    """
    found = [
        (place, video, moment)
        for video in videos
        for place, moment in enumerate(video.moments.get(scorer, ())[:of_each])
    ]
    found.sort(key=lambda each: (each[0], -each[2].moment.score))
    return [(video, moment) for _, video, moment in found[:STRIKING]]


def pictured(videos: Sequence[Video], scorer: str) -> list[Video]:
    """The videos that have a card, those with the highest moments first."""
    return sorted(videos, key=lambda video: -_highest(video, scorer))[:CARDS]


def _highest(video: Video, scorer: str) -> float:
    return max((found.moment.score for found in video.moments.get(scorer, ())), default=-np.inf)


class Videos:
    """The videos of a report, with what their scores have in common: scales, thresholds and colours."""

    def __init__(self, data: ReportData, drawn: Mapping[str, Look]) -> None:
        self._data, self._drawn = data, drawn
        self._lead = data.scorers[0] if data.scorers else ""
        self._scales = _scales(data)

    def scenes(self) -> list[Scenes]:
        """The most striking moments by each scorer that found any, the first scorer first."""
        found = [(name, striking(self._data.videos, name)) for name in self._data.scorers]
        return [self._scenes(name, moments) for name, moments in found if moments]

    def cards(self) -> list[Card]:
        """A card for each video, those with the highest moments first."""
        return [self._card(video) for video in pictured(self._data.videos, self._lead)]

    def legend(self) -> list[tuple[Markup, str]]:
        """A sample of each line in the curves, with its name."""
        names = dict.fromkeys(name for video in self._data.videos for name in list(video.curves)[:CURVES])
        lines = [(charts.swatch(self._drawn[name]), name) for name in names]
        levels = [name for name in names if name == self._lead and name in self._data.thresholds]
        return lines + [(charts.swatch(_level(self._drawn[name])), f"alarm threshold of {name}") for name in levels]

    def _alarms(self, video: Video, scorer: str) -> int:
        return sum(self._is_alarm(found, scorer) for found in video.moments.get(scorer, ()))

    def _is_alarm(self, found: Unusual, scorer: str) -> bool:
        threshold = self._data.thresholds.get(scorer)
        return threshold is not None and found.moment.score > threshold.value

    def _scenes(self, scorer: str, moments: Sequence[tuple[Video, Unusual]]) -> Scenes:
        threshold = self._data.thresholds.get(scorer)
        alarms = [self._alarms(video, scorer) for video in self._data.videos]
        return Scenes(
            scorer,
            [self._scene(video, found, scorer) for video, found in moments],
            text.score(threshold.value, *self._scales[scorer]) if threshold else "",
            threshold.rule if threshold else "",
            sum(alarms),
            sum(map(bool, alarms)),
            self._data.remarks.get(scorer, ()),
        )

    def _scene(self, video: Video, found: Unusual, scorer: str) -> Scene:
        moment = found.moment
        score = text.score(moment.score, *self._scales[scorer])
        at = 0.0
        if video.film:
            at = video.film.seconds * moment.peak / video.frames if video.times is None else video.times[moment.peak]
        alarm, film = self._is_alarm(found, scorer), video.clips.get((scorer, moment.peak))
        when = _when(video, moment.first, moment.last)
        return Scene(video.id, when, float(at), score, found.reason, alarm, film, found.amount, found.rarity)

    def _card(self, video: Video) -> Card:
        lead, found = self._lead, video.moments.get(self._lead, ())
        persons, which = most_suspect(video.persons)
        return Card(
            video,
            text.score(_highest(video, lead), *self._scales[lead]) if found and not found[0].amount else "",
            self._alarms(video, lead),
            [self._scene(video, each, lead) for each in found[:NAMED]],
            self._chart(video),
            ticks(video) if video.frames else [],
            verdict(video),
            self._timelines(video, persons) if persons else None,
            [str(person.person) for person in persons],
            which,
        )

    def _chart(self, video: Video) -> Markup | None:
        """The video's first curves, each on its scorer's scale, with the moments and the threshold of the first."""
        curves, levels = [], []
        for name, scores in list(video.curves.items())[:CURVES]:
            low, high = self._scales[name]
            x, y = thin(np.where(np.isfinite(scores), scores, np.nan))
            curves.append(Curve(x, np.minimum((y - low) / (high - low), 1.0), self._drawn[name]))
            if name == self._lead and name in self._data.thresholds:
                levels.append(((self._data.thresholds[name].value - low) / (high - low), _level(self._drawn[name])))
        if not curves:
            return None
        found = video.moments.get(self._lead, ())
        marked = [(each.moment, self._is_alarm(each, self._lead)) for each in reversed(found)]
        label = f"Scores of video {video.id} over {text.count(video.frames, 'frame')}; {verdict(video)}"
        return score_curves(video, curves, marked, levels, text.printable(label))

    def _timelines(self, video: Video, persons: Sequence[Timeline]) -> Markup:
        lanes = []
        for person in persons:
            steps = np.full(video.frames, -1, np.int64)
            steps[person.frames] = heat_steps(person.scores, *self._data.heat)
            lanes.append(steps)
        label = f"Scores of {text.count(len(persons), 'person')} of video {video.id} over its frames"
        return timelines(video, lanes, text.printable(label))


def _scales(data: ReportData) -> dict[str, tuple[float, float]]:
    """Scorer -> the ends of its scale on all cards: its lowest score, and its highest one that is not far out.

    There is room for the threshold, so that calm videos look calm. One that is far above lies at the upper edge.
    """
    listed: dict[str, list[np.ndarray]] = {name: [] for name in data.scorers}
    for video in data.videos:
        for name, scores in video.curves.items():
            listed.setdefault(name, []).append(np.asarray(scores, np.float64)[np.isfinite(scores)])
    scales = {}
    for name, parts in listed.items():
        pooled = np.concatenate([*parts, np.zeros(0)])
        low, high = (float(pooled.min()), min(float(pooled.max()), far_out(pooled))) if len(pooled) else (0.0, 1.0)
        if name in data.thresholds:
            high = max(high, min(data.thresholds[name].value, low + HEADROOM * (high - low)))
        scales[name] = low, high if high > low else low + 1.0
    return scales


def _level(look: Look) -> Look:
    return Look(look.colour, (2, 3), 1.25)


def _when(video: Video, first: int, last: int) -> str:
    """From when to when a moment lasts."""
    if video.times is None:
        return f"frames {video.source_frame(first):,} to {video.source_frame(last):,}"
    begins, ends = text.clock(video.times[first]), text.clock(video.times[last])
    return f"{begins} to {ends}" if begins != ends else begins


def verdict(video: Video) -> str:
    """The AUC of a video, or why there is none."""
    if video.auc.value is not None:
        return f"AUC {text.percent(video.auc.value)} %"
    if video.labels is None:
        return "no ground truth"
    return f"AUC undefined: {video.auc.reason}" if video.auc.reason else "AUC undefined"


def most_suspect(persons: Sequence[Timeline], most: int = PERSONS) -> tuple[list[Timeline], str]:
    """The `most` persons with the highest scores, in the order in which they appear; and in words which ones."""
    scored = [person for person in persons if np.isfinite(person.scores).any()]
    kept = sorted(scored, key=lambda person: -float(np.nanmax(person.scores)))[:most]
    words = f"the {most} with the highest scores of {len(scored)} persons" if len(scored) > most else ""
    return sorted(kept, key=lambda person: (int(person.frames[0]), person.person)), words


def heat_legend(data: ReportData) -> tuple[Markup, str, str] | None:
    """The colours of persons' scores, and the scores at both ends; None if no person was scored."""
    if not any(video.persons for video in data.videos):
        return None
    low, high = data.heat
    return charts.heat_bar(), text.score(low, low, high), text.score(high, low, high)
