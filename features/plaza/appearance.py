"""The appearance of people: textured patches for limbs, clothes, heads and bicycles.

Each patch is generated once per person and then moved with its limb by an affine map, so the motion of every pixel is
known exactly.
"""

from dataclasses import dataclass

import cv2
import numpy as np

from features.plaza.texture import as_colour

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
class TexturePatch:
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
class Appearance:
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
    def draw(cls, rng: np.random.Generator, sporty: bool = False) -> Appearance:
        """Sample a random appearance. A `sporty` person has short sleeves, and no coat or bag."""

        def one_of(palette: tuple[Colour, ...]) -> Colour:
            """Pick a random colour from a palette."""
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


def capsule_patch(
    length: float, radii: tuple[float, float], colour: Colour, rng: np.random.Generator,
    pattern: str, second: Colour, cloth: float,
) -> TexturePatch:  # fmt: skip
    """Create the patch of a limb `length` pixels long, shaded as a cylinder. `cloth` is the grain's contrast."""
    patch, along, across = _outline(length, radii)
    colours = np.broadcast_to(as_colour(colour), (*along.shape, 3)).copy()
    colours[_pattern(pattern, along, across)] = second
    return _fill_patch(patch, colours, _cylinder(across), rng, cloth)


def _outline(length: float, radii: tuple[float, float]) -> tuple[TexturePatch, np.ndarray, np.ndarray]:
    """Return an alpha-only patch, and each pixel's position along it (0 to 1) and across it (-1 to 1)."""
    pad = 2.0
    widest = max(radii)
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
    return TexturePatch(rgba, start, start + length, axis, radii), along, across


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


def _fill_patch(
    patch: TexturePatch, colours: np.ndarray, light: np.ndarray, rng: np.random.Generator, grain: float
) -> TexturePatch:
    """Paint a texture patch in place with shaded colours and fabric grain, premultiplied by its alpha."""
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


def head_patch(size: float, look: Appearance, aside: float, ahead: float, rng: np.random.Generator) -> TexturePatch:
    """Create the patch of a head, `size` pixels from chin to crown.

    `aside` and `ahead` are the components of the gaze direction toward the image's right and toward the camera.
    """
    radius = 0.37 * size
    patch, along, across = _outline(size - 2 * radius, (radius * 0.92, radius))
    height = (np.indices(along.shape, dtype=np.float32)[1] - patch.start + radius) / size
    face = (np.hypot((across - 0.75 * aside) / 0.95, (height - 0.36) / 0.40) < 1) & (ahead > -0.35)
    colours = np.where(face[..., None], as_colour(look.skin), as_colour(look.hair)).astype(np.float32)
    eyes = (np.abs(height - 0.5) < 0.07) & (np.abs(np.abs(across - 0.62 * aside) - 0.34) < 0.14)
    colours[eyes & face] = (58, 40, 36)
    if look.hat:
        colours[height > 0.66] = look.second
    neck = (height < 0.1) & (np.abs(across) < 0.6)
    colours[neck] = look.skin
    return _fill_patch(patch, colours, _cylinder(across), rng, 0.05)


def wheel_patch(radius: float, rng: np.random.Generator) -> TexturePatch:
    """Create the side view of a bicycle wheel of `radius` pixels: tire, rim, spokes and reflector."""
    size = int(np.ceil(2 * (radius + 2))) + 1
    centre = (size - 1) / 2
    rows, columns = np.indices((size, size), dtype=np.float32) - centre
    distance = np.hypot(rows, columns)
    angle = np.arctan2(rows, columns)
    tyre = np.clip(1.5 - np.abs(distance - radius * 0.94) / (0.055 * radius), 0, 1)
    spokes = np.clip(1.2 - np.abs(np.sin(angle * 4)) * distance / 1.1, 0, 1) * (distance < radius * 0.9) * 0.55
    hub = np.clip(0.09 * radius + 0.7 - distance, 0, 1)
    alpha = np.clip(np.maximum(np.maximum(tyre, spokes), hub), 0, 1)
    colours = np.where((tyre > 0.3)[..., None], as_colour(RUBBER), as_colour((176, 178, 182))).astype(np.float32)
    reflector = (np.hypot(rows - 0.45 * radius, columns) < max(0.11 * radius, 0.9)) & (distance < radius * 0.8)
    colours[reflector], alpha[reflector] = (240, 150, 40), 1
    rgba = np.zeros((size, size, 4), np.uint8)
    rgba[..., 3] = np.rint(alpha * 255)
    patch = TexturePatch(rgba, centre, centre, centre, (radius, radius))
    return _fill_patch(patch, colours, np.ones_like(distance), rng, 0.08)
