"""Skeleton drawing, coloured by track ID or by anomaly score."""

from collections.abc import Sequence

import cv2
import numpy as np

from features.datasets.keypoints import BONES
from features.datasets.people import NO_TRACK_ID, People
from features.report.colours import GREY, HEAT_COLOURS, ID_COLOURS, Colour, score_colour
from features.report.media.text import Pen, draw_label
from features.utils.text.formatting import format_score

# Keypoints below this confidence are not drawn. Common pose estimators output confidences from 0 to about 1.
MIN_KEYPOINT_CONFIDENCE = 0.3
HALO_COLOUR = (20, 20, 20)
MAX_LABELS = 5  # only the highest-scoring people get a label, since more text would hide a crowd
HEAD_KEYPOINTS = (0, 1, 2, 3, 4)


def people_at(found: People, frame: int) -> People:
    """Return the people in one frame."""
    rows = slice(*np.searchsorted(found.frames, (frame, frame + 1)).tolist())
    parts = (found.frames, found.ids, found.keypoints, found.scores, found.boxes)
    return People(*(part[rows] for part in parts))


def visible_keypoints(keypoints: np.ndarray, limit: float = MIN_KEYPOINT_CONFIDENCE) -> np.ndarray:
    """Return a mask, bool (k, 17), of the keypoints (k, 17, 3) to draw. Missing ones have x = y = confidence = 0."""
    scores = keypoints[..., 2]
    return np.asarray((scores > 0) & (scores >= limit) & np.isfinite(keypoints[..., :2]).all(axis=-1))


def draw_people(
    frame: np.ndarray,
    keypoints: np.ndarray,
    colours: Sequence[Colour],
    tags: Sequence[str] = (),
    limit: float = MIN_KEYPOINT_CONFIDENCE,
    pen: Pen | None = None,
) -> np.ndarray:
    """Return a copy of an RGB frame, uint8 (h, w, 3), with skeletons. `keypoints` (k, 17, 3) are in frame pixels.

    `tags` are drawn next to the heads. Later people are drawn over earlier ones.
    """
    image = np.ascontiguousarray(frame).copy()
    pen = pen or Pen.of(image)
    visible = visible_keypoints(keypoints, limit)
    for body, mask, colour in zip(keypoints, visible, colours, strict=True):
        _draw_skeleton(image, body, mask, colour, pen)
    for index, tag in enumerate(tags):
        if tag and visible[index].any():
            x, y = label_position(keypoints[index], visible[index])
            draw_label(image, tag, (x + 3 * pen.line, y), colours[index], pen)
    return image


def _draw_skeleton(image: np.ndarray, body: np.ndarray, visible: np.ndarray, colour: Colour, pen: Pen) -> None:
    """Draw limbs and keypoints over a dark halo. A limb is drawn only if both its keypoints are visible."""
    points = [
        (round(float(x)), round(float(y))) if is_visible else None
        for (x, y, _), is_visible in zip(body, visible, strict=True)
    ]
    bones = [(a, b) for one, other in BONES if (a := points[one]) and (b := points[other])]
    joints = [point for point in points if point]
    for extra, stroke in ((2 * pen.edge, HALO_COLOUR), (0, colour)):
        for a, b in bones:
            cv2.line(image, a, b, stroke, pen.line + extra, cv2.LINE_AA)
        for point in joints:
            cv2.circle(image, point, pen.dot + extra // 2, stroke, cv2.FILLED, cv2.LINE_AA)


def label_position(body: np.ndarray, shown: np.ndarray) -> tuple[int, int]:
    """Return the position of a label: right of the head, or of the topmost keypoint if the head is not visible."""
    head = [joint for joint in HEAD_KEYPOINTS if shown[joint]]
    if not head:
        head = [min(np.flatnonzero(shown).tolist(), key=lambda joint: float(body[joint, 1]))]
    return round(float(body[head, 0].max())), round(float(body[head, 1].mean()))


def id_colour(person: int) -> Colour:
    """Return the colour of a track ID, which is constant across frames; grey for untracked people."""
    return ID_COLOURS[person % len(ID_COLOURS)] if person != NO_TRACK_ID else GREY


def id_tag(person: int) -> str:
    """Return the label of a track ID; "" for untracked people."""
    return "" if person == NO_TRACK_ID else str(person)


def draw_ids(frame: np.ndarray, found: People, limit: float = MIN_KEYPOINT_CONFIDENCE) -> np.ndarray:
    """Draw the skeletons of one frame, coloured and labelled by track ID."""
    ids = found.ids.tolist()
    return draw_people(frame, found.keypoints, [id_colour(one) for one in ids], [id_tag(one) for one in ids], limit)


def draw_scores(
    frame: np.ndarray,
    found: People,
    scores: np.ndarray,
    low: float,
    high: float,
    limit: float = MIN_KEYPOINT_CONFIDENCE,
) -> np.ndarray:
    """Draw the skeletons of one frame, coloured by score (k,) with the highest on top; grey if unscored."""
    order = np.argsort(np.where(np.isfinite(scores), scores, -np.inf), kind="stable")
    ranked = scores[order].tolist()
    last = len(ranked) - MAX_LABELS
    tags = [
        format_score(score, low, high) if np.isfinite(score) and row >= last else "" for row, score in enumerate(ranked)
    ]
    return draw_people(frame, found.keypoints[order], [score_colour(score, low, high) for score in ranked], tags, limit)


def draw_colour_bar(picture: np.ndarray, low: float, high: float) -> np.ndarray:
    """Return a copy of the image with a score colour bar in the lower right corner, if it fits."""
    picture = picture.copy()
    pen = Pen.of(picture)
    texts = (format_score(low, low, high), format_score(high, low, high))
    step, height = 4 * pen.line, pen.height + 2 * pen.edge
    sides = [pen.width_of(text) + 4 * pen.edge for text in texts]
    width = step * len(HEAT_COLOURS) + sum(sides)
    x, y = picture.shape[1] - width - pen.height // 2, picture.shape[0] - height - pen.height // 2
    if x < 0 or y < 0:
        return picture
    picture[y : y + height, x : x + width] = HALO_COLOUR
    pen.write(picture, texts[0], (x + 2 * pen.edge, y + height - pen.edge))
    for number, colour in enumerate(HEAT_COLOURS):
        start = x + sides[0] + number * step
        picture[y + pen.edge : y + height - pen.edge, start : start + step] = colour
    pen.write(picture, texts[1], (x + width - sides[1] + 2 * pen.edge, y + height - pen.edge))
    return picture
