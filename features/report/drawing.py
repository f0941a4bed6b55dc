"""Skeleton drawing, coloured by track ID or by anomaly score."""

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
# OpenCV font scales. Smaller text is illegible, and larger text hides the image.
SMALLEST, LARGEST = 0.3, 1.2


@dataclass(frozen=True)
class Pen:
    """Stroke and font sizes for one image, in pixels.

    line    line width
    dot     keypoint radius
    edge    width of a halo or margin
    font    OpenCV font scale
    weight  stroke width of text
    """

    line: int
    dot: int
    edge: int
    font: float
    weight: int

    @classmethod
    def of(cls, picture: np.ndarray) -> "Pen":
        """Return a pen scaled to the shorter side of an image (h, w, 3)."""
        side = min(picture.shape[:2])
        font = min(LARGEST, max(SMALLEST, side / 900))
        return cls(max(1, round(side / 240)), max(1, round(side / 180)), max(1, side // 400), font, 1 + (font > 0.7))

    @property
    def height(self) -> int:
        """The height of a digit in pixels."""
        return int(cv2.getTextSize("0", FONT, self.font, self.weight)[0][1])

    def width_of(self, text: str) -> int:
        """Return the width of a text in pixels."""
        return int(cv2.getTextSize(text, FONT, self.font, self.weight)[0][0])

    def write(self, picture: np.ndarray, text: str, at: tuple[int, int], colour: Colour = PAPER) -> None:
        """Draw text in place, with its lower left corner at `at` (x, y)."""
        cv2.putText(picture, text, at, FONT, self.font, colour, self.weight, cv2.LINE_AA)


def plate(picture: np.ndarray, text: str, at: tuple[int, int], colour: Colour, pen: Pen) -> None:
    """Draw text on a filled background, with its lower left corner at `at` (x, y), shifted to fit in the image."""
    width, height = pen.width_of(text) + 2 * pen.edge + 1, pen.height + 2 * pen.edge + 1
    x = max(0, min(at[0], picture.shape[1] - width))
    y = max(height, min(at[1], picture.shape[0]))
    cv2.rectangle(picture, (x, y - height), (x + width - 1, y - 1), colour, cv2.FILLED)
    pen.write(picture, text, (x + pen.edge, y - pen.edge - 1), readable_on(colour))


def readable_on(colour: Colour) -> Colour:
    """Return black or white, whichever has more contrast on `colour` (WCAG 2 relative luminance)."""
    linear = [value / 255 / 12.92 if value <= 10 else ((value / 255 + 0.055) / 1.055) ** 2.4 for value in colour]
    luminance = 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]
    return INK if luminance > 0.18 else PAPER


# Keypoints below this confidence are not drawn. Common pose estimators output confidences from 0 to about 1.
JOINT_SCORE = 0.3
HALO = (20, 20, 20)
LABELLED = 5  # only the highest-scoring people get a label, since more text would hide a crowd
HEAD = (0, 1, 2, 3, 4)


def people_at(found: People, frame: int) -> People:
    """Return the people in one frame."""
    rows = slice(*np.searchsorted(found.frames, (frame, frame + 1)).tolist())
    parts = (found.frames, found.ids, found.keypoints, found.scores, found.boxes)
    return People(*(part[rows] for part in parts))


def joints_there(keypoints: np.ndarray, limit: float = JOINT_SCORE) -> np.ndarray:
    """Return a mask, bool (k, 17), of the keypoints (k, 17, 3) to draw. Missing ones have x = y = confidence = 0."""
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
    """Return a copy of an RGB frame, uint8 (h, w, 3), with skeletons. `keypoints` (k, 17, 3) are in frame pixels.

    `tags` are drawn next to the heads. Later people are drawn over earlier ones.
    """
    image = np.ascontiguousarray(frame).copy()
    pen = pen or Pen.of(image)
    visible = joints_there(keypoints, limit)
    for body, mask, colour in zip(keypoints, visible, colours, strict=True):
        _draw_skeleton(image, body, mask, colour, pen)
    for index, tag in enumerate(tags):
        if tag and visible[index].any():
            x, y = beside_head(keypoints[index], visible[index])
            plate(image, tag, (x + 3 * pen.line, y), colours[index], pen)
    return image


def _draw_skeleton(image: np.ndarray, body: np.ndarray, visible: np.ndarray, colour: Colour, pen: Pen) -> None:
    """Draw limbs and keypoints over a dark halo. A limb is drawn only if both its keypoints are visible."""
    points = [
        (round(float(x)), round(float(y))) if is_visible else None
        for (x, y, _), is_visible in zip(body, visible, strict=True)
    ]
    bones = [(a, b) for one, other in BONES if (a := points[one]) and (b := points[other])]
    joints = [point for point in points if point]
    for extra, stroke in ((2 * pen.edge, HALO), (0, colour)):
        for a, b in bones:
            cv2.line(image, a, b, stroke, pen.line + extra, cv2.LINE_AA)
        for point in joints:
            cv2.circle(image, point, pen.dot + extra // 2, stroke, cv2.FILLED, cv2.LINE_AA)


def beside_head(body: np.ndarray, shown: np.ndarray) -> tuple[int, int]:
    """Return the position of a label: right of the head, or of the topmost keypoint if the head is not visible."""
    head = [joint for joint in HEAD if shown[joint]]
    if not head:
        head = [min(np.flatnonzero(shown).tolist(), key=lambda joint: float(body[joint, 1]))]
    return round(float(body[head, 0].max())), round(float(body[head, 1].mean()))


def id_colour(person: int) -> Colour:
    """Return the colour of a track ID, which is constant across frames; grey for untracked people."""
    return IDS[person % len(IDS)] if person != NOBODY else GREY


def id_tag(person: int) -> str:
    """Return the label of a track ID; "" for untracked people."""
    return "" if person == NOBODY else str(person)


def draw_ids(frame: np.ndarray, found: People, limit: float = JOINT_SCORE) -> np.ndarray:
    """Draw the skeletons of one frame, coloured and labelled by track ID."""
    ids = found.ids.tolist()
    return draw_people(frame, found.keypoints, [id_colour(one) for one in ids], [id_tag(one) for one in ids], limit)


def draw_scores(
    frame: np.ndarray, found: People, scores: np.ndarray, low: float, high: float, limit: float = JOINT_SCORE
) -> np.ndarray:
    """Draw the skeletons of one frame, coloured by score (k,) with the highest on top; grey if unscored."""
    order = np.argsort(np.where(np.isfinite(scores), scores, -np.inf), kind="stable")
    ranked = scores[order].tolist()
    last = len(ranked) - LABELLED
    tags = [
        score_text(score, low, high) if np.isfinite(score) and row >= last else "" for row, score in enumerate(ranked)
    ]
    return draw_people(frame, found.keypoints[order], [heat(score, low, high) for score in ranked], tags, limit)


def heat_legend(picture: np.ndarray, low: float, high: float) -> np.ndarray:
    """Return a copy of the image with a score colour bar in the lower right corner, if it fits."""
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
