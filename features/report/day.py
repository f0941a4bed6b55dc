"""The usual day of a camera: how much moves in each hour, and where the judged days departed from it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import numpy as np
from markupsafe import Markup

from features.report.charts import PALETTE, Look, drawing, framed, inline, swatch
from features.report.data import CameraDay, Visit
from features.utils import formatting as text

LISTED = 12  # departures of a camera, the longest ones
NEAR = 0.8  # hours: marks that are nearer to each other share their time
HIGHEST, TOP = 1.25, 1.5  # of the busiest usual hour: the most that is drawn of a judged one, and the marks above it


@dataclass(frozen=True)
class DayChart:
    """What the page shows of a camera.

    video       one that it made; "" if there is only one camera
    dates       which days were judged, in words
    line        a sample of their lines
    departures  in the order of time
    more        how many others there are
    """

    video: str
    dates: str
    line: Markup
    chart: Markup
    departures: Sequence[Visit]
    more: int


def camera_day(noted: Mapping[str, Any], videos: Mapping[str, str]) -> CameraDay:
    """What a model noted of a camera's days, with the ids of `videos` (sha256 -> id)."""
    visits = [
        Visit(videos[source], of_video["began"], at, seconds)
        for source, of_video in noted["visits"].items()
        if source in videos
        for at, seconds in of_video["at"]
    ]
    return CameraDay(videos.get(noted["example"], ""), noted["usual"], noted["dates"], visits)


def day_charts(days: Sequence[CameraDay]) -> list[DayChart]:
    """A chart for each camera whose usual day is known."""
    return [_day_chart(day, alone=len(days) == 1) for day in days]


def _day_chart(day: CameraDay, alone: bool) -> DayChart:
    longest = sorted(day.visits, key=lambda visit: -visit.seconds)[:LISTED]
    shown = sorted(longest, key=lambda visit: visit.time)
    video, dates, line = "" if alone else day.video, _dates(list(day.dates)), swatch(Look("blue"))
    label = f"How much moves in each hour of a usual day, and {text.count(len(day.visits), 'visit')} at unusual hours"
    return DayChart(video, dates, line, _chart(day, shown, label), shown, len(day.visits) - len(shown))


def _dates(dates: Sequence[str]) -> str:
    """One date, or the number of dates with the first and the last of them."""
    first, last = (f"{each.day} {each:%B %Y}" for each in map(datetime.fromisoformat, (dates[0], dates[-1])))
    return first if len(dates) == 1 else f"{len(dates)} days from {first} to {last}"


def _chart(day: CameraDay, departures: Sequence[Visit], label: str) -> Markup:
    """Bars for the usual day, a line for each judged one, and a mark with its time where somebody came unusually."""
    usual = np.array(day.usual, np.float64)  # None becomes NaN
    busiest = float(np.nanmax(usual)) or 1.0
    hours = np.arange(24)
    with drawing(1000, 210) as figure:
        axes = framed(figure, left=28, right=20, top=12, bottom=24)
        axes.bar(hours + 0.5, np.nan_to_num(usual / busiest), width=0.94, color=PALETTE["muted"], alpha=0.35)
        for moved in day.dates.values():
            heights = np.minimum(np.array(moved, np.float64) / busiest, HIGHEST)
            axes.hlines(heights, hours + 0.03, hours + 0.97, color=PALETTE["blue"], linewidth=2)
        last = -np.inf
        for clock in sorted(visit.time.time() for visit in departures):
            hour = clock.hour + clock.minute / 60
            axes.plot([hour, hour], [0, TOP], color=PALETTE["vermillion"], linewidth=1.25)
            axes.plot([hour], [TOP], marker="v", markersize=8, color=PALETTE["vermillion"])
            if hour - last > NEAR:
                told = f"{clock.hour}:{clock:%M}"
                axes.annotate(told, (hour, TOP), (8, 0), textcoords="offset points", va="center", weight="bold")
                last = hour
        axes.set(xlim=(0, 24), ylim=(0, TOP), yticks=[], ylabel="how much moves", xticks=range(0, 25, 3))
        axes.set_xticklabels([f"{hour}:00" for hour in range(0, 25, 3)])
        axes.grid(visible=False)
        axes.spines["left"].set_visible(False)
        return inline(figure, label)
