"""A frame and what is known of it become one picture: boxes, skeletons, an alarm bar and the curve of the scores.

It needs arrays in memory alone, no store. So all commands that show scored frames use it.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

import cv2
import numpy as np

from features.datasets.people import NOBODY
from features.report.colours import GREY, IDS, Colour
from features.report.drawing import JOINT_SCORE, LABELLED, PAPER, Pen, draw_people, plate, readable_on
from features.report.known import Curve, Known, Thing
from features.report.overlays import HIGHEST, OTHERS

READABLE = 480  # pixels: pictures are enlarged until their shorter side has about so many
ENLARGED = 4 * READABLE  # pixels: the longer side of an enlarged picture has no more
PANEL: Colour = (24, 26, 30)
CALM: Colour = (112, 124, 138)
TRACKS = tuple(colour for colour in IDS if colour != HIGHEST)
YET_TO_COME = 0.45  # brightness of the curve after the present frame


def annotated(frame: np.ndarray, known: Known, limit: float = JOINT_SCORE) -> np.ndarray:
    """The frame uint8 (h, w, 3) RGB with what is known of it; small frames are enlarged.

    Below it lie an alarm bar and the curve of the scores, if there are any. Joints that score below `limit` are left
    out.
    """
    zoom = max(1, min(round(READABLE / min(frame.shape[:2])), ENLARGED // max(frame.shape[:2])))
    picture = cv2.resize(frame, None, fx=zoom, fy=zoom, interpolation=cv2.INTER_CUBIC) if zoom > 1 else frame.copy()
    pen = Pen.of(picture)
    pen = replace(pen, edge=pen.height // 3)
    low, high = known.curve.scale if known.curve else (0.0, 1.0)
    ranked = sorted(known.things, key=lambda thing: (thing.unusual, np.nan_to_num(thing.score, nan=-np.inf)))
    told = len(ranked) - max(LABELLED, sum(thing.unusual for thing in ranked))
    texts = [label(thing, low, high) if place >= told else "" for place, thing in enumerate(ranked)]
    picture = draw_skeletons(picture, ranked, texts, zoom, limit)
    draw_boxes(picture, ranked, texts, zoom, pen)
    below = [alarm_bar(known, picture.shape[1], pen)] if known.clock or known.curve else []
    if known.curve:
        below.append(draw_curve(known.curve, known.now, (max(READABLE // 16, picture.shape[0] // 8), picture.shape[1])))
    return np.concatenate([picture, *below])


def label(thing: Thing, low: float, high: float) -> str:
    """The text beside a thing: what it is, and its score between `low` and `high`; the reason if it is unusual."""
    name = thing.name if thing.track == NOBODY else f"{thing.name} {thing.track}"
    score = short(thing.score, low, high) if np.isfinite(thing.score) else ""
    return " · ".join(part for part in (name.strip(), thing.reason if thing.unusual else "", score) if part)


def short(score: float, low: float, high: float) -> str:
    """A score in as few digits as its place on a scale from `low` to `high` needs.

    >>> short(0.00272, 0, 5.9), short(13.0127, 12.9, 13.1), short(1.234e-9, 0, 2e-9)
    ('0', '13.013', '1.23e-09')
    """
    step = 10.0 ** math.floor(math.log10((high - low) / 100)) if high > low else 0.01
    return f"{round(score / step) * step:.6g}"


def colour_of(thing: Thing) -> Colour:
    """One strong colour for all that is unusual; a colour for each track."""
    if thing.unusual:
        return HIGHEST
    return OTHERS if thing.track == NOBODY else TRACKS[thing.track % len(TRACKS)]


def draw_skeletons(
    picture: np.ndarray, things: Sequence[Thing], texts: Sequence[str], zoom: int, limit: float
) -> np.ndarray:
    """A copy of the picture with the persons whose joints are known."""
    bodies = [
        (thing.joints, thing, text) for thing, text in zip(things, texts, strict=True) if thing.joints is not None
    ]
    if not bodies:
        return picture
    keypoints = np.stack([joints for joints, _, _ in bodies]) * (zoom, zoom, 1)
    tags = ["" if boxed(thing) else text for _, thing, text in bodies]
    return draw_people(picture, keypoints, [colour_of(thing) for _, thing, _ in bodies], tags, limit)


def boxed(thing: Thing) -> bool:
    """Whether its box is drawn: a skeleton shows well enough where a person is, unless the person is unusual."""
    return thing.box is not None and (thing.unusual or thing.joints is None)


def draw_boxes(picture: np.ndarray, things: Sequence[Thing], texts: Sequence[str], zoom: int, pen: Pen) -> None:
    """Draw the boxes into the picture, those of unusual things with a broad line."""
    for thing, text in zip(things, texts, strict=True):
        if thing.box is None or not boxed(thing):
            continue
        x1, y1, x2, y2 = (round(zoom * side) for side in thing.box)
        width = pen.line * (2 if thing.unusual else 1)
        cv2.rectangle(picture, (x1, y1), (x2, y2), colour_of(thing), width, cv2.LINE_AA)
        if text:
            plate(picture, text, (x1 - width // 2, y1), HIGHEST if thing.unusual else PANEL, pen)


def alarm_bar(known: Known, width: int, pen: Pen) -> np.ndarray:
    """uint8 (height, width, 3): the time, the reason, the model and its score. It is filled during an alarm."""
    ground = HIGHEST if known.alarm else PANEL
    ink = readable_on(ground)
    bar = np.full((round(2.4 * pen.height), width, 3), ground, np.uint8)
    margin, line = pen.height, round(1.7 * pen.height)
    pen.write(bar, known.clock, (margin, line), ink)
    bold = replace(pen, weight=2)
    reason = known.reason or ("unusual" if known.alarm else "")
    begins = (width - bold.width_of(reason)) // 2
    bold.write(bar, reason, (begins, line), ink)
    if known.curve and np.isfinite(known.score) and not known.told:
        score = f"{known.model} {short(known.score, *known.curve.scale)}".strip()
        place = width - margin - pen.width_of(score)
        if place > width - begins:  # long reasons need the room
            pen.write(bar, score, (place, line), ink)
    return bar


def draw_curve(curve: Curve, now: int, size: tuple[int, int]) -> np.ndarray:
    """uint8 (height, width, 3): the curve, strong where it is above the threshold, pale after the frame `now`."""
    height, width = size
    low, high = curve.scale
    values = columns(np.where(np.isfinite(curve.scores), curve.scores, low), width)
    shares = np.clip((values - low) / (high - low or 1.0), 0.02, 1)
    levels = np.arange(height, 0, -1)[:, None] / height
    alarm = values > (np.inf if curve.threshold is None else curve.threshold)
    colours = np.where(alarm[:, None], HIGHEST, CALM).astype(np.float64)
    present = round((now + 0.5) / len(curve.scores) * width)
    colours[present:] = PANEL + YET_TO_COME * (colours[present:] - PANEL)
    picture = np.where((levels <= shares)[..., None], colours.astype(np.uint8), np.array(PANEL, np.uint8))
    if curve.threshold is not None and low <= curve.threshold < high:
        picture[min(height - 1, int(height * (high - curve.threshold) / (high - low)))] = GREY
    thick = max(1, width // 480)
    picture[:, max(0, present - thick // 2) : present + thick] = PAPER
    return picture


def columns(scores: np.ndarray, width: int) -> np.ndarray:
    """float64 (width,): the curve of scores (n,) in `width` columns. Each has its highest score, so no peak is lost."""
    if len(scores) < width:
        return np.asarray(np.interp(np.linspace(0, len(scores) - 1, width), np.arange(len(scores)), scores))
    return np.maximum.reduceat(scores, np.linspace(0, len(scores), width, endpoint=False).astype(int))
