"""Labelling an event with the object that a detector finds at its location."""

import pytest

from features.evaluate.events.object_names import NamedDetection, is_riding, name_object
from features.evaluate.events.ranking import DescribedEvent
from features.models.events import AnomalyEvent

BICYCLE = NamedDetection("bicycle", (100, 60, 160, 100))
RIDER = NamedDetection("person", (115, 20, 145, 90))
WALKER = NamedDetection("person", (115, 20, 145, 115))


@pytest.mark.parametrize("box", [BICYCLE.box, RIDER.box, (100, 20, 160, 100)])
def test_rider_is_labelled_as_the_vehicle(box):
    assert name_object(box, [RIDER, BICYCLE]) == name_object(box, [BICYCLE, RIDER]) == "a bicycle"


def test_walker_in_front_of_a_parked_bicycle_is_a_person():
    assert is_riding(RIDER, BICYCLE) and not is_riding(WALKER, BICYCLE)
    assert name_object(WALKER.box, [WALKER, BICYCLE]) == "a person"


def test_nobody_rides_a_car():
    assert not is_riding(RIDER, NamedDetection("car", BICYCLE.box))


def test_best_fitting_detection_labels_the_event():
    truck, person = NamedDetection("truck", (0, 0, 100, 60)), NamedDetection("person", (10, 10, 30, 60))
    assert name_object((5, 0, 100, 62), [person, truck]) == "a truck"
    assert name_object((8, 8, 33, 63), [person, truck]) == "a person"


def test_detection_outside_the_event_gives_no_label():
    assert name_object((0, 0, 50, 50), [NamedDetection("person", (40, 0, 60, 50))]) == ""
    assert name_object((0, 0, 50, 50), []) == ""


@pytest.mark.parametrize(
    ("amount", "reason", "told"),
    [
        ("too fast: 3.1 times", "too fast", ("a truck, too fast: 3.1 times", "a truck, too fast")),
        ("", "unusual posture", ("", "a truck, unusual posture")),
        ("", "", ("", "a truck")),
        ("nothing unusual", "too fast", ("nothing unusual", "too fast")),
    ],
)
def test_label_precedes_the_event_description(amount, reason, told):
    named = DescribedEvent(AnomalyEvent(0, 9, 5, 1.0), reason, (0, 0, 9, 9), amount=amount).called("a truck")
    assert (named.amount, named.reason) == told


def test_event_without_a_label_keeps_its_description():
    event = DescribedEvent(AnomalyEvent(0, 9, 5, 1.0), "too fast", amount="too fast: 3.1 times")
    assert event.called("") == event
