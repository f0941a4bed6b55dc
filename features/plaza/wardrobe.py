"""The appearance of people: textured patches for limbs, clothes, heads and bicycles.

Each patch is generated once per person and then moved with its limb by an affine map, so the motion of every pixel is
known exactly.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np



def paint(colour: Sequence[float] | Sequence[Sequence[float]]) -> np.ndarray:
    """Convert an RGB color to float32 (3,), or a palette to (n, 3)."""
    return np.array(colour, np.float32)


def as_bytes(picture: np.ndarray) -> np.ndarray:
    """Round and clip an image to uint8."""
    rounded: np.ndarray = np.rint(np.clip(picture, 0, 255)).astype(np.uint8)
    return rounded


def clouds(shape: tuple[int, ...], rng: np.random.Generator, sigma: float = 9.0) -> np.ndarray:
    """Return float32 Gaussian noise, smoothed over `sigma` pixels, with mean 0 and standard deviation 1."""
    blurred: np.ndarray = cv2.GaussianBlur(rng.standard_normal(shape).astype(np.float32), (0, 0), sigma)
    blurred /= blurred.std() + 1e-6
    return blurred


def by_cell(rng: np.random.Generator, *cells: np.ndarray) -> np.ndarray:
    """Return a random value in [0, 1) for each point, constant within a grid cell."""
    table = rng.random((256, 256)).astype(np.float32)
    first, second = (cell.astype(np.int64) % 256 for cell in cells)
    picked: np.ndarray = table[first, second]
    return picked


HOUSES_METRES = 21.0
HOUSES = ((226, 196, 146), (204, 132, 96), (232, 214, 182), (188, 154, 120), (214, 168, 112), (172, 178, 168))
SHUTTERS = ((74, 104, 84), (96, 66, 52), (84, 104, 132), (120, 52, 48))
AWNINGS = ((176, 52, 48), (46, 96, 84), (210, 152, 54), (60, 84, 136))


def paving(x: np.ndarray, y: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Return the colors (n, 3) of the ground at (x, y): slabs in running bond, dark bands and a round mosaic."""
    row = np.floor(y / 0.55)
    shifted = x / 0.9 + 0.5 * (row % 2)
    column = np.floor(shifted)
    tone = 0.84 + 0.26 * by_cell(rng, row, column)
    warm = by_cell(rng, column, row)[:, None]
    stone = paint((196, 182, 162)) * (1 - warm) + paint((172, 168, 166)) * warm
    inside = np.minimum(np.abs(shifted - column - 0.5), 0.5)
    joint = (inside > 0.465) | (np.abs(y / 0.55 - row - 0.5) > 0.45)
    band = (np.abs((y - 8.2) % 6.0) < 0.34) | (np.abs((x + 3.3) % 6.6) < 0.34)
    stone = np.where(band[:, None], paint((148, 106, 86)), stone) * tone[:, None]
    stone = _mosaic(stone, x + 0.6, y - 13.0, rng)
    grain = 1 + 0.05 * (by_cell(rng, np.floor(x * 14), np.floor(y * 14))[:, None] * 2 - 1)
    near_wall = np.clip((HOUSES_METRES - y) / 1.4, 0.55, 1)[:, None]
    return np.where(joint[:, None], stone * 0.72, stone) * grain * near_wall


def _mosaic(stone: np.ndarray, x: np.ndarray, y: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    radius, angle = np.hypot(x, y), np.arctan2(y, x)
    cell = by_cell(rng, np.floor(radius / 0.16), np.floor(angle * np.maximum(radius, 0.2) / 0.16))[:, None]
    rays = (np.cos(angle * 8) > np.abs(radius - 1.5) / 1.5 * 2 - 1) & (radius < 2.5)
    ring = (np.abs(radius - 2.75) < 0.16) | (radius < 0.45)
    inlay = np.where(rays[:, None], paint((206, 168, 104)), paint((120, 132, 138)))
    inlay = np.where(ring[:, None], paint((112, 62, 52)), inlay) * (0.78 + 0.40 * cell)
    return np.where((radius < 2.95)[:, None], inlay, stone)


def houses(x: np.ndarray, z: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Return the colors (n, 3) of the facades at (x, z): doors, shop windows, awnings and shuttered windows."""
    width = 3.6
    house = np.floor((x + 60) / width)
    across = (x + 60) / width - house
    pick = by_cell(rng, house, house * 0)
    wall = paint(HOUSES)[(house % len(HOUSES)).astype(int)] * (0.9 + 0.14 * pick[:, None])
    colours = wall * (1 + 0.06 * (by_cell(rng, np.floor(x * 9), np.floor(z * 9))[:, None] - 0.5))
    colours = _ground_floor(colours, across, z, pick, house)
    colours = _upper_floor(colours, across, z, house)
    colours = np.where((np.abs(z - 3.02) < 0.07)[:, None], wall * 0.72, colours)
    colours = np.where((np.minimum(across, 1 - across) < 0.012)[:, None], colours * 0.7, colours)
    return np.where((z < 0.35)[:, None], paint((128, 120, 114)), colours)


def _ground_floor(
    colours: np.ndarray, across: np.ndarray, z: np.ndarray, pick: np.ndarray, house: np.ndarray
) -> np.ndarray:
    door = (np.abs(across - 0.80) < 0.10) & (z < 2.15)
    shop = (np.abs(across - 0.36) < 0.25) & (z > 0.55) & (z < 2.1)
    glass = paint((92, 112, 122)) + 36 * np.sin(across * 47 + z * 3)[:, None] * paint((1, 1, 0.9))
    goods = (np.sin(across * 90) * np.sin(z * 14) > 0.35)[:, None] & (z < 1.2)[:, None]
    colours = np.where(shop[:, None], np.where(goods, paint((206, 170, 110)), glass), colours)
    colours = np.where(door[:, None], paint(SHUTTERS)[(house * 3 % 4).astype(int)] * 0.85, colours)
    frame = (np.abs(np.abs(across - 0.36) - 0.25) < 0.012) & (z < 2.1)
    colours = np.where(frame[:, None], paint((82, 66, 54)), colours)
    awning = (np.abs(across - 0.36) < 0.30) & (z > 1.95) & (z < 2.6) & (pick > 0.2)
    cloth = np.where(
        (np.sin(across * 75) > 0)[:, None], paint(AWNINGS)[(house % 4).astype(int)], paint((238, 232, 220))
    )
    return np.where(awning[:, None], cloth * (0.72 + 0.4 * (z - 1.95))[:, None], colours)


def _upper_floor(colours: np.ndarray, across: np.ndarray, z: np.ndarray, house: np.ndarray) -> np.ndarray:
    for centre in (0.27, 0.73):
        offset = np.abs(across - centre)
        tall = (z > 3.45) & (z < 5.0)
        shutter = (offset < 0.135) & tall
        louvre = (0.86 + 0.14 * np.sign(np.sin(z * 40)))[:, None]
        colours = np.where(shutter[:, None], paint(SHUTTERS)[(house % 4).astype(int)] * louvre, colours)
        colours = np.where(((offset < 0.07) & tall)[:, None], paint((70, 82, 94)), colours)
    return colours


SKIN = ((236, 196, 168), (222, 172, 138), (196, 142, 106), (150, 102, 74), (108, 72, 54))
HAIR = ((46, 34, 28), (92, 62, 40), (150, 108, 62), (206, 172, 112), (60, 58, 60), (168, 166, 164), (120, 50, 30))
TOPS = (
    *((178, 44, 48), (34, 82, 148), (232, 226, 214), (226, 170, 52), (52, 112, 84), (92, 60, 110)),
    *((40, 44, 54), (216, 116, 74), (122, 168, 194), (158, 152, 142), (196, 108, 140), (68, 132, 138)),
)
BOTTOMS = ((44, 56, 86), (36, 36, 42), (92, 84, 74), (170, 150, 120), (70, 84, 60), (110, 112, 120), (62, 44, 40))
SHOES = ((36, 32, 32), (92, 62, 40), (226, 226, 226), (150, 40, 44))
BAGS = ((58, 96, 66), (150, 84, 40), (40, 60, 104), (176, 52, 52), (60, 56, 60))
PATTERNS = ("plain", "plain", "stripes", "check", "yoke")
RUBBER, STEEL = (38, 38, 40), (196, 60, 40)

Colour = tuple[int, int, int]


@dataclass(frozen=True)
class Patch:
    """The texture of a rigid part: a capsule from `start` to `end` on row `axis`, or a wheel (start = end).

    picture   uint8 (h, w, 4) premultiplied RGBA
    radii     radius at the start and at the end, in patch pixels
    """

    picture: np.ndarray
    start: float
    end: float
    axis: float
    radii: tuple[float, float]


@dataclass(frozen=True)
class Look:
    """A person's colors and clothing, sampled from the palettes."""

    skin: Colour
    hair: Colour
    top: Colour
    second: Colour
    bottom: Colour
    shoes: Colour
    bag: Colour | None
    pattern: str
    sleeves: bool
    coat: bool
    hat: bool

    @classmethod
    def draw(cls, rng: np.random.Generator, sporty: bool = False) -> "Look":
        """Sample a random appearance. A `sporty` person has short sleeves, and no coat or bag."""

        def one_of(palette: tuple[Colour, ...]) -> Colour:
            return palette[int(rng.integers(len(palette)))]

        top, second = one_of(TOPS), one_of(TOPS)
        return cls(
            skin=one_of(SKIN),
            hair=one_of(HAIR),
            top=top,
            second=second if second != top else (240, 236, 226),
            bottom=one_of(BOTTOMS),
            shoes=one_of(SHOES),
            bag=one_of(BAGS) if rng.random() < 0.4 and not sporty else None,
            pattern=PATTERNS[int(rng.integers(len(PATTERNS)))],
            sleeves=bool(rng.random() < 0.6) and not sporty,
            coat=bool(rng.random() < 0.25) and not sporty,
            hat=bool(rng.random() < 0.15),
        )


def capsule(
    length: float, radii: tuple[float, float], colour: Colour, rng: np.random.Generator,
    pattern: str, second: Colour, cloth: float,
) -> Patch:  # fmt: skip
    """Create the patch of a limb `length` pixels long, shaded as a cylinder. `cloth` is the grain's contrast."""
    patch, along, across = _outline(length, radii)
    colours = np.broadcast_to(paint(colour), (*along.shape, 3)).copy()
    colours[_pattern(pattern, along, across)] = second
    return _fill_patch(patch, colours, _cylinder(across), rng, cloth)


def _outline(length: float, radii: tuple[float, float]) -> tuple[Patch, np.ndarray, np.ndarray]:
    """Return an alpha-only patch, and each pixel's position along it (0 to 1) and across it (-1 to 1)."""
    pad, widest = 2.0, max(radii)
    start, axis = pad + radii[0], pad + widest
    shape = int(np.ceil(2 * axis)) + 1, int(np.ceil(length + sum(radii) + 2 * pad)) + 1
    rows, columns = np.indices(shape, dtype=np.float32)
    beyond = columns - start
    along = np.clip(beyond / max(length, 1e-6), 0, 1)
    radius = radii[0] + (radii[1] - radii[0]) * along
    across = (rows - axis) / radius
    outside = np.hypot(beyond - along * length, rows - axis) - radius
    alpha = np.clip(0.5 - outside, 0, 1)
    rgba = np.zeros((*shape, 4), np.uint8)
    rgba[..., 3] = np.rint(alpha * 255)
    return Patch(rgba, start, start + length, axis, radii), along, across


def _cylinder(across: np.ndarray) -> np.ndarray:
    """Return the shading of a cylinder lit from the front and slightly from one side."""
    facing = np.sqrt(np.clip(1 - across**2, 0, 1))
    light: np.ndarray = 0.62 + 0.42 * facing - 0.08 * across
    return light


def _pattern(pattern: str, along: np.ndarray, across: np.ndarray) -> np.ndarray:
    """Return a bool mask of the pixels that take the second color."""
    second: np.ndarray = np.zeros(along.shape, bool)
    if pattern == "stripes":
        second = np.sin(2 * np.pi * along * 4.5) > 0.45
    elif pattern == "check":
        second = (np.sin(2 * np.pi * along * 3.5) > 0.2) ^ (np.sin(np.pi * across * 2.2) > 0.2)
    elif pattern == "yoke":
        second = along > 0.62
    return second


def _fill_patch(patch: Patch, colours: np.ndarray, light: np.ndarray, rng: np.random.Generator, grain: float) -> Patch:
    cloth = _grain(light.shape, rng)
    lit = np.clip(colours * (light * (1 + grain * cloth))[..., None], 0, 255)
    patch.picture[..., :3] = np.rint(lit * (patch.picture[..., 3:] / 255.0))
    return patch


def _grain(shape: tuple[int, ...], rng: np.random.Generator) -> np.ndarray:
    """Return two-scale noise with mean 0 and standard deviation 1, which gives optical flow texture to track."""
    fine, coarse = (
        cv2.GaussianBlur(rng.standard_normal(shape).astype(np.float32), (0, 0), sigma, borderType=cv2.BORDER_REFLECT)
        for sigma in (0.9, 2.6)
    )
    grain: np.ndarray = 0.55 * fine / (fine.std() + 1e-6) + 0.65 * coarse / (coarse.std() + 1e-6)
    return grain


def head(size: float, look: Look, aside: float, ahead: float, rng: np.random.Generator) -> Patch:
    """Create the patch of a head, `size` pixels from chin to crown.

    `aside` and `ahead` are the components of the gaze direction toward the image's right and toward the camera.
    """
    radius = 0.37 * size
    patch, along, across = _outline(size - 2 * radius, (radius * 0.92, radius))
    height = (np.indices(along.shape, dtype=np.float32)[1] - patch.start + radius) / size
    face = (np.hypot((across - 0.75 * aside) / 0.95, (height - 0.36) / 0.40) < 1) & (ahead > -0.35)
    colours = np.where(face[..., None], paint(look.skin), paint(look.hair)).astype(np.float32)
    eyes = (np.abs(height - 0.5) < 0.07) & (np.abs(np.abs(across - 0.62 * aside) - 0.34) < 0.14)
    colours[eyes & face] = (58, 40, 36)
    if look.hat:
        colours[height > 0.66] = look.second
    neck = (height < 0.1) & (np.abs(across) < 0.6)
    colours[neck] = look.skin
    return _fill_patch(patch, colours, _cylinder(across), rng, 0.05)


def wheel(radius: float, rng: np.random.Generator) -> Patch:
    """Create the side view of a bicycle wheel of `radius` pixels: tire, rim, spokes and reflector."""
    size = int(np.ceil(2 * (radius + 2))) + 1
    centre = (size - 1) / 2
    rows, columns = np.indices((size, size), dtype=np.float32) - centre
    distance, angle = np.hypot(rows, columns), np.arctan2(rows, columns)
    tyre = np.clip(1.5 - np.abs(distance - radius * 0.94) / (0.055 * radius), 0, 1)
    spokes = np.clip(1.2 - np.abs(np.sin(angle * 4)) * distance / 1.1, 0, 1) * (distance < radius * 0.9) * 0.55
    hub = np.clip(0.09 * radius + 0.7 - distance, 0, 1)
    alpha = np.clip(np.maximum(np.maximum(tyre, spokes), hub), 0, 1)
    colours = np.where((tyre > 0.3)[..., None], paint(RUBBER), paint((176, 178, 182))).astype(np.float32)
    reflector = (np.hypot(rows - 0.45 * radius, columns) < max(0.11 * radius, 0.9)) & (distance < radius * 0.8)
    colours[reflector], alpha[reflector] = (240, 150, 40), 1
    rgba = np.zeros((size, size, 4), np.uint8)
    rgba[..., 3] = np.rint(alpha * 255)
    patch = Patch(rgba, centre, centre, centre, (radius, radius))
    return _fill_patch(patch, colours, np.ones_like(distance), rng, 0.08)
