"""The events at the top of the page, and the video cards."""

import re
from dataclasses import replace

import numpy as np
import pytest

from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.scores import AlarmThreshold
from features.models.events import AnomalyEvent
from features.report.charts import assign_line_styles
from features.report.data import PersonTimeline, ReportData, ReportVideo
from features.report.sections.cards import (
    MAX_CARDS,
    MAX_PEOPLE_PER_CARD,
    MAX_TOP_EVENTS,
    CardBuilder,
    highlighted_events,
    top_people,
    videos_with_cards,
)


def video(name: str, *peaks: float, clock: bool = True) -> ReportVideo:
    """Return a ten-second video with a one-second event for each peak."""
    moments = [
        DescribedEvent(AnomalyEvent(25 * row, 25 * row + 24, 25 * row + 5, peak), "fast")
        for row, peak in enumerate(peaks)
    ]
    curve = np.linspace(0, max(peaks, default=1.0), 250)
    times = np.arange(250) / 25 if clock else None
    return ReportVideo(
        name, 250, "test", 10.0 if clock else None, times, curves={"net": curve}, moments={"net": moments}
    )


def page_of(videos: list[ReportVideo], limit: float | None) -> CardBuilder:
    thresholds = {} if limit is None else {"net": AlarmThreshold(0.99, limit, 1.0, 2.0)}
    data = ReportData("d", "c", "w", videos=videos, scorers=["net"], thresholds=thresholds)
    return CardBuilder(data, assign_line_styles(["net"], []))


def test_top_event_of_each_video_precedes_all_second_events():
    videos = [video("a", 5.0, 1.0), video("b", 9.0, 8.0, 7.0), video("c")]
    expected = [("b", 9.0), ("a", 5.0), ("b", 8.0), ("a", 1.0), ("b", 7.0)]
    assert [(where.id, item.moment.score) for where, item in highlighted_events(videos, "net")] == expected
    assert [where.id for where, _ in highlighted_events(videos, "net", of_each=1)] == ["b", "a"]
    assert len(highlighted_events([video(str(row), 1.0) for row in range(99)], "net")) == MAX_TOP_EVENTS


def test_videos_without_events_get_the_last_cards():
    videos = [video("calm"), video("low", 1.0), video("high", 2.0)]
    assert [each.id for each in videos_with_cards(videos, "net")] == ["high", "low", "calm"]
    assert len(videos_with_cards([video(str(row)) for row in range(MAX_CARDS + 9)], "net")) == MAX_CARDS


@pytest.mark.parametrize(("limit", "alarms"), [(None, 0), (4.0, 2), (9.0, 0)], ids=["no threshold", "some", "none"])
def test_events_above_the_threshold_are_alarms(limit, alarms):
    page = page_of([video("a", 5.0, 1.0), video("b", 7.0)], limit)
    (section,) = page.scenes()
    assert section.alarms == alarms and bool(section.threshold) == (limit is not None)
    assert [scene.alarm for scene in section.shown] == [alarms > 0, alarms > 0, False]
    assert sum(card.alarms for card in page.cards()) == alarms


@pytest.mark.parametrize(("clock", "said"), [(True, "0:00.0 to 0:01.0"), (False, "frames 0 to 24")])
def test_event_shows_its_time_range(clock, said):
    (section,) = page_of([video("a", 5.0, clock=clock)], None).scenes()
    assert section.shown[0].when == said


def test_each_model_has_its_own_events():
    both = replace(
        video("a", 5.0), moments={"net": video("a", 5.0).moments["net"], "other": video("a", 2.0).moments["net"]}
    )
    data = ReportData("d", "c", "w", videos=[both], scorers=["net", "silent", "other"])
    assert [item.model for item in CardBuilder(data, assign_line_styles(["net", "other"], [])).scenes()] == [
        "net",
        "other",
    ]


def person(number: int, start: int, score: float) -> PersonTimeline:
    return PersonTimeline(number, np.array([start, start + 1]), np.array([0.0, score]))


def test_few_persons_are_all_shown_in_order_of_appearance():
    shown, words = top_people([person(1, 30, 5.0), person(2, 10, 1.0)])
    assert [timeline.person for timeline in shown] == [2, 1] and words == ""


def test_many_persons_are_limited_to_the_highest_scores():
    crowd = [person(number, number, float(number)) for number in range(MAX_PEOPLE_PER_CARD + 8)]
    shown, words = top_people(crowd)
    assert [timeline.person for timeline in shown] == list(range(8, MAX_PEOPLE_PER_CARD + 8))
    assert words == f"the {MAX_PEOPLE_PER_CARD} highest-scoring of {MAX_PEOPLE_PER_CARD + 8} people"


def test_persons_without_any_score_are_left_out():
    assert top_people([person(1, 0, np.nan), PersonTimeline(2, np.array([1]), np.array([np.nan]))])[0][0].person == 1


@pytest.mark.parametrize("limit", [-3.0, 2.0, 5.0, 8.19, 500.0])
def test_a_curve_reaches_the_drawn_threshold_only_where_its_scores_do(limit):
    curve = np.linspace(0, 0.5, 250)
    curve[[50, 100, 150]] = 5.5
    builder = page_of([replace(video("quiet", 5.5), curves={"net": curve})], limit)
    low, high = builder.score_range
    assert low <= limit < high

    level, line = re.findall(r'<path class="line[^>]* d="M([^"]*)"', str(builder.cards()[0].chart))
    threshold_y = int(re.findall(r"\d+", level)[1])
    peak_y = np.cumsum([*map(int, re.findall(r"-?\d+", line)[1::2])]).min()
    assert np.sign(threshold_y - peak_y) == np.sign(5.5 - limit)  # y grows downwards
