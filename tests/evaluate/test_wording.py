"""Verbal descriptions of events from models that report measurements."""

import doctest
import inspect

import numpy as np
import pytest

from features.evaluate.events.descriptions import describe_frequency
from features.evaluate.events.ranking import describe_event, top_events
from features.evaluate.scores import AlarmThreshold, SpeedMeasures
from features.models.events import AnomalyEvent
from features.models.unusual.return_period import below_threshold
from tests.support.stored_scores import THRESHOLD, curve, stored_scores

FPS = 10
REASONS = ("too fast", "unusual posture")
OBJECTS = np.array([[frame, 0, 0, 9, 9, 9.0] for frame in range(10, 21)])
TIMES = np.where(OBJECTS[:, 0] == 15, 5.0, 3.0)


def description(score: float, reasons: tuple[float, float], times: np.ndarray, normal: float) -> str:
    given = np.tile(reasons, (len(OBJECTS), 1))
    return describe_event(
        AnomalyEvent(10, 20, 15, score), OBJECTS, given, REASONS, FPS, SpeedMeasures(times, normal)
    ).told


def test_examples_in_docstrings() -> None:
    assert doctest.testmod(inspect.getmodule(describe_frequency)).failed == 0


@pytest.mark.parametrize(
    ("score", "normal", "expected"),
    [
        (20.0, 240, "too fast: 3.2 times the usual speed here; never seen in 4 minutes of normal footage"),
        (20.0, 0, "3.2 times the usual speed here"),
        (3.0, 240, "3.2 times the usual speed here; seen about once every 20 seconds in normal footage"),
    ],
    ids=["rare", "without normal videos", "common"],
)
def test_event_reports_the_mean_speed_around_its_peak(score: float, normal: float, expected: str) -> None:
    assert description(score, (9.0, 0.0), TIMES, normal) == expected


def test_event_without_a_measurement_gives_only_its_reason() -> None:
    assert description(9.0, (0.0, 9.0), np.full(len(OBJECTS), np.nan), 0) == "unusual posture"


@pytest.mark.parametrize(
    ("period", "expected"),
    [
        (100, "nothing unusual; seen at most once every 3 seconds in normal footage"),
        (1000, "unusual posture; never seen in 3 seconds of normal footage"),
    ],
)
def test_a_common_event_is_not_called_never_seen_in_short_footage(period, expected):
    assert description(np.log(period), (0.0, 9.0), np.full(len(OBJECTS), np.nan), normal=3) == expected


def test_estimated_threshold_states_the_amount_of_footage() -> None:
    rule = AlarmThreshold(0.999, 8.2, per_hour=1.0, hours=1 / 15, estimated=True).rule
    assert rule == (
        "the target is one false alarm per hour; 4 minutes of normal footage cannot confirm that, so there may be more"
    )


def test_a_rate_is_stated_only_with_enough_footage() -> None:
    rule = AlarmThreshold(0.999, 8.2, per_hour=1.0, hours=4, estimated=True).rule
    assert rule == "about one false alarm per hour, estimated from 4 hours of normal footage"
    assert AlarmThreshold(0.999, 10.5, per_hour=0.1, hours=4, estimated=True).rule.startswith("the target is")


@pytest.mark.parametrize("alarm", [True, False])
def test_only_an_alarm_is_called_too_fast(alarm: bool) -> None:
    reasons, measures = np.tile((9.0, 0.0), (len(OBJECTS), 1)), SpeedMeasures(TIMES, 240)
    event = describe_event(AnomalyEvent(10, 20, 15, 8.0), OBJECTS, reasons, REASONS, FPS, measures, alarm=alarm)
    assert event.amount.startswith("too fast") == alarm


@pytest.mark.parametrize(
    ("statistics", "period"),
    [
        ({"capped": [["too fast"], []]}, "5 hours"),
        ({"capped": [[], ["too fast"]], "uncalibrated": ["too fast"]}, "40 minutes"),  # only on another camera
        ({"uncalibrated": ["too fast"]}, "5 hours"),  # as 0.19.0 stored it
    ],
)
def test_an_event_is_described_by_its_uncapped_score(tmp_path, statistics, period):
    score = float(below_threshold(np.log(5 * 3600), THRESHOLD)) if period == "5 hours" else np.log(2400)
    curves = {"a": curve(100, (40, 60, score))}
    with stored_scores(tmp_path, curves, cameras={"a": 0}, normal_seconds={"a": 36_000}, **statistics) as scores:
        (event,) = top_events(scores, "a", FPS)
    assert event.rarity == f"seen about once every {period} in normal footage" and event.moment.score < THRESHOLD
