"""The static scene: ground, houses, street furniture and its shadows, rendered once per camera and seed.

The background is ray cast with several rays per pixel and colored by procedural textures in world coordinates, so it is
detailed at every distance and does not flicker. People pass in front of and behind a kiosk, lamps, a tree and planters.
"""

from dataclasses import dataclass
from functools import lru_cache

import cv2
import numpy as np

from features.plaza.camera import MAST_METRES, Camera
from features.plaza.texture import HOUSES_METRES, as_colour, facade_texture, paving_texture, smooth_noise, to_uint8

# Supersampling factor for furniture.
FURNITURE_OVERSAMPLING = 4
# Horizontal travel of a sun ray per meter of descent: to the right and slightly away from the camera.
SUN = (0.72, 0.16)


@dataclass(frozen=True)
class Furniture:
    """A piece of street furniture at (x, y) and the radius of its footprint, in meters."""

    kind: str
    x: float
    y: float
    radius: float


FURNITURE = (
    Furniture("kiosk", 3.1, 12.6, 1.25),
    Furniture("lamp", -1.9, 9.2, 0.12),
    Furniture("lamp", 6.2, 17.4, 0.12),
    Furniture("tree", -4.9, 13.8, 0.75),
    Furniture("planter", 0.2, 17.0, 0.5),
    Furniture("planter", -6.6, 18.0, 0.5),
)


@dataclass(frozen=True)
class Occluder:
    """A rendered piece of furniture. People farther away than `y` pass behind it.

    picture   uint8 (h, w, 4) premultiplied RGBA, starting at column `x0` and row `y0`
    """

    y: float
    x0: int
    y0: int
    picture: np.ndarray


def cast_shadow(shade: np.ndarray, piece: Furniture, camera: Camera) -> None:
    """Add the shadow of a piece of furniture to `shade` by sweeping its blocks along the sun's rays."""
    blocks = {
        "kiosk": ((0.0, 2.5, 1.0),),
        "lamp": ((0.0, 3.4, 0.07), (3.0, 3.5, 0.22)),
        "tree": ((0.0, 1.7, 0.11), (1.5, 3.4, 1.1)),
        "planter": ((0.0, 0.55, 0.42), (0.5, 1.15, 0.5)),
    }[piece.kind]
    turn = np.linspace(0, 2 * np.pi, 24)
    for low, high, radius in blocks:
        rim = np.stack([np.cos(turn), np.sin(turn)], axis=1) * radius + [piece.x, piece.y]
        ground = np.concatenate([rim + np.multiply(SUN, low), rim + np.multiply(SUN, high)])
        image, _ = camera.project(np.column_stack([ground, np.zeros(len(ground))]))
        hull = cv2.convexHull(np.rint(image * 16).astype(np.int32))
        cv2.fillConvexPoly(shade, hull, 255, cv2.LINE_AA, shift=4)


class FurnitureCanvas:
    """A supersampled canvas for one piece of furniture.

    Coordinates are in meters from the base of the piece. There is no lighting model: callers shade the colors.
    """

    def __init__(self, camera: Camera, piece: Furniture) -> None:
        self.camera, self.piece = camera, piece
        self.colour = np.zeros(
            (camera.height * FURNITURE_OVERSAMPLING, camera.width * FURNITURE_OVERSAMPLING, 3), np.uint8
        )
        self.alpha = np.zeros(self.colour.shape[:2], np.uint8)

    def polygon(self, points: list[tuple[float, float, float]], colour: tuple[float, ...]) -> None:
        """Fill a polygon. Points are meters to the right of, behind and above the base of the piece."""
        world = np.add(points, [self.piece.x, self.piece.y, 0.0])
        image, _ = self.camera.project(world)
        corners = np.rint((image + 0.5) * FURNITURE_OVERSAMPLING).astype(np.int32)
        cv2.fillPoly(self.colour, [corners], colour, cv2.LINE_8)
        cv2.fillPoly(self.alpha, [corners], 255, cv2.LINE_8)

    def blob(self, point: tuple[float, float, float], radius: float, colour: tuple[float, ...]) -> None:
        """Fill a sphere of `radius` meters."""
        image, depth = self.camera.project(np.add(point, [self.piece.x, self.piece.y, 0.0]))
        centre = tuple(int(value) for value in np.rint((image + 0.5) * FURNITURE_OVERSAMPLING))
        pixels = max(round(radius * self.camera.focal / float(depth) * FURNITURE_OVERSAMPLING), 1)
        cv2.circle(self.colour, centre, pixels, colour, cv2.FILLED)
        cv2.circle(self.alpha, centre, pixels, 255, cv2.FILLED)

    def occluder(self, rng: np.random.Generator) -> Occluder:
        """Add slight grain and downsample the canvas to the frame's resolution."""
        size = (self.camera.width, self.camera.height)
        grained = self.colour * (1 + 0.04 * smooth_noise(self.alpha.shape, rng, 3.0))[..., None]
        weight = (self.alpha > 0)[..., None]
        colour = cv2.resize((np.clip(grained, 0, 255) * weight).astype(np.float32), size, interpolation=cv2.INTER_AREA)
        alpha = cv2.resize(self.alpha.astype(np.float32), size, interpolation=cv2.INTER_AREA)
        rows, columns = np.flatnonzero(alpha.any(axis=1)), np.flatnonzero(alpha.any(axis=0))
        if not rows.size:
            return Occluder(self.piece.y, 0, 0, np.zeros((0, 0, 4), np.uint8))
        inside = np.s_[rows[0] : rows[-1] + 1, columns[0] : columns[-1] + 1]
        sprite = to_uint8(np.dstack([colour, alpha])[inside])
        return Occluder(self.piece.y, int(columns[0]), int(rows[0]), sprite)


def _draw_box(canvas: FurnitureCanvas, half: float, low: float, high: float, colour: tuple[int, int, int]) -> None:
    """Draw a box: the visible side, the front and the top."""
    front, back = -half, half
    side_x = half if canvas.piece.x < 0 else -half
    side = np.multiply(colour, 0.66 if side_x > 0 else 1.1).clip(0, 255)
    canvas.polygon(
        [(side_x, front, low), (side_x, back, low), (side_x, back, high), (side_x, front, high)], tuple(side)
    )
    canvas.polygon([(-half, front, low), (half, front, low), (half, front, high), (-half, front, high)], colour)
    top = tuple(np.multiply(colour, 1.2).clip(0, 255))
    canvas.polygon([(-half, front, high), (half, front, high), (half, back, high), (-half, back, high)], top)


def _draw_kiosk(canvas: FurnitureCanvas, rng: np.random.Generator) -> None:
    _draw_box(canvas, 0.9, 0.0, 2.15, (70, 108, 92))
    for left, right, colour in ((-0.78, -0.02, (60, 72, 74)), (0.06, 0.78, (74, 86, 86))):
        canvas.polygon([(left, -0.91, 1.0), (right, -0.91, 1.0), (right, -0.91, 1.75), (left, -0.91, 1.75)], colour)
    for number in range(16):
        x, z = -0.72 + 0.1 * number, 1.02 + 0.42 * rng.random()
        cover = tuple(float(value) for value in rng.integers(70, 250, 3))
        canvas.polygon([(x, -0.92, 1.02), (x + 0.08, -0.92, 1.02), (x + 0.08, -0.92, z), (x, -0.92, z)], cover)
    canvas.polygon([(-0.9, -0.92, 0.86), (0.9, -0.92, 0.86), (0.9, -0.92, 0.98), (-0.9, -0.92, 0.98)], (214, 196, 150))
    for stripe in range(10):
        left, right = -1.1 + 0.22 * stripe, -0.88 + 0.22 * stripe
        colour = (196, 58, 50) if stripe % 2 else (240, 234, 222)
        canvas.polygon([(left, -1.3, 1.95), (right, -1.3, 1.95), (right, -0.8, 2.5), (left, -0.8, 2.5)], colour)
    roof = [(-1.1, -0.8, 2.5), (1.1, -0.8, 2.5), (0.9, 0.9, 2.62), (-0.9, 0.9, 2.62)]
    canvas.polygon(roof, (150, 66, 56))


def _draw_lamp(canvas: FurnitureCanvas, rng: np.random.Generator) -> None:
    iron = (48, 54, 56)
    canvas.polygon([(-0.13, 0, 0), (0.13, 0, 0), (0.09, 0, 0.5), (-0.09, 0, 0.5)], iron)
    canvas.polygon([(-0.055, 0, 0.4), (0.055, 0, 0.4), (0.04, 0, 3.1), (-0.04, 0, 3.1)], iron)
    canvas.polygon([(-0.03, 0, 0.4), (-0.005, 0, 0.4), (-0.005, 0, 3.1), (-0.025, 0, 3.1)], (104, 112, 112))
    canvas.polygon([(-0.10, 0, 3.1), (0.10, 0, 3.1), (0.16, 0, 3.5), (-0.16, 0, 3.5)], (250, 236, 190))
    canvas.polygon([(-0.2, 0, 3.5), (0.2, 0, 3.5), (0, 0, 3.75)], iron)


def _draw_tree(canvas: FurnitureCanvas, rng: np.random.Generator) -> None:
    _draw_box(canvas, 0.55, 0.0, 0.45, (150, 128, 106))
    canvas.polygon([(-0.1, 0, 0.4), (0.1, 0, 0.4), (0.07, 0, 2.0), (-0.07, 0, 2.0)], (92, 72, 56))
    _draw_leaves(canvas, rng, count=260, low=1.5, high=3.3, spread=1.05, size=0.15)


def _draw_planter(canvas: FurnitureCanvas, rng: np.random.Generator) -> None:
    _draw_box(canvas, 0.42, 0.0, 0.55, (158, 96, 70))
    _draw_leaves(canvas, rng, count=110, low=0.55, high=1.1, spread=0.5, size=0.09)
    for _ in range(14):
        x, z = 0.8 * (rng.random() - 0.5), 0.65 + 0.4 * rng.random()
        canvas.blob((x, -0.45, z), 0.045, (226, 84, 104) if rng.random() < 0.6 else (244, 212, 90))


def _draw_leaves(
    canvas: FurnitureCanvas, rng: np.random.Generator, count: int, low: float, high: float, spread: float, size: float
) -> None:
    """Draw foliage as a ball of blobs, dark ones first and brighter toward the sun at the upper left."""
    middle, tall = (low + high) / 2, (high - low) / 2
    for number in range(count):
        angle = 2 * np.pi * rng.random()
        reach = np.sqrt(rng.random())
        x, z = spread * reach * np.cos(angle), middle + tall * reach * np.sin(angle)
        sunny = (
            0.55 + 0.45 * number / count + 0.18 * (z - middle) / tall - 0.12 * x / spread + 0.2 * (rng.random() - 0.5)
        )
        colour = tuple(float(value) for value in np.clip(np.multiply((96, 132, 62), sunny), 0, 255))
        canvas.blob((x, -0.2, z), size * (0.6 + 0.7 * rng.random()), colour)


RAYS_PER_AXIS = 4
# RGB gain in the shade, which is slightly bluer than sunlight.
SHADE = (0.52, 0.535, 0.57)


@dataclass(frozen=True)
class Scene:
    """The empty plaza: `lit` and `shaded` uint8 (h, w, 3), and the furniture's shadows `shade` uint8 (h, w)."""

    lit: np.ndarray
    shaded: np.ndarray
    shade: np.ndarray
    occluders: tuple[Occluder, ...]


@lru_cache(maxsize=4)
def render_scene(camera: Camera, seed: int) -> Scene:
    """Render the empty plaza for a camera and a seed."""
    rng = np.random.default_rng([seed, 2])
    lit, ground = _surfaces(camera, rng)
    shaded = np.where(ground[..., None], lit * as_colour(SHADE), lit)
    occluders = []
    for piece in sorted(FURNITURE, key=lambda piece: -piece.y):
        canvas = FurnitureCanvas(camera, piece)
        {"kiosk": _draw_kiosk, "lamp": _draw_lamp, "tree": _draw_tree, "planter": _draw_planter}[piece.kind](
            canvas, rng
        )
        occluders.append(canvas.occluder(rng))
    shade = np.zeros((camera.height, camera.width), np.uint8)
    for piece in FURNITURE:
        cast_shadow(shade, piece, camera)
    soft = cv2.GaussianBlur(shade, (0, 0), camera.height / 200)
    return Scene(to_uint8(lit), to_uint8(shaded), soft, tuple(occluders))


def _surfaces(camera: Camera, rng: np.random.Generator) -> tuple[np.ndarray, np.ndarray]:
    """Ray cast the ground and houses. Return their colors, float32 (h, w, 3), and a bool (h, w) ground mask."""
    rays = camera.rays(RAYS_PER_AXIS)
    right, ahead, up = rays[..., 0], rays[..., 1], rays[..., 2]
    with np.errstate(divide="ignore"):
        reach = np.where(up < 0, -MAST_METRES / up, np.inf)
    wall = HOUSES_METRES / ahead
    is_ground = reach < wall
    colours = np.empty(rays.shape, np.float32)
    x, y = right * np.minimum(reach, wall), ahead * np.minimum(reach, wall)
    colours[is_ground] = paving_texture(x[is_ground], y[is_ground], rng)
    height = MAST_METRES + up * wall
    colours[~is_ground] = facade_texture(x[~is_ground], height[~is_ground], rng)
    colours *= (1 + 0.05 * smooth_noise(colours.shape[:2], rng))[..., None]
    size = (camera.width, camera.height)
    image = cv2.resize(colours, size, interpolation=cv2.INTER_AREA)
    image *= (1 + 0.035 * smooth_noise(image.shape[:2], rng, 0.8))[..., None]
    return image, cv2.resize(is_ground.astype(np.float32), size, interpolation=cv2.INTER_AREA) > 0.5
