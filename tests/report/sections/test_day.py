"""The report's section on a camera's daily activity."""

import re

import pytest

from features.report.data import CameraDay, OffHoursActivity, ReportData
from features.report.page import render_page
from features.report.sections.day import day_charts, parse_camera_day

USUAL = [0.0 if hour < 7 else None if hour == 12 else 0.5 for hour in range(24)]
TODAY = {"2026-12-22": [None] * 3 + [0.1] + [None] * 20}
BEGAN = "2026-12-22T03:10:00"


def camera(*visits: OffHoursActivity) -> CameraDay:
    return CameraDay("night", USUAL, TODAY, visits)


def page(*days: CameraDay) -> str:
    return render_page(ReportData("lobby", "c", "w", days=days))


def test_off_hours_activity_is_marked_and_linked() -> None:
    shown = camera(OffHoursActivity("night", BEGAN, 65.0, 9.0))
    (day,) = day_charts([shown])
    assert "3:11" in day.chart and day.dates == "22 December 2026" and day.video == ""
    assert re.search('data-video="night" data-at="65.002">Tuesday 22 December, 3:11<', page(shown))


def test_time_rolls_over_at_midnight() -> None:
    (day,) = day_charts([camera(OffHoursActivity("night", "2026-12-31T23:59:30", 65.0, 9.0))])
    assert day.departures[0].when == "Friday 1 January, 0:00"


def test_only_the_longest_visits_are_listed() -> None:
    (day,) = day_charts([camera(*(OffHoursActivity("night", BEGAN, 100.0 * number, number) for number in range(20)))])
    assert [each.at for each in day.departures] == [100.0 * number for number in range(8, 20)]
    assert day.more == 8


@pytest.mark.parametrize("cameras", [1, 2])
def test_several_cameras_are_told_apart_by_their_videos(cameras: int) -> None:
    shown = page(*[camera()] * cameras)
    assert "Nothing moved at an unusual hour" in shown and ("Camera that recorded" in shown) == (cameras > 1)


def test_section_is_omitted_without_daily_activity() -> None:
    assert 'id="day"' not in page()


def test_videos_removed_from_the_dataset_are_not_named() -> None:
    visits = {source: {"began": BEGAN, "at": [[5.0, 9.0]]} for source in ("ab", "cd")}
    noted = {"usual": USUAL, "dates": TODAY, "visits": visits, "example": "cd"}
    assert parse_camera_day(noted, {"ab": "night"}) == CameraDay(
        "", USUAL, TODAY, [OffHoursActivity("night", BEGAN, 5.0, 9.0)]
    )
