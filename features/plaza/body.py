"""The body model: rigid textured parts attached to joints, and their projection into a frame."""

import math
from dataclasses import dataclass

import numpy as np

from features.plaza.appearance import RUBBER, STEEL, Appearance, TexturePatch, capsule_patch, head_patch, wheel_patch
from features.plaza.camera import Camera
from features.plaza.kinematics import ANKLE, HEAD, JOINT_INDEX, WHEEL_METRES

# Textures have a slightly higher resolution than they are displayed at, at the person's mean distance.
TEXTURE_OVERSAMPLING = 1.3
SIDES = ("left", "right")


@dataclass(frozen=True)
class BodyPart:
    """A rigid part from joint `start` to joint `end`. A wheel rotates about `start` in the plane of travel.

    radii     radius at each joint, in meters
    nearer    depth bias toward the camera, in meters; decides which part occludes which
    """

    name: str
    start: int
    end: int
    radii: tuple[float, float]
    patch: TexturePatch
    nearer: float = 0.0
    wheel: bool = False


@dataclass(frozen=True)
class ProjectedPart:
    """A part in one frame. `matrix`, float64 (2, 3), is the affine map from patch to image coordinates."""

    part: BodyPart
    matrix: np.ndarray
    depth: float

    def extent(self) -> np.ndarray:
        """Return the unclipped bounding box x1, y1, x2, y2 of the part, in pixels."""
        patch = self.part.patch
        lows, highs = [], []
        for along, across, offset in self.matrix.tolist():  # x, then y
            start, end = (at * along + patch.axis * across + offset for at in (patch.start, patch.end))
            scale = math.sqrt(along * along + across * across)
            lows.append(min(start - patch.radii[0] * scale, end - patch.radii[1] * scale))
            highs.append(max(start + patch.radii[0] * scale, end + patch.radii[1] * scale))
        return np.array(lows + highs)


class BodyBuilder:
    """A builder for the parts of one person. `stature` is in meters, `fine` in texture pixels per meter."""

    def __init__(self, look: Appearance, stature: float, fine: float, rng: np.random.Generator) -> None:
        self.look, self.stature, self.fine, self.rng = look, stature, fine, rng

    def limb(
        self, name: str, ends: tuple[str, str], length: float, radii: tuple[float, float], colour: tuple[int, int, int],
        nearer: float = 0.0, pattern: str = "plain", cloth: float = 0.13,
    ) -> BodyPart:  # fmt: skip
        """Build a capsule between two joints.

        `length` is a fraction of the stature; `radii` are in meters for a stature of 1.7 m.
        """
        scaled = (radii[0] * self.stature / 1.7, radii[1] * self.stature / 1.7)
        pixels = (scaled[0] * self.fine, scaled[1] * self.fine)
        pixels_long = length * self.stature * self.fine
        patch = capsule_patch(pixels_long, pixels, colour, self.rng, pattern, self.look.second, cloth)
        return BodyPart(name, JOINT_INDEX[ends[0]], JOINT_INDEX[ends[1]], scaled, patch, nearer)

    def dressed(self, aside: float, ahead: float) -> list[BodyPart]:
        """Build all parts except the bicycle. `aside` and `ahead` give the gaze direction (1 and 0 in profile)."""
        look = self.look
        # The torso's radius grows from the side view to the front view.
        girth = 0.115 + 0.055 * abs(ahead)
        parts = [self.limb("neck", ("neck", "chin"), 0.06, (0.052, 0.05), look.skin, cloth=0.05)]
        parts.append(
            self.limb("torso", ("pelvis", "neck"), 0.288, (girth * 0.92, girth * 0.86), look.top, 0.02, look.pattern)
        )
        if look.coat:
            parts += [
                self.limb(f"{s}_tail", (f"{s}_hip", f"{s}_knee"), 0.245, (0.115, 0.1), look.top, 0.03) for s in SIDES
            ]
        if look.bag is not None:
            parts.append(self.limb("bag", ("back", "neck"), 0.13, (0.13, 0.1), look.bag, 0.0, "yoke"))
        for side in SIDES:
            parts += self._limbs_of_side(side)
        tall = HEAD * self.stature
        face = head_patch(tall * 1.12 * self.fine, look, aside, ahead, self.rng)
        parts.append(
            BodyPart("head", JOINT_INDEX["chin"], JOINT_INDEX["crown"], (tall * 0.37, tall * 0.40), face, 0.03)
        )
        return parts

    def _limbs_of_side(self, side: str) -> list[BodyPart]:
        look = self.look
        lower_sleeve = look.top if look.sleeves else look.skin
        return [
            self.limb(f"{side}_thigh", (f"{side}_hip", f"{side}_knee"), 0.245, (0.088, 0.066), look.bottom),
            self.limb(f"{side}_shin", (f"{side}_knee", f"{side}_ankle"), 0.246, (0.062, 0.046), look.bottom),
            self.limb(f"{side}_foot", (f"{side}_ankle", f"{side}_toe"), 0.11, (ANKLE * 1.45, 0.036), look.shoes),
            self.limb(f"{side}_upper_arm", (f"{side}_shoulder", f"{side}_elbow"), 0.186, (0.06, 0.048), look.top, 0.04),
            self.limb(f"{side}_forearm", (f"{side}_elbow", f"{side}_wrist"), 0.146, (0.046, 0.036), lower_sleeve, 0.05),
            self.limb(f"{side}_hand", (f"{side}_wrist", f"{side}_hand"), 0.05, (0.038, 0.034), look.skin, 0.05),
        ]

    def bicycle(self) -> list[BodyPart]:
        """Build the wheels, frame, saddle and handlebar."""
        tubes = (
            *(("bracket", "saddle"), ("bracket", "fork"), ("saddle", "fork"), ("rear_hub", "bracket")),
            *(("rear_hub", "saddle"), ("front_hub", "bars")),
        )
        parts = []
        for hub in ("rear_hub", "front_hub"):
            patch = wheel_patch(WHEEL_METRES * self.fine, self.rng)
            parts.append(
                BodyPart(f"{hub}_wheel", JOINT_INDEX[hub], JOINT_INDEX[hub], (WHEEL_METRES,) * 2, patch, -0.05, True)
            )
        parts += [self.limb(f"{a}_{b}", (a, b), 0.4, (0.026, 0.026), STEEL) for a, b in tubes]
        parts += [self.limb(f"{s}_bar", ("bars", f"{s}_wrist"), 0.13, (0.024, 0.024), RUBBER) for s in SIDES]
        return [*parts, self.limb("seat", ("saddle", "pelvis"), 0.03, (0.075, 0.06), RUBBER, 0.02)]


def project_part(part: BodyPart, image: np.ndarray, depth: np.ndarray, camera: Camera) -> ProjectedPart:
    """Project a capsule into a frame, given its person's image points (joints, 2) and depths (joints,)."""
    # Plain floats: this runs 140 times per frame, and NumPy is several times slower on two values.
    (x1, y1), (x2, y2) = image[part.start].tolist(), image[part.end].tolist()
    middle = float(depth[part.start] + depth[part.end]) / 2
    scale, patch = camera.focal / middle, part.patch
    length = math.sqrt((x2 - x1) ** 2 + (y2 - y1) ** 2)
    along_x, along_y = ((x2 - x1) / length, (y2 - y1) / length) if length > 1e-9 else (1.0, 0.0)
    first, last = part.radii[0] * scale, part.radii[1] * scale
    # Stretch the whole capsule evenly, caps included, so that a limb pointing at the camera stays a disc.
    stretch = (length + (first + last)) / (patch.end - patch.start + sum(patch.radii))
    patch_centre = (patch.start - patch.radii[0] + patch.end + patch.radii[1]) / 2
    rows = []
    for start, end, along, across in ((x1, x2, along_x, -along_y), (y1, y2, along_y, along_x)):
        centre = (start - along * first + end + along * last) / 2
        long_axis, short_axis = along * stretch, across * max(first, last) / max(patch.radii)
        rows.append((long_axis, short_axis, centre - (long_axis * patch_centre + short_axis * patch.axis)))
    return ProjectedPart(part, np.array(rows), middle - part.nearer)


def project_wheel(part: BodyPart, hub: np.ndarray, ahead: np.ndarray, turned: float, camera: Camera) -> ProjectedPart:
    """Project a wheel at `hub` (world coordinates) that has rolled `turned` radians along unit vector `ahead`."""
    up = np.array([0.0, 0.0, 1.0])
    radius, patch = part.radii[0], part.patch
    spoke = np.cos(turned) * ahead - np.sin(turned) * up
    second = -np.sin(turned) * ahead - np.cos(turned) * up
    image, depth = camera.project(np.stack([hub, hub + radius * spoke, hub + radius * second]))
    axes = np.stack([image[1] - image[0], image[2] - image[0]], axis=1) / patch.radii[0]
    offset = image[0] - axes @ [patch.start, patch.axis]
    return ProjectedPart(part, np.column_stack([axes, offset]), float(depth[0]) - part.nearer)
