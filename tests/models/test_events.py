"""Event detection in score curves, and the alarm threshold for a target false alarm rate."""

import numpy as np
import pytest

from features.models.events import AnomalyEvent, alarm_threshold, find_events, median_smooth
from features.models.unusual.smoothing import smooth_measurements

FPS = 10.0


def curve(length: int = 600, **bumps: tuple[int, int, float]) -> np.ndarray:
    """Return zeros with bumps, each given as (first frame, length, height)."""
    scores = np.zeros(length)
    for first, frames, height in bumps.values():
        scores[first : first + frames] = height
    return scores


def test_events_are_sorted_by_score_and_end_where_it_falls() -> None:
    events = list(find_events(curve(a=(100, 30, 1.0), b=(300, 20, 2.0)), FPS))
    assert events == [AnomalyEvent(300, 319, 300, 2.0), AnomalyEvent(100, 129, 100, 1.0)]


def test_short_pause_does_not_split_an_event() -> None:
    (event,) = find_events(curve(a=(100, 10, 1.0), b=(115, 10, 0.9)), FPS)
    assert (event.first, event.last) == (100, 124)


def test_a_peak_within_a_longer_event_does_not_hide_the_rest_of_it() -> None:
    events = list(find_events(curve(a=(100, 100, 1.0), b=(120, 10, 9.0)), FPS))
    assert [(event.first, event.last) for event in events] == [(120, 129), (100, 109), (140, 199)]


def test_flicker_is_not_an_event() -> None:
    assert list(find_events(median_smooth(curve(a=(100, 2, 9.0)), FPS), FPS)) == []


@pytest.mark.parametrize("scores", [np.zeros(0), np.ones(50), np.full(50, np.nan)])
def test_constant_scores_have_no_events(scores: np.ndarray) -> None:
    assert list(find_events(median_smooth(scores, FPS), FPS)) == []


def test_unknown_scores_are_low() -> None:
    scores = curve(a=(100, 30, 1.0))
    scores[200:300] = np.nan
    assert [event.peak for event in find_events(median_smooth(scores, FPS), FPS)] == [100]


def test_threshold_allows_the_requested_false_alarm_rate() -> None:
    hour = curve(36_000, a=(1000, 20, 3.0), b=(9000, 20, 2.0), c=(20_000, 20, 1.0))
    assert alarm_threshold([hour], [FPS], per_hour=1) == 2.0
    assert alarm_threshold([hour, hour], [FPS] * 2, per_hour=1) == 2.0
    assert alarm_threshold([hour[:18_000]], [FPS], per_hour=1) == 3.0  # half an hour allows no false alarm
    assert alarm_threshold([hour], [FPS], per_hour=10) == 1.0  # there are fewer than ten events


@pytest.mark.parametrize(("fps", "width"), [(9.8, 5), (10, 5), (10.01, 5), (10.2, 5), (10.3, 7), (29.97, 17), (30, 17)])
def test_a_rate_near_a_whole_number_gets_its_width(fps, width):
    def survives(smooth, frames):
        return smooth(np.pad(np.ones(frames), 100), fps).any()

    for smooth in (median_smooth, smooth_measurements):
        assert survives(smooth, width // 2 + 1) and not survives(smooth, width // 2)
