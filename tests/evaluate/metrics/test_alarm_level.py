"""Detection delay and false alarm rate at a threshold, and calibrating the threshold on normal videos."""

import numpy as np
import pytest

from features.evaluate.metrics.alarm_level import AlarmEvaluator

FPS = 10
MINUTE = 60 * FPS


def row(*highs: tuple[int, int, float], seconds: int = 60) -> np.ndarray:
    """Return low scores with elevated intervals, each given as (start second, stop second, score)."""
    scores = np.linspace(0, 0.01, seconds * FPS)
    for start, stop, high in highs:
        scores[start * FPS : stop * FPS] = high
    return scores


def make_evaluator(scores: dict[str, np.ndarray], anomalies: dict[str, tuple[int, int]]) -> AlarmEvaluator:
    """Build an evaluator from scores and each abnormal video's (start, stop) in seconds."""
    labels = {video: np.zeros(len(values), np.int8) for video, values in scores.items()}
    for video, (start, stop) in anomalies.items():
        labels[video][start * FPS : stop * FPS] = 1
    return AlarmEvaluator(scores, labels, dict.fromkeys(scores, FPS))


@pytest.mark.parametrize(
    ("high", "found", "delay"),
    [
        ((23, 28), 1, 3.0),
        ((15, 28), 1, 0.0),  # the alarm was already on
        ((40, 50), 0, 10.0),  # the anomaly is missed
    ],
    ids=["late", "early", "never"],
)
def test_delay_is_measured_from_anomaly_onset_to_alarm(high: tuple[int, int], found: int, delay: float) -> None:
    figures = make_evaluator({"a": row((*high, 1.0)), "calm": row()}, {"a": (20, 30)}).figures(0.5)
    assert (figures.found.value, figures.delay.value) == (found, pytest.approx(delay, abs=1 / FPS))


def test_false_alarms_are_counted_only_in_normal_videos() -> None:
    scores = {"a": row((2, 5, 1.0), (20, 30, 1.0)), "calm": row((2, 5, 1.0), (20, 25, 1.0))}
    assert make_evaluator(scores, {"a": (20, 30)}).figures(0.5).false_alarms.value == pytest.approx(2 * 60)


def test_without_normal_videos_false_alarms_are_counted_outside_anomalies() -> None:
    figures = make_evaluator({"a": row((2, 5, 1.0), (20, 31, 1.0))}, {"a": (20, 30)}).figures(0.5)
    assert figures.false_alarms.value == pytest.approx(3600 / 50)


def test_continuous_alarm_counts_once_per_minute() -> None:
    scores = {"a": np.ones(MINUTE), "on": np.ones(5 * MINUTE)}
    assert make_evaluator(scores, {"a": (20, 30)}).figures(0.5).false_alarms.value == pytest.approx(60)


@pytest.mark.parametrize(("per_hour", "threshold"), [(1, 3.0), (60, 2.0), (120, 1.0)])
def test_the_threshold_is_the_lowest_that_normal_videos_allow(per_hour: float, threshold: float) -> None:
    calm = row((5, 10, 1.0), (20, 25, 2.0), (40, 45, 3.0))
    for high in (0.5, 9.0):  # scores of abnormal videos have no influence
        test = make_evaluator({"a": row((20, 30, high)), "calm": calm}, {"a": (20, 30)})
        assert test.threshold(per_hour) == threshold
        assert test.figures(threshold).false_alarms.value <= per_hour


def test_undefined_metrics_give_a_reason() -> None:
    assert make_evaluator({"calm": row()}, {}).figures(0.5).delay.reason == "no anomaly"
    assert make_evaluator({"a": row()}, {"a": (0, 60)}).figures(0.5).false_alarms.reason == "no normal frame"


def test_an_alarm_with_two_peaks_counts_once() -> None:
    calm = row((10, 30, 1.0), (12, 14, 9.0), (25, 27, 8.0))
    assert make_evaluator({"calm": calm}, {}).figures(0.5).false_alarms.value == pytest.approx(60)


def test_an_anomaly_does_not_excuse_a_permanent_alarm() -> None:
    assert make_evaluator({"a": np.ones(MINUTE)}, {"a": (20, 30)}).figures(0.5).false_alarms.value == pytest.approx(144)


@pytest.mark.parametrize(("timelines", "per_hour"), [((), 60), ([["a", "b"]], 30)])
def test_an_alarm_across_consecutive_files_counts_once(timelines: list[list[str]], per_hour: float) -> None:
    scores = {"a": row((55, 60, 1.0)), "b": row((0, 5, 1.0))}
    labels = {video: np.zeros(MINUTE, np.int8) for video in scores}
    evaluator = AlarmEvaluator(scores, labels, dict.fromkeys(scores, FPS), timelines)
    assert evaluator.figures(0.5).false_alarms.value == pytest.approx(per_hour)
