"""The polygons of ignore regions: parsing, checking and rasterising."""

import re

import cv2
import numpy as np

from features.errors import ConfigError

FORMAT_HINT = "expected 'x,y x,y x,y' in pixels, '0%,0% 50%,0% 50%,30%', or a mask image"
_MIN_AREA = 2  # square pixels; a polygon in fractions of the frame has at most one
_POINT = re.compile(r"(-?\d+(?:\.\d+)?)(%?),(-?\d+(?:\.\d+)?)(%?)")


class InvalidRegion(ConfigError):
    """A region cannot be used. The message names the flag; `args` lacks it, for a region that a config sets."""

    def __str__(self) -> str:
        return f"--ignore {super().__str__()}"


def parse_polygon(text: str) -> tuple[np.ndarray, np.ndarray]:
    """Parse vertices into float64 (n, 2), and a bool (n, 2) mask of the coordinates that are in percent."""
    points = [_POINT.fullmatch(word) for word in text.split()]
    if len(points) < 3 or None in points:
        raise InvalidRegion(f"{text!r}: {FORMAT_HINT}")
    groups = [point.groups() for point in points if point]
    corners = np.array([(float(x), float(y)) for x, _, y, _ in groups])
    return corners, np.array([(bool(x_percent), bool(y_percent)) for _, x_percent, _, y_percent in groups])


def area_problem(corners: np.ndarray, is_percent: np.ndarray) -> str:
    """Return why a polygon would ignore nothing, or ""."""
    if 0 < corners.max() <= 1:
        in_percent = " ".join(f"{100 * x:g}%,{100 * y:g}%" for x, y in corners)
        return f"seems to be in fractions of the frame; write it in percent: '{in_percent}'"
    area = cv2.contourArea(cv2.convexHull(corners.astype(np.float32)))
    has_area = area > 0 if is_percent.all() else is_percent.any() or area >= _MIN_AREA
    return "" if has_area else f"encloses no area; {FORMAT_HINT}"


def rasterise_polygon(text: str, corners: np.ndarray, is_percent: np.ndarray, height: int, width: int) -> np.ndarray:
    """Rasterise a polygon with vertices float64 (n, 2). `is_percent` marks the coordinates that are not pixels."""
    sides = np.array([width, height])
    corners = np.where(is_percent, corners * sides / 100, corners)
    if (corners < 0).any() or (corners > sides).any():
        raise InvalidRegion(f"{text!r} extends beyond the frame, which is {width} x {height} pixels")
    mask = np.zeros((height, width), np.uint8)
    # Pixel 0 spans 0 to 1, so its centre is at 0.5. OpenCV takes coordinates in sixteenths of a pixel.
    cv2.fillPoly(mask, [np.rint(16 * (corners - 0.5)).astype(np.int32)], 1, shift=4)
    return mask > 0
