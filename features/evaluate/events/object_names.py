"""Naming the object in an event, such as "a bicycle", from the detections that overlap its box."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from features.utils.iou import box_iou

# Classes that detectors find reliably. Small objects, such as benches or skateboards, give many false positives.
NAMED_CLASSES = ("person", "bicycle", "car", "motorcycle", "bus", "truck", "train")
RIDEABLE_CLASSES = ("bicycle", "motorcycle")
MIN_CONFIDENCE = 0.7  # minimum confidence of a detection
MIN_IOU = 0.3  # minimum IoU with the event's box
FOOT_MARGIN = 0.1  # how far a rider's feet may be below the vehicle, as a fraction of its height

Box = tuple[float, float, float, float]


class NamedDetection(NamedTuple):
    """A detection: its class name, and its box x1, y1, x2, y2 in pixels."""

    name: str
    box: Box


def name_object(box: Box, things: Sequence[NamedDetection]) -> str:
    """Name the detection that best matches an event's box, such as `a bicycle`; "" if none matches.

    A rider counts as part of the vehicle. The box may match the vehicle, the rider, or both together.

    >>> rider, bicycle = NamedDetection("person", (4, 0, 16, 30)), NamedDetection("bicycle", (0, 15, 20, 35))
    >>> name_object((4, 0, 16, 30), [rider, bicycle]), name_object((4, 0, 16, 30), [rider])
    ('a bicycle', 'a person')
    >>> name_object((90, 0, 99, 9), [rider])
    ''
    """
    riders = {detection: [other for other in things if is_riding(other, detection)] for detection in things}
    riding = {rider for people in riders.values() for rider in people}
    best, name = MIN_IOU, ""
    for detection in (detection for detection in things if detection not in riding):
        parts = [
            detection.box,
            *(part for rider in riders[detection] for part in (rider.box, union_box(detection.box, rider.box))),
        ]
        iou = float(box_iou(np.array([box], np.float64), np.array(parts, np.float64)).max())
        if iou >= best:
            best = iou
            name = with_article(detection.name)
    return name


def with_article(name: str) -> str:
    """Turn a detector's class into the phrase for an event's description, such as "a bicycle"."""
    return f"a {name}"


def is_riding(person: NamedDetection, vehicle: NamedDetection) -> bool:
    """Return whether a person is riding a vehicle: within its width, head above it and feet level with it.

    The feet of a pedestrian who passes in front are lower.
    """
    if person.name != "person" or vehicle.name not in RIDEABLE_CLASSES:
        return False
    left, top, right, bottom = vehicle.box
    middle, feet = (person.box[0] + person.box[2]) / 2, person.box[3]
    return left <= middle <= right and person.box[1] < top < feet <= bottom + FOOT_MARGIN * (bottom - top)


def union_box(one: Box, other: Box) -> Box:
    """Return the smallest box that contains both boxes."""
    return min(one[0], other[0]), min(one[1], other[1]), max(one[2], other[2]), max(one[3], other[3])
