"""The frame renderer: people and street furniture drawn back to front, with shadows and sensor noise."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from features.plaza.actors import SPLITS, Actor, PlazaClip
from features.plaza.body import ProjectedPart
from features.plaza.camera import CropWindow
from features.plaza.scene import SUN, Occluder, render_scene

# Values in the ID map: 0 for the background, FURNITURE for furniture, otherwise PARTS * track + part index.
PARTS = 64
FURNITURE = 1
# Standard deviation of the sensor noise, in gray levels.
NOISE = 2.0
NOISE_TILE = 512


Layer = tuple[Actor, list[ProjectedPart]] | Occluder


@dataclass(frozen=True)
class RenderedFrame:
    """A rendered frame and the people in it.

    people    every person in the clip, with their parts projected into the camera image
    image     uint8 (h, w, 3) RGB
    identity  int32 (h, w): the ID map, which tells what is visible at each pixel
    whole     track ID -> bool (h, w): the amodal mask (before occlusion) of each person in the frame
    window    the crop of the camera image that the frame shows
    """

    people: tuple[tuple[Actor, list[ProjectedPart]], ...]
    image: np.ndarray
    identity: np.ndarray
    whole: Mapping[int, np.ndarray]
    window: CropWindow


def sort_layers(clip: PlazaClip, frame: int) -> tuple[list[Layer], tuple[tuple[Actor, list[ProjectedPart]], ...]]:
    """Return people and furniture sorted back to front, and separately the people sorted by track ID."""
    people = tuple((actor, actor.drawn(frame)) for actor in clip.actors)
    upright: list[tuple[float, Layer]] = [(piece.y, piece) for piece in render_scene(clip.camera, clip.seed).occluders]
    upright += [(float(actor.positions(np.asarray(frame))[1]), (actor, parts)) for actor, parts in people]
    upright.sort(key=lambda entry: -entry[0])
    return [entry for _, entry in upright], people


def render_frame(clip: PlazaClip, frame: int) -> RenderedFrame:
    """Render one frame, without sensor noise."""
    window = clip.window(frame)
    image = _background_with_shadows(clip, frame)
    identity = np.zeros(image.shape[:2], np.int32)
    amodal_masks = {}
    order, people = sort_layers(clip, frame)
    for entry in order:
        _draw_layer(entry, identity, image)
        if not isinstance(entry, Occluder):
            mask = person_mask(window.of(identity), entry[0].track)
            if mask.any():
                amodal_masks[entry[0].track] = mask
    return RenderedFrame(people, window.of(image), window.of(identity), amodal_masks, window)


def person_mask(identity: np.ndarray, track: int) -> np.ndarray:
    """Return the bool (h, w) mask of one person in an ID map."""
    return np.asarray((identity >= PARTS * track) & (identity < PARTS * (track + 1)))


def anomaly_mask(clip: PlazaClip, frame: int) -> np.ndarray:
    """Return the bool (h, w) mask of the visible anomalous people, without rendering colors."""
    identity = np.zeros((clip.camera.height, clip.camera.width), np.int32)
    window = clip.window(frame)
    abnormal = [actor for actor in clip.actors if actor.abnormal(frame)]
    if not abnormal:
        return window.of(identity).astype(bool)
    order, _ = sort_layers(clip, frame)
    first = next(n for n, entry in enumerate(order) if not isinstance(entry, Occluder) and entry[0] in abnormal)
    for entry in order[first:]:
        _draw_layer(entry, identity, None)
    return np.asarray(np.any([person_mask(window.of(identity), actor.track) for actor in abnormal], axis=0))


def _draw_layer(entry: Layer, identity: np.ndarray, image: np.ndarray | None) -> None:
    """Draw a person or a piece of furniture on top. If `image` is None, update only the ID map."""
    if isinstance(entry, Occluder):
        _composite(image, identity, entry.picture, entry.x0, entry.y0, FURNITURE)
        return
    actor, parts = entry
    for number in sorted(range(len(parts)), key=lambda part: -parts[part].depth):
        _draw_part(image, identity, parts[number], PARTS * actor.track + number)


def _draw_part(image: np.ndarray | None, identity: np.ndarray, projected: ProjectedPart, number: int) -> None:
    """Warp a body part's texture into the image, if there is one, and write `number` into the identity map."""
    height, width = identity.shape
    x1, y1, x2, y2 = projected.extent().tolist()
    left, top = max(math.floor(x1) - 1, 0), max(math.floor(y1) - 1, 0)
    right, bottom = min(math.ceil(x2) + 2, width), min(math.ceil(y2) + 2, height)
    if left >= right or top >= bottom:
        return
    matrix = projected.matrix - [[0, 0, left], [0, 0, top]]
    size = (right - left, bottom - top)
    warped = cv2.warpAffine(projected.part.patch.picture, matrix, size, flags=cv2.INTER_LINEAR)
    _composite(image, identity, warped, left, top, number)


def _composite(
    image: np.ndarray | None, identity: np.ndarray, sprite: np.ndarray, left: int, top: int, number: int
) -> None:
    """Alpha-composite a premultiplied sprite. A pixel takes the sprite's ID if it is at least half covered."""
    region = np.s_[top : top + sprite.shape[0], left : left + sprite.shape[1]]
    alpha = sprite[..., 3:]
    if image is not None:
        behind = image[region].astype(np.uint16) * (255 - alpha.astype(np.uint16))
        image[region] = sprite[..., :3] + ((behind + 127) // 255).astype(np.uint8)
    identity[region][alpha[..., 0] >= 128] = number


def _background_with_shadows(clip: PlazaClip, frame: int) -> np.ndarray:
    """Return the background with everyone's shadows, uint8 (h, w, 3)."""
    background = render_scene(clip.camera, clip.seed)
    shade = np.zeros_like(background.shade)
    for actor in clip.actors:
        _cast_shadow(shade, actor, frame)
    shade = cv2.max(cv2.GaussianBlur(shade, (3, 3), 0), background.shade)
    weight = cv2.merge([shade, shade, shade]).astype(np.uint16)
    mixed: np.ndarray = background.lit * (255 - weight) + background.shaded * weight
    return np.asarray(((mixed + 127) // 255).astype(np.uint8))


def _cast_shadow(shade: np.ndarray, actor: Actor, frame: int) -> None:
    """Project each body part onto the ground along the sun's rays and add it to `shade`."""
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
        # At this low viewing angle, a round shadow is half as tall as it is wide.
        thickness = max(round(1.5 * radius), 1)
        cv2.line(shade, points[part.start], points[part.end], 255, thickness, cv2.LINE_AA, shift=4)


@lru_cache(maxsize=1)
def _noise_tile(seed: int) -> np.ndarray:
    """Return a tile of sensor noise, int8 (tile, tile, 3), partly correlated across color channels."""
    rng = np.random.default_rng([seed, 3])
    size = (NOISE_TILE, NOISE_TILE)
    grey = rng.standard_normal((*size, 1), np.float32)
    colour = rng.standard_normal((*size, 3), np.float32)
    return np.rint(np.clip(NOISE * (0.8 * grey + 0.6 * colour), -100, 100)).astype(np.int8)


def add_sensor_noise(image: np.ndarray, clip: PlazaClip, frame: int) -> np.ndarray:
    """Add sensor noise, which differs from frame to frame."""
    tile = _noise_tile(clip.seed)
    rng = np.random.default_rng([clip.seed, SPLITS[clip.split], clip.number, frame, 4])
    rows, columns = (
        np.arange(size) + offset for size, offset in zip(image.shape, rng.integers(NOISE_TILE, size=2), strict=False)
    )
    noise = tile.take(rows, axis=0, mode="wrap").take(columns, axis=1, mode="wrap")
    result: np.ndarray = cv2.add(image, noise, dtype=cv2.CV_8U)
    return result
