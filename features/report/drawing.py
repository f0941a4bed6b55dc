"""Lines and letters on a picture, in sizes that fit it; and people as skeletons, in the colours of ids or of scores."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np

from features.datasets.people import BONES, NOBODY, People
from features.report.colours import GREY, HEAT, IDS, Colour, heat
from features.utils.formatting import score as score_text

FONT = cv2.FONT_HERSHEY_SIMPLEX
PAPER: Colour = (255, 255, 255)
INK: Colour = (20, 20, 20)
# Font scales of OpenCV. Smaller letters run together, larger ones hide the picture.
SMALLEST, LARGEST = 0.3, 1.2


@dataclass(frozen=True)
class Pen:
    """Sizes in pixels for one picture.

    line    width of a line
    dot     radius of a joint
    edge    width of a halo or margin
    font    scale of the font
    weight  width of the letters' strokes
    """

    line: int
    dot: int
    edge: int
    font: float
    weight: int

    @classmethod
    def of(cls, picture: np.ndarray) -> "Pen":
        """The pen for a picture (h, w, 3), by its shorter side."""
        side = min(picture.shape[:2])
        font = min(LARGEST, max(SMALLEST, side / 900))
        return cls(max(1, round(side / 240)), max(1, round(side / 180)), max(1, side // 400), font, 1 + (font > 0.7))

    @property
    def height(self) -> int:
        """Pixels of a digit's height."""
        return int(cv2.getTextSize("0", FONT, self.font, self.weight)[0][1])

    def width_of(self, text: str) -> int:
        """Pixels of a text's width."""
        return int(cv2.getTextSize(text, FONT, self.font, self.weight)[0][0])

    def write(self, picture: np.ndarray, text: str, at: tuple[int, int], colour: Colour = PAPER) -> None:
        """Write a text into the picture, its lower left corner at `at` (x, y)."""
        cv2.putText(picture, text, at, FONT, self.font, colour, self.weight, cv2.LINE_AA)


def plate(picture: np.ndarray, text: str, at: tuple[int, int], colour: Colour, pen: Pen) -> None:
    """Write a text on a coloured plate with its lower left corner at `at` (x, y), or as near as the picture allows."""
    width, height = pen.width_of(text) + 2 * pen.edge + 1, pen.height + 2 * pen.edge + 1
    x = max(0, min(at[0], picture.shape[1] - width))
    y = max(height, min(at[1], picture.shape[0]))
    cv2.rectangle(picture, (x, y - height), (x + width - 1, y - 1), colour, cv2.FILLED)
    pen.write(picture, text, (x + pen.edge, y - pen.edge - 1), readable_on(colour))


def readable_on(colour: Colour) -> Colour:
    """Black or white: the one that is easier to read on a colour (relative luminance of WCAG 2)."""
    shares = [value / 255 / 12.92 if value <= 10 else ((value / 255 + 0.055) / 1.055) ** 2.4 for value in colour]
    luminance = 0.2126 * shares[0] + 0.7152 * shares[1] + 0.0722 * shares[2]
    return INK if luminance > 0.18 else PAPER


# Joints below this score are not drawn. Common estimators give scores from 0 to about 1.
JOINT_SCORE = 0.3
HALO = (20, 20, 20)
LABELLED = 5  # persons with their score beside them, the highest ones: more text would hide a crowd
HEAD = (0, 1, 2, 3, 4)


def people_at(found: People, frame: int) -> People:
    """The people of one frame."""
    rows = slice(*np.searchsorted(found.frames, (frame, frame + 1)).tolist())
    parts = (found.frames, found.ids, found.keypoints, found.scores, found.boxes)
    return People(*(part[rows] for part in parts))


def joints_there(keypoints: np.ndarray, limit: float = JOINT_SCORE) -> np.ndarray:
    """bool (k, 17): joints of keypoints (k, 17, 3) that are drawn. A missing joint has x = y = score = 0."""
    scores = keypoints[..., 2]
    return np.asarray((scores > 0) & (scores >= limit) & np.isfinite(keypoints[..., :2]).all(axis=-1))


def draw_people(
    frame: np.ndarray,
    keypoints: np.ndarray,
    colours: Sequence[Colour],
    tags: Sequence[str] = (),
    limit: float = JOINT_SCORE,
    pen: Pen | None = None,
) -> np.ndarray:
    """A copy of the frame uint8 (h, w, 3) RGB with skeletons of keypoints (k, 17, 3), x and y in its pixels.

    `tags` are texts beside the heads. Later persons lie over earlier ones.
    """
    picture = np.ascontiguousarray(frame).copy()
    pen = pen or Pen.of(picture)
    there = joints_there(keypoints, limit)
    for body, shown, colour in zip(keypoints, there, colours, strict=True):
        _skeleton(picture, body, shown, colour, pen)
    for number, tag in enumerate(tags):
        if tag and there[number].any():
            x, y = beside_head(keypoints[number], there[number])
            plate(picture, tag, (x + 3 * pen.line, y), colours[number], pen)
    return picture


def _skeleton(picture: np.ndarray, body: np.ndarray, shown: np.ndarray, colour: Colour, pen: Pen) -> None:
    """Draw bones and joints over a dark halo. A bone needs both its joints."""
    points = [(round(float(x)), round(float(y))) if seen else None for (x, y, _), seen in zip(body, shown, strict=True)]
    bones = [(a, b) for one, other in BONES if (a := points[one]) and (b := points[other])]
    joints = [point for point in points if point]
    for wider, drawn in ((2 * pen.edge, HALO), (0, colour)):
        for a, b in bones:
            cv2.line(picture, a, b, drawn, pen.line + wider, cv2.LINE_AA)
        for point in joints:
            cv2.circle(picture, point, pen.dot + wider // 2, drawn, cv2.FILLED, cv2.LINE_AA)


def beside_head(body: np.ndarray, shown: np.ndarray) -> tuple[int, int]:
    """Where a tag begins: right of the head's joints, or of the highest joint if the head was not found."""
    head = [joint for joint in HEAD if shown[joint]]
    if not head:
        head = [min(np.flatnonzero(shown).tolist(), key=lambda joint: float(body[joint, 1]))]
    return round(float(body[head, 0].max())), round(float(body[head, 1].mean()))


def id_colour(person: int) -> Colour:
    """The colour of a person, the same in every frame; grey without an id."""
    return IDS[person % len(IDS)] if person != NOBODY else GREY


def id_tag(person: int) -> str:
    """The text beside the head."""
    return "" if person == NOBODY else str(person)


def draw_ids(frame: np.ndarray, found: People, limit: float = JOINT_SCORE) -> np.ndarray:
    """The people of one frame in the colours of their ids, with the ids as text."""
    ids = found.ids.tolist()
    return draw_people(frame, found.keypoints, [id_colour(one) for one in ids], [id_tag(one) for one in ids], limit)


def draw_scores(
    frame: np.ndarray, found: People, scores: np.ndarray, low: float, high: float, limit: float = JOINT_SCORE
) -> np.ndarray:
    """The people of one frame in the colours of their scores (k,), the highest on top; grey without a score."""
    order = np.argsort(np.where(np.isfinite(scores), scores, -np.inf), kind="stable")
    ranked = scores[order].tolist()
    last = len(ranked) - LABELLED
    tags = [
        score_text(score, low, high) if np.isfinite(score) and row >= last else "" for row, score in enumerate(ranked)
    ]
    return draw_people(frame, found.keypoints[order], [heat(score, low, high) for score in ranked], tags, limit)


def heat_legend(picture: np.ndarray, low: float, high: float) -> np.ndarray:
    """A copy of the picture with the scale of scores in its lower right corner, if it fits."""
    picture = picture.copy()
    pen = Pen.of(picture)
    texts = (score_text(low, low, high), score_text(high, low, high))
    step, height = 4 * pen.line, pen.height + 2 * pen.edge
    sides = [pen.width_of(text) + 4 * pen.edge for text in texts]
    width = step * len(HEAT) + sum(sides)
    x, y = picture.shape[1] - width - pen.height // 2, picture.shape[0] - height - pen.height // 2
    if x < 0 or y < 0:
        return picture
    picture[y : y + height, x : x + width] = HALO
    pen.write(picture, texts[0], (x + 2 * pen.edge, y + height - pen.edge))
    for number, colour in enumerate(HEAT):
        start = x + sides[0] + number * step
        picture[y + pen.edge : y + height - pen.edge, start : start + step] = colour
    pen.write(picture, texts[1], (x + width - sides[1] + 2 * pen.edge, y + height - pen.edge))
    return picture
