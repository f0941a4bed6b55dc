"""Draws frames of the plaza: people and furniture from far to near over the paving, with shadows and sensor noise."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from features.plaza.body import Drawn
from features.plaza.camera import Window
from features.plaza.cast import SPLITS, Actor, PlazaClip
from features.plaza.scene import SUN, Occluder, scene

# Identity of a pixel: 0 the square, FURNITURE a piece of furniture, else PARTS * track + number of the part.
PARTS = 64
FURNITURE = 1
# Standard deviation of the sensor noise in grey levels.
NOISE = 2.0
NOISE_TILE = 512


Upright = tuple[Actor, list[Drawn]] | Occluder


@dataclass(frozen=True)
class Frame:
    """A drawn frame and who is in it.

    people    all persons of the clip, with their drawn parts in the camera's picture
    image     uint8 (h, w, 3) RGB
    identity  int32 (h, w): what is seen in each pixel
    whole     bool (h, w) of each person in the frame, by track number: its pixels before anything covered them
    window    which part of the camera's picture the frame is
    """

    people: tuple[tuple[Actor, list[Drawn]], ...]
    image: np.ndarray
    identity: np.ndarray
    whole: Mapping[int, np.ndarray]
    window: Window


def layers(clip: PlazaClip, frame: int) -> tuple[list[Upright], tuple[tuple[Actor, list[Drawn]], ...]]:
    """Persons and furniture in a frame from far to near; and the persons alone, by track number."""
    people = tuple((actor, actor.drawn(frame)) for actor in clip.actors)
    upright: list[tuple[float, Upright]] = [(piece.y, piece) for piece in scene(clip.camera, clip.seed).occluders]
    upright += [(float(actor.positions(np.asarray(frame))[1]), (actor, parts)) for actor, parts in people]
    upright.sort(key=lambda entry: -entry[0])
    return [entry for _, entry in upright], people


def draw(clip: PlazaClip, frame: int) -> Frame:
    """One frame without sensor noise."""
    window = clip.window(frame)
    image = _shadowed(clip, frame)
    identity = np.zeros(image.shape[:2], np.int32)
    whole = {}
    order, people = layers(clip, frame)
    for entry in order:
        _lay(entry, identity, image)
        if not isinstance(entry, Occluder):
            own = pixels_of(window.of(identity), entry[0].track)
            if own.any():
                whole[entry[0].track] = own
    return Frame(people, window.of(image), window.of(identity), whole, window)


def pixels_of(identity: np.ndarray, track: int) -> np.ndarray:
    """bool (h, w): the pixels of one person."""
    return np.asarray((identity >= PARTS * track) & (identity < PARTS * (track + 1)))


def anomaly_mask(clip: PlazaClip, frame: int) -> np.ndarray:
    """bool (h, w): visible pixels of abnormal persons; no image is drawn."""
    identity, window = np.zeros((clip.camera.height, clip.camera.width), np.int32), clip.window(frame)
    abnormal = [actor for actor in clip.actors if actor.abnormal(frame)]
    if not abnormal:
        return window.of(identity).astype(bool)
    order, _ = layers(clip, frame)
    first = next(n for n, entry in enumerate(order) if not isinstance(entry, Occluder) and entry[0] in abnormal)
    for entry in order[first:]:
        _lay(entry, identity, None)
    return np.asarray(np.any([pixels_of(window.of(identity), actor.track) for actor in abnormal], axis=0))


def _lay(entry: Upright, identity: np.ndarray, image: np.ndarray | None) -> None:
    """Draw a person or a piece of furniture over what is there; only identities where there is no image."""
    if isinstance(entry, Occluder):
        _cover(image, identity, entry.picture, entry.x0, entry.y0, FURNITURE)
        return
    actor, parts = entry
    for number in sorted(range(len(parts)), key=lambda part: -parts[part].depth):
        _draw_part(image, identity, parts[number], PARTS * actor.track + number)


def _draw_part(image: np.ndarray | None, identity: np.ndarray, drawn: Drawn, number: int) -> None:
    height, width = identity.shape
    x1, y1, x2, y2 = drawn.extent().tolist()
    left, top = max(math.floor(x1) - 1, 0), max(math.floor(y1) - 1, 0)
    right, bottom = min(math.ceil(x2) + 2, width), min(math.ceil(y2) + 2, height)
    if left >= right or top >= bottom:
        return
    matrix = drawn.matrix - [[0, 0, left], [0, 0, top]]
    size = (right - left, bottom - top)
    picture = cv2.warpAffine(drawn.part.patch.picture, matrix, size, flags=cv2.INTER_LINEAR)
    _cover(image, identity, picture, left, top, number)


def _cover(
    image: np.ndarray | None, identity: np.ndarray, picture: np.ndarray, left: int, top: int, number: int
) -> None:
    """Lay a picture with alpha over a region; a pixel belongs to what covers at least half of it."""
    region = np.s_[top : top + picture.shape[0], left : left + picture.shape[1]]
    alpha = picture[..., 3:]
    if image is not None:
        behind = image[region].astype(np.uint16) * (255 - alpha.astype(np.uint16))
        image[region] = picture[..., :3] + ((behind + 127) // 255).astype(np.uint8)
    identity[region][alpha[..., 0] >= 128] = number


def _shadowed(clip: PlazaClip, frame: int) -> np.ndarray:
    """The empty plaza with the shadows of all persons, uint8 (h, w, 3)."""
    place = scene(clip.camera, clip.seed)
    shade = np.zeros_like(place.shade)
    for actor in clip.actors:
        _cast_shadow(shade, actor, frame)
    shade = cv2.max(cv2.GaussianBlur(shade, (3, 3), 0), place.shade)
    weight = cv2.merge([shade, shade, shade]).astype(np.uint16)
    mixed: np.ndarray = place.lit * (255 - weight) + place.shaded * weight
    return ((mixed + 127) // 255).astype(np.uint8)


def _cast_shadow(shade: np.ndarray, actor: Actor, frame: int) -> None:
    """Every part leaves the shadow of its capsule on the ground, along the sun's rays."""
    joints = actor.pose(frame)
    ground = joints.copy()
    ground[:, :2] += joints[:, 2:] * SUN
    ground[:, 2] = 0.0
    image, depth = actor.camera.project(ground)
    points = np.rint(np.clip(image, -4000, 4000) * 16).astype(np.int32).tolist()
    for part in actor.parts:
        radius = max(part.radii) * actor.camera.focal / float(depth[part.start])
        if part.wheel:
            axes = (round(radius * 0.8 * 16), round(radius * 0.35 * 16))
            cv2.ellipse(shade, points[part.start], axes, 0, 0, 360, 255, 2, cv2.LINE_AA, shift=4)
            continue
        # Seen at a low angle, a round shadow is half as tall as it is wide.
        thickness = max(round(1.5 * radius), 1)
        cv2.line(shade, points[part.start], points[part.end], 255, thickness, cv2.LINE_AA, shift=4)


@lru_cache(maxsize=1)
def _noise_tile(seed: int) -> np.ndarray:
    """Sensor noise int8 (tile, tile, 3), partly the same in all colours."""
    rng = np.random.default_rng([seed, 3])
    size = (NOISE_TILE, NOISE_TILE)
    grey = rng.standard_normal((*size, 1), np.float32)
    colour = rng.standard_normal((*size, 3), np.float32)
    return np.rint(np.clip(NOISE * (0.8 * grey + 0.6 * colour), -100, 100)).astype(np.int8)


def noisy(image: np.ndarray, clip: PlazaClip, frame: int) -> np.ndarray:
    """A frame as the sensor gives it: with noise that is new in every frame."""
    tile = _noise_tile(clip.seed)
    rng = np.random.default_rng([clip.seed, SPLITS[clip.split], clip.number, frame, 4])
    rows, columns = (
        np.arange(size) + offset for size, offset in zip(image.shape, rng.integers(NOISE_TILE, size=2), strict=False)
    )
    noise = tile.take(rows, axis=0, mode="wrap").take(columns, axis=1, mode="wrap")
    filmed: np.ndarray = cv2.add(image, noise, dtype=cv2.CV_8U)
    return filmed
