"""Visits at unusual hours, from a model's statistics, and whether those hours could be checked."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from itertools import pairwise
from typing import Any

from features.models.unusual.measurements.time_of_day import VISIT_GAP_SECONDS
from features.report.data import CameraDay, OffHoursActivity, ReportData

_NO_PROFILE = "Unusual hours were not checked. That needs the camera's normal footage from 20 of the day's 24 hours."
NO_QUIET_HOURS = "Unusual hours were not checked. That needs over 10 minutes of normal footage from quiet hours."


def parse_camera_day(noted: Mapping[str, Any], videos: Mapping[str, str]) -> CameraDay:
    """Build a `CameraDay` from a model's statistics. `videos` maps source sha256 to video ID."""
    parts = (
        OffHoursActivity(videos[source], of_video["began"], at, seconds)
        for source, of_video in noted["visits"].items()
        if source in videos
        for at, seconds in of_video["at"]
    )
    example = videos.get(noted["example"], "")
    return CameraDay(example, noted["usual"], noted["dates"], _join_visits(parts), noted.get("quiet"))


def _join_visits(parts: Iterable[OffHoursActivity]) -> list[OffHoursActivity]:
    """Join the parts of each visit that crosses files, in order of time. It has the peak of its longest part."""
    ordered = sorted(parts, key=lambda part: part.time)
    groups = [[part] for part in ordered[:1]]
    for earlier, part in pairwise(ordered):
        if not _continues(earlier, part):
            groups.append([])
        groups[-1].append(part)

    return [
        replace(max(group, key=lambda part: part.seconds), seconds=sum(part.seconds for part in group))
        for group in groups
    ]


def _continues(earlier: OffHoursActivity, later: OffHoursActivity) -> bool:
    """Only peaks and durations are stored, so all motion of both parts counts as lying between their peaks."""
    pause = (later.time - earlier.time).total_seconds() - earlier.seconds - later.seconds
    return earlier.video != later.video and pause <= VISIT_GAP_SECONDS


def describe_unchecked_hours(data: ReportData) -> str:
    """Return a note if the first model could not check the time of day of dated videos; "" otherwise."""
    if any(map(lacks_quiet_hours, data.days)):
        return NO_QUIET_HOURS if len(data.days) == 1 else "Some cameras were not checked for unusual hours."

    is_expected = data.sensitivity and any(video.began for video in data.videos)  # `unusual` states its sensitivity
    return _NO_PROFILE if is_expected and not data.days else ""


def lacks_quiet_hours(day: CameraDay) -> bool:
    """Return whether a camera is known to have no hour in which a visit would count."""
    return day.quiet is not None and not day.quiet
