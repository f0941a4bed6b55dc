"""Delay and false alarms at a threshold, and the threshold that normal videos give."""

import numpy as np
import pytest

from features.evaluate.alarm_metrics import AlarmEvaluator

FPS = 10
MINUTE = 60 * FPS


def row(*highs: tuple[int, int, float], seconds: int = 60) -> np.ndarray:
    """Calm scores, with stretches (first second, last second, score) that are higher."""
    scores = np.linspace(0, 0.01, seconds * FPS)
    for start, stop, high in highs:
        scores[start * FPS : stop * FPS] = high
    return scores


def judge(scores: dict[str, np.ndarray], anomalies: dict[str, tuple[int, int]]) -> AlarmEvaluator:
    """A test of scores, with an anomaly from one second to another in some videos."""
    labels = {video: np.zeros(len(values), np.int8) for video, values in scores.items()}
    for video, (start, stop) in anomalies.items():
        labels[video][start * FPS : stop * FPS] = 1
    return AlarmEvaluator(scores, labels, dict.fromkeys(scores, FPS))


@pytest.mark.parametrize(
    ("high", "found", "delay"),
    [
        ((23, 28), 1, 3.0),
        ((15, 28), 1, 0.0),  # there was an alarm already
        ((40, 50), 0, 10.0),  # the whole anomaly passes
    ],
    ids=["late", "early", "never"],
)
def test_the_delay_lasts_from_the_beginning_of_the_anomaly_to_the_alarm(
    high: tuple[int, int], found: int, delay: float
) -> None:
    figures = judge({"a": row((*high, 1.0)), "calm": row()}, {"a": (20, 30)}).figures(0.5)
    assert (figures.found.value, figures.delay.value) == (found, pytest.approx(delay, abs=1 / FPS))


def test_false_alarms_are_counted_in_normal_videos_alone() -> None:
    scores = {"a": row((2, 5, 1.0), (20, 30, 1.0)), "calm": row((2, 5, 1.0), (20, 25, 1.0))}
    assert judge(scores, {"a": (20, 30)}).figures(0.5).false_alarms.value == pytest.approx(2 * 60)


def test_without_a_normal_video_they_are_counted_outside_the_anomalies() -> None:
    figures = judge({"a": row((2, 5, 1.0), (20, 31, 1.0))}, {"a": (20, 30)}).figures(0.5)
    assert figures.false_alarms.value == pytest.approx(3600 / 50)


def test_an_alarm_that_stays_on_counts_for_each_minute() -> None:
    scores = {"a": np.ones(MINUTE), "on": np.ones(5 * MINUTE)}
    assert judge(scores, {"a": (20, 30)}).figures(0.5).false_alarms.value == pytest.approx(60)


@pytest.mark.parametrize(("per_hour", "threshold"), [(1, 3.0), (60, 2.0), (120, 1.0)])
def test_the_threshold_is_the_lowest_that_normal_videos_allow(per_hour: float, threshold: float) -> None:
    calm = row((5, 10, 1.0), (20, 25, 2.0), (40, 45, 3.0))
    for high in (0.5, 9.0):  # what abnormal videos score has no say
        test = judge({"a": row((20, 30, high)), "calm": calm}, {"a": (20, 30)})
        assert test.threshold(per_hour) == threshold
        assert test.figures(threshold).false_alarms.value <= per_hour


def test_figures_without_anomaly_or_normal_frame_say_why() -> None:
    assert judge({"calm": row()}, {}).figures(0.5).delay.reason == "no anomaly"
    assert judge({"a": row()}, {"a": (0, 60)}).figures(0.5).false_alarms.reason == "no normal frame"
