"""Describing an event: its main reason and the object that caused it."""

import numpy as np
import pytest

from features.evaluate.events.ranking import DescribedEvent, describe_event
from features.models.events import AnomalyEvent

EVENT = AnomalyEvent(10, 20, 15, 2.0)
NAMES = ("too fast", "unusual posture", "unfamiliar thing")
OBJECTS = np.array([[14, 0, 0, 9, 9, 0.2], [15, 1, 1, 8, 8, 2.0], [15, 2, 2, 7, 7, 0.5], [40, 3, 3, 6, 6, 9.0]])


@pytest.mark.parametrize(
    ("reasons", "expected"),
    [
        ([[0.1, 0.1, 0], [1.5, 0.2, 0.3], [0.5, 0, 0], [9, 0, 0]], "too fast"),
        ([[0.1, 0.1, 0], [1.1, 0.2, 0.7], [0.5, 0, 0], [9, 0, 0]], "too fast, unfamiliar thing"),
    ],
)
def test_reason_is_the_largest_contribution_around_the_peak(reasons: list[list[float]], expected: str) -> None:
    described = describe_event(EVENT, OBJECTS, np.array(reasons), NAMES, fps=10)
    assert described == DescribedEvent(EVENT, expected, (1, 1, 8, 8), 15)


def test_model_without_reasons_still_gives_a_box() -> None:
    assert describe_event(EVENT, OBJECTS, OBJECTS[:, 5:], (), fps=10) == DescribedEvent(EVENT, "", (1, 1, 8, 8), 15)


def test_event_without_objects_has_no_description() -> None:
    assert describe_event(EVENT, np.zeros((0, 6)), np.zeros((0, 1)), (), fps=10) == DescribedEvent(EVENT)
