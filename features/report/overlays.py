"""What a model saw, drawn on the frames of a film: scored boxes, skeletons, or the one object that is unusual.

Objects are rows (n, 6): frame, x1, y1, x2, y2, score; frames rising.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace

import cv2
import numpy as np

from features.datasets.people import People
from features.evaluate.cells import Maps
from features.evaluate.moments import Unusual
from features.evaluate.tracking import overlaps
from features.report.colours import Colour
from features.report.drawing import draw_scores, people_at

HIGHEST: Colour = (213, 94, 0)  # Okabe & Ito's vermillion
OTHERS: Colour = (86, 180, 233)  # their sky blue
HALO: Colour = (0, 0, 0)
WHITE: Colour = (255, 255, 255)
TINT = 0.7  # of the colour of a place that is surely abnormal
SAME = 0.3  # the least overlap (intersection over union) of an object's boxes in two frames
GAP = 5  # frames in which a followed object may have no box

# From a picture uint8 (h, w, 3) RGB, its frame number, and the scale from the video's frames to the picture, to a copy
# with something drawn on it.
Draw = Callable[[np.ndarray, int, float], np.ndarray]


def boxes(objects: np.ndarray) -> Draw:
    """Draws all objects of a frame; the highest lies on top, in a colour of its own."""

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        there = _at(objects, number)
        drawn = picture.copy()
        for rank, row in enumerate(np.argsort(there[:, 5]).tolist(), start=1):
            _box(drawn, there[row, 1:5] * scale, HIGHEST if rank == len(there) else OTHERS)
        return drawn

    return draw


def skeletons(found: People, scores: np.ndarray, ends: tuple[float, float]) -> Draw:
    """Draws people in the colours of their scores (n,), on a scale with these `ends`."""

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        there = slice(*np.searchsorted(found.frames, (number, number + 1)).tolist())
        people = people_at(found, number)
        people = replace(people, keypoints=people.keypoints * (scale, scale, 1))
        return draw_scores(picture, people, scores[there], *ends)

    return draw


def places(maps: Maps, masks: Mapping[int, np.ndarray]) -> Draw:
    """Draws how abnormal each place is; below it, where the model looked, if it says so.

    `masks` has, for the frames that are drawn, what is known to be abnormal: bool (height, width). A white line goes
    around it.
    """

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        # Attention sums to 1, so its highest place is the measure.
        looked = [] if maps.attention is None else [maps.attention[number] / maps.attention[number].max()]
        panels = [_tinted(picture, maps.scores[number], HIGHEST), *(_tinted(picture, each, OTHERS) for each in looked)]
        for panel in panels:
            _outline(panel, masks.get(number))
        return np.asarray(np.concatenate(panels))

    return draw


def _tinted(picture: np.ndarray, cells: np.ndarray, colour: Colour) -> np.ndarray:
    """The picture, in which the places (rows, columns) from 0 to 1 have more and more of a colour."""
    height, width = picture.shape[:2]
    share = cv2.resize(cells.clip(0, 1), (width, height), interpolation=cv2.INTER_LINEAR)[..., None]
    tinted: np.ndarray = picture * (1 - TINT * share) + np.array(colour) * (TINT * share)
    return tinted.astype(np.uint8)


def _outline(picture: np.ndarray, mask: np.ndarray | None) -> None:
    """Draw a white line around the mask into the picture."""
    if mask is not None and mask.any():
        size = picture.shape[1::-1]
        there = cv2.resize(mask.astype(np.uint8), size, interpolation=cv2.INTER_NEAREST)
        around, _ = cv2.findContours(there, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
        cv2.drawContours(picture, around, -1, WHITE, 1)


def unusual(objects: np.ndarray, found: Unusual, below: Draw | None = None) -> Draw:
    """Draws the object that is most unusual in a moment, wherever it goes; on top of what `below` draws."""
    places = followed(objects, found.frame, np.array(found.box)) if found.box else {}

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        drawn = below(picture, number, scale) if below else picture.copy()
        if number in places:
            _box(drawn, places[number] * scale, HIGHEST)
        return drawn

    return draw


def followed(objects: np.ndarray, frame: int, box: np.ndarray) -> dict[int, np.ndarray]:
    """Frame -> the box (4,) of the object that has this `box` in `frame`, as long as its boxes overlap."""
    places = {frame: box}
    for step in (1, -1):
        seen = number = frame
        while abs(number - seen) <= GAP:
            number += step
            there = _at(objects, number)[:, 1:5]
            overlap = overlaps(places[seen][None], there)[0] if len(there) else np.zeros(1)
            if overlap.max() >= SAME:
                places |= dict.fromkeys(range(seen + step, number, step), places[seen])
                places[number] = there[overlap.argmax()]
                seen = number
    return places


def _at(objects: np.ndarray, number: int) -> np.ndarray:
    """The objects of one frame."""
    return objects[slice(*np.searchsorted(objects[:, 0], (number, number + 1)).tolist())]


def _box(picture: np.ndarray, place: np.ndarray, colour: Colour) -> None:
    """Draw a box with a dark halo into the picture."""
    x1, y1, x2, y2 = np.rint(place).astype(int).tolist()
    for reach, width, line in ((1, 4, HALO), (1, 2, colour)):
        cv2.rectangle(picture, (x1 - reach, y1 - reach), (x2 + reach, y2 + reach), line, width)
