"""How stored pixels become the frames that the camera meant: EXIF orientation, pixel aspect ratio, 16-bit range."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from fractions import Fraction
from typing import Any, NamedTuple

import numpy as np

from features.video.frame_limit import oversize

SQUARE = (1, 1)
# Scalers write tags such as 1280:1281 to make up for a rounded size. The nearest real one, PAL's 16:15, is 6.7 % off.
ASPECT_TOLERANCE = Fraction(103, 100)
# H.264's table of ratios ends at 32:11. A tag beyond this limit is garbage.
MAX_ASPECT = 4


class Position(NamedTuple):
    """One of the eight orientations of a frame. Rows and columns are swapped first, then the frame is flipped.

    swapped      rows become columns
    left_right   left and right are mirrored
    up_down      the upper and the lower edge are mirrored
    """

    swapped: bool = False
    left_right: bool = False
    up_down: bool = False

    @property
    def mirrored(self) -> bool:
        """True if rotation alone does not give this orientation."""
        return self.swapped ^ self.left_right ^ self.up_down

    @property
    def clockwise(self) -> int:
        """Degrees by which the stored frame is rotated. If it is mirrored, left and right change places after that."""
        left_right = self.left_right ^ self.mirrored
        return (90 if left_right else 270) if self.swapped else (180 if left_right else 0)

    def orient(self, image: np.ndarray) -> np.ndarray:
        """Return an upright view of a stored image (height, width, ...)."""
        if self.swapped:
            image = image.swapaxes(0, 1)
        if self.left_right:
            image = image[:, ::-1]
        return image[::-1] if self.up_down else image

    def orient_points(self, points: np.ndarray, height: int, width: int) -> np.ndarray:
        """Map points (..., 2), x and y, from the stored image to the upright one, which has this size."""
        points = points[..., ::-1] if self.swapped else points
        return np.where([self.left_right, self.up_down], np.array([width, height]) - points, points)


# By the value of the EXIF tag Orientation.
EXIF_POSITIONS = {
    1: Position(),
    2: Position(left_right=True),
    3: Position(left_right=True, up_down=True),
    4: Position(up_down=True),
    5: Position(swapped=True),
    6: Position(swapped=True, left_right=True),
    7: Position(swapped=True, left_right=True, up_down=True),
    8: Position(swapped=True, up_down=True),
}


@dataclass(frozen=True)
class Display:
    """The adjustments that a source needs. It is false if there are none, as for most sources.

    orientations  the distinct EXIF orientations of a folder's images; empty if all are upright
    aspect        width and height of a pixel of the upright frame
    levels        the 16-bit values that become 0 and 255; None if the whole scale is used
    """

    orientations: tuple[int, ...] = ()
    aspect: tuple[int, int] = SQUARE
    levels: tuple[int, int] | None = None

    def __bool__(self) -> bool:
        """True if any pixel differs from the stored one."""
        return bool(self.orientations or self.aspect != SQUARE or self.levels)

    @property
    def correction(self) -> str:
        """What is wrong with the frames if these adjustments are not made."""
        if self.levels:
            return "the narrow range of its 16-bit values was lost"
        return "EXIF orientation was ignored" if self.orientations else "its pixels were assumed to be square"

    @property
    def position(self) -> Position | None:
        """The EXIF orientation that all images share; None if they differ."""
        first, *others = self.orientations or (1,)
        return None if others else EXIF_POSITIONS[first]

    def to_json(self) -> dict[str, Any]:
        """Return the fields as JSON."""
        return {name: None if value is None else list(value) for name, value in asdict(self).items()}

    @classmethod
    def from_json(cls, value: Mapping[str, Any]) -> "Display":
        """Read what `to_json` wrote. Unknown fields are ignored, and missing ones get their defaults."""
        known: dict[str, Any] = {name: tuple(value[name]) for name in asdict(cls()) if value.get(name)}
        return cls(**known)


def pixel_aspect(tag: Fraction | None, height: int, width: int) -> tuple[int, int]:
    """Return the width and height of a pixel from a sample aspect ratio, or `SQUARE` if the tag is not applied."""
    if not tag or tag < 0 or not ASPECT_TOLERANCE < max(tag, 1 / tag) <= MAX_ASPECT:
        return SQUARE
    aspect = (tag.numerator, tag.denominator)
    return SQUARE if oversize(*stretched_size(height, width, aspect)[::-1]) else aspect


def stretched_size(height: int, width: int, aspect: tuple[int, int]) -> tuple[int, int]:
    """Return (height, width) with square pixels. One side grows and none shrinks, so no detail is lost."""
    across, down = aspect
    if across >= down:
        return height, round(Fraction(width * across, down))
    return round(Fraction(height * down, across)), width


def stretch(frame: np.ndarray, aspect: tuple[int, int]) -> np.ndarray:
    """Resample a frame (height, width, ...) to square pixels, bilinearly."""
    if aspect == SQUARE:
        return frame
    import cv2  # here: most videos have square pixels

    height, width = stretched_size(frame.shape[0], frame.shape[1], aspect)
    return np.asarray(cv2.resize(np.ascontiguousarray(frame), (width, height), interpolation=cv2.INTER_LINEAR_EXACT))
