"""Overlays of model output on preview frames: scored boxes, skeletons, anomaly maps, or the anomalous object.

Objects are rows (n, 6) of frame, x1, y1, x2, y2 and score, sorted by frame.
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping
from dataclasses import replace

import cv2
import numpy as np

from features.datasets.people import People
from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.metrics.cells import ScoreMaps
from features.report.colours import Colour
from features.report.drawing import draw_scores, people_at
from features.utils.iou import box_iou

HIGHLIGHT_COLOUR: Colour = (213, 94, 0)  # Okabe & Ito's vermillion
DEFAULT_COLOUR: Colour = (86, 180, 233)  # Okabe & Ito's sky blue
HALO_COLOUR: Colour = (0, 0, 0)
WHITE: Colour = (255, 255, 255)
MAP_OPACITY = 0.7  # opacity of an anomaly map at score 1
MIN_IOU = 0.3  # minimum IoU to match an object's boxes across frames
MAX_GAP_FRAMES = 5  # maximum number of frames for which a tracked object may have no box

# (RGB image uint8 (h, w, 3), frame number, scale from video to image coordinates) -> annotated copy of the image
Overlay = Callable[[np.ndarray, int, float], np.ndarray]


def boxes_overlay(objects: np.ndarray) -> Overlay:
    """Return an overlay of all objects in a frame, with the highest-scoring one highlighted and on top."""

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        rows = _objects_at(objects, number)
        canvas = picture.copy()
        for rank, row in enumerate(np.argsort(rows[:, 5]).tolist(), start=1):
            _draw_box(canvas, rows[row, 1:5] * scale, HIGHLIGHT_COLOUR if rank == len(rows) else DEFAULT_COLOUR)
        return canvas

    return draw


def skeletons_overlay(found: People, scores: np.ndarray, ends: tuple[float, float]) -> Overlay:
    """Return an overlay of skeletons coloured by score (n,). `ends` is the score range of the colour map."""

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        rows = slice(*np.searchsorted(found.frames, (number, number + 1)).tolist())
        people = people_at(found, number)
        people = replace(people, keypoints=people.keypoints * (scale, scale, 1))
        return draw_scores(picture, people, scores[rows], *ends)

    return draw


def anomaly_map_overlay(maps: ScoreMaps, masks: Mapping[int, np.ndarray]) -> Overlay:
    """Return an overlay of the anomaly map, with the attention map in a second panel if the model has one.

    `masks` holds the ground-truth masks, bool (height, width), of the frames to draw. They are outlined in white.
    """
    low, high = maps.limits

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        # Attention sums to 1, so normalise it by its maximum.
        attention = [] if maps.attention is None else [maps.attention[number] / maps.attention[number].max()]
        panels = [
            _blend(picture, (maps.scores[number] - low) / (high - low or 1), HIGHLIGHT_COLOUR),
            *(_blend(picture, each, DEFAULT_COLOUR) for each in attention),
        ]
        for panel in panels:
            _draw_outline(panel, masks.get(number))
        return np.asarray(np.concatenate(panels))

    return draw


def _blend(image: np.ndarray, cells: np.ndarray, colour: Colour) -> np.ndarray:
    """Blend a colour into the image, weighted by a map (rows, columns) with values from 0 to 1."""
    height, width = image.shape[:2]
    weight = cv2.resize(cells.clip(0, 1), (width, height), interpolation=cv2.INTER_LINEAR)[..., None]
    tinted: np.ndarray = image * (1 - MAP_OPACITY * weight) + np.array(colour) * (MAP_OPACITY * weight)
    return tinted.astype(np.uint8)


def _draw_outline(image: np.ndarray, mask: np.ndarray | None) -> None:
    """Draw the white outline of a mask in place."""
    if mask is not None and mask.any():
        size = image.shape[1::-1]
        resized = cv2.resize(mask.astype(np.uint8), size, interpolation=cv2.INTER_NEAREST)
        contours, _ = cv2.findContours(resized, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_NONE)
        cv2.drawContours(image, contours, -1, WHITE, 1)


def event_overlay(objects: np.ndarray, found: DescribedEvent, below: Overlay | None = None) -> Overlay:
    """Return an overlay that follows an event's most anomalous object, drawn on top of the overlay `below`."""
    track = track_box(objects, found.frame, np.array(found.box)) if found.box else {}

    def draw(picture: np.ndarray, number: int, scale: float) -> np.ndarray:
        canvas = below(picture, number, scale) if below else picture.copy()
        if number in track:
            _draw_box(canvas, track[number] * scale, HIGHLIGHT_COLOUR)
        return canvas

    return draw


def track_box(objects: np.ndarray, frame: int, box: np.ndarray) -> dict[int, np.ndarray]:
    """Track the object with `box` in `frame` forwards and backwards by IoU. Returns its box (4,) by frame."""
    track = {frame: box}
    for step in (1, -1):
        last_seen = number = frame
        while abs(number - last_seen) <= MAX_GAP_FRAMES:
            number += step
            candidates = _objects_at(objects, number)[:, 1:5]
            iou = box_iou(track[last_seen][None], candidates)[0] if len(candidates) else np.zeros(1)
            if iou.max() >= MIN_IOU:
                track |= dict.fromkeys(range(last_seen + step, number, step), track[last_seen])
                track[number] = candidates[iou.argmax()]
                last_seen = number
    return track


def _objects_at(objects: np.ndarray, number: int) -> np.ndarray:
    """Return the objects in one frame."""
    return objects[rows_between(objects, number, number + 1)]


def rows_between(objects: np.ndarray, start: int, stop: int) -> slice:
    """Return the rows of the objects in the frames `start` to `stop` - 1."""
    frames = objects[:, 0]  # `np.searchsorted` would copy this column
    return slice(bisect_left(frames, start), bisect_left(frames, stop))


def _draw_box(image: np.ndarray, box: np.ndarray, colour: Colour) -> None:
    """Draw a box with a dark halo in place. Both lie outside the box, so that they do not hide a small object."""
    x1, y1, x2, y2 = np.rint(box).astype(int).tolist()
    for margin, width, line in ((4, 4, HALO_COLOUR), (4, 2, colour)):
        cv2.rectangle(image, (x1 - margin, y1 - margin), (x2 + margin, y2 + margin), line, width)
