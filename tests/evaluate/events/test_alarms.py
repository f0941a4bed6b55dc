"""Streaming alarm detection gives the same alarms for chunked scores as for the whole video."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.evaluate.events.alarms import AlarmDetector
from features.models.events import AnomalyEvent

FPS = 10.0


def stream_events(scores: np.ndarray, sizes: list[int]) -> list[tuple[AnomalyEvent, bool]]:
    """Return the events for scores fed in chunks of these sizes, followed by the remainder."""
    alarms, events = AlarmDetector(1.0, FPS), []
    for part in np.split(scores, np.minimum(np.cumsum(sizes), len(scores))):
        events += alarms.add(part)
    return events + list(alarms.add(np.empty(0), last=True))


def test_alarm_is_reported_at_its_start_and_its_end() -> None:
    scores = np.zeros(100)
    scores[30:50] = 2
    alarms = AlarmDetector(1.0, FPS)
    assert list(alarms.add(scores[:33])) == [(AnomalyEvent(30, 30, 30, 2.0), False)]
    assert list(alarms.add(scores[33:55])) == []
    assert list(alarms.add(scores[55:])) == [(AnomalyEvent(30, 49, 30, 2.0), True)]


def test_the_end_of_the_source_ends_an_alarm() -> None:
    assert stream_events(np.full(20, 2.0), [5]) == [
        (AnomalyEvent(0, 0, 0, 2.0), False),
        (AnomalyEvent(0, 19, 0, 2.0), True),
    ]


def test_state_is_reset_after_a_stream_break() -> None:
    alarms = AlarmDetector(1.0, FPS)
    assert [over for _, over in alarms.add(np.full(20, 2.0), last=True)] == [False, True]
    assert alarms.current is None
    # Without a reset, the high scores before the break would raise the first low ones.
    assert list(alarms.add(np.concatenate([np.zeros(20), np.full(20, 3.0)]))) == [
        (AnomalyEvent(40, 40, 40, 3.0), False)
    ]
    assert alarms.current == AnomalyEvent(40, 57, 40, 3.0)


@pytest.mark.integration
@given(st.lists(st.integers(0, 30), max_size=12), st.integers(0, 99))
def test_result_is_independent_of_chunk_sizes(sizes: list[int], seed: int) -> None:
    scores = np.repeat(np.random.default_rng(seed).choice([0.0, 2.0, 3.0], 40), 6)
    assert stream_events(scores, sizes) == stream_events(scores, [])


@pytest.mark.parametrize("scores", [np.zeros(0), np.zeros(50), np.full(50, np.nan)])
def test_low_scores_give_no_alarm(scores: np.ndarray) -> None:
    assert stream_events(scores, [10]) == []
