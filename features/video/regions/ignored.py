"""Ignore regions: parts of the frame excluded from scoring, given as polygons or mask images."""

import re
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import cv2
import numpy as np

from features.errors import ConfigError
from features.utils.files.paths import expand_path
from features.utils.readers.safe_read import reading
from features.video.regions.polygons import FORMAT_HINT, InvalidRegion, area_problem, parse_polygon, rasterise_polygon

FILL_GRAY = 127  # gray level that models see in ignored regions
OUTLINE_GRAY = 200  # gray level of the outline in previews
MAX_BLACK, MIN_WHITE = 64, 191  # mask pixels up to the first value are black, and from the second white
MAX_GRAY_FRACTION = 0.02  # fraction of mask pixels that may be neither, since image editors anti-alias edges
MASK_ASPECT_TOLERANCE = 0.01  # relative error in a mask's aspect ratio, since sizes are rounded
_NUMBERS = re.compile(r"[-+\d.,;%\s]+")


# Maps the frame's height and width to a bool (height, width) mask of the ignored pixels. Raises ConfigError if the
# region does not fit the frame.
IgnoreRegion = Callable[[int, int], np.ndarray]


def is_polygon(text: str) -> bool:
    """Return whether a region is written as vertices, rather than as the path of a mask."""
    return bool(_NUMBERS.fullmatch(text))


def parse_region(text: str) -> IgnoreRegion:
    """Parse polygon vertices or the path of a mask image.

    Raises ConfigError if the text is neither, or if the polygon encloses nothing.
    """
    if not is_polygon(text):
        path = Path(expand_path(text))
        return partial(_fit_mask, path, _read_mask(path))
    corners, is_percent = parse_polygon(text)
    if problem := area_problem(corners, is_percent):
        raise ConfigError(f"--ignore {text!r} {problem}")

    def rasterise(height: int, width: int) -> np.ndarray:
        """Rasterise the polygon. If it mixes pixels and percent, only the frame size tells whether it has an area."""
        pixels = np.where(is_percent, corners * (width, height) / 100, corners)
        if not is_percent.all() and (problem := area_problem(pixels, np.zeros_like(is_percent))):
            raise ConfigError(f"--ignore {text!r} {problem}")
        return rasterise_polygon(text, corners, is_percent, height, width)

    return rasterise


def _fit_mask(path: Path, mask: np.ndarray, height: int, width: int) -> np.ndarray:
    """Resize a mask to the frame. Its aspect ratio must match."""
    mask_height, mask_width = mask.shape
    if abs(mask_width * height / (mask_height * width) - 1) > MASK_ASPECT_TOLERANCE:
        raise ConfigError(
            f"--ignore {path}: the mask is {mask_width} x {mask_height} pixels, but the frame is {width} x {height}; "
            "draw the mask on an image from this camera"
        )
    return resize_mask(mask, height, width)


def _read_mask(path: Path) -> np.ndarray:
    """Read a mask image: black or transparent is ignored, white is monitored. Other colours are ambiguous."""
    from PIL import Image

    if not path.exists():
        raise ConfigError(f"--ignore {path}: no such file; {FORMAT_HINT}")
    with reading(path, "image", ConfigError, "--ignore takes a mask, preferably a PNG"), Image.open(path) as image:
        pixels = np.asarray(image.convert("RGBA"))
    opaque = pixels[..., 3] > 127
    lowest = pixels[..., :3].min(axis=2)
    highest = pixels[..., :3].max(axis=2)
    if (opaque & (highest > MAX_BLACK) & (lowest < MIN_WHITE)).mean() > MAX_GRAY_FRACTION:
        raise ConfigError(f"--ignore {path}: the mask has colours other than black (ignored) and white (monitored)")
    mask = ~opaque | (highest < 128)
    if mask.all() or not mask.any():
        problem = "black or transparent, so nothing is monitored" if mask.all() else "white, so nothing is ignored"
        raise ConfigError(f"--ignore {path}: the mask is all {problem}; paint ignored areas black and the rest white")
    return np.asarray(mask)


def ignored_pixels(regions: Sequence[IgnoreRegion], height: int, width: int) -> np.ndarray | None:
    """Return the union of the regions as a bool (height, width) mask, or None if there are no regions.

    Raises ConfigError if a region does not fit the frame or if the whole frame is ignored.
    """
    if not regions:
        return None
    mask = np.logical_or.reduce([rasterise(height, width) for rasterise in regions])
    if mask.all():
        raise InvalidRegion("covers the whole frame; nothing would be monitored")
    return np.asarray(mask)


def resize_mask(mask: np.ndarray, height: int, width: int) -> np.ndarray:
    """Resize a mask. A partly ignored pixel counts as ignored."""
    if mask.shape == (height, width):
        return mask
    return np.asarray(cv2.resize(mask.astype(np.uint8) * 255, (width, height), interpolation=cv2.INTER_AREA) > 0)


def fill_ignored(pictures: np.ndarray, mask: np.ndarray | None) -> np.ndarray:
    """Fill the masked region of frames uint8 (n, h, w, 3) with constant gray, for model input."""
    if mask is None:
        return pictures
    result = pictures.copy()
    result[:, resize_mask(mask, *pictures.shape[1:3])] = FILL_GRAY
    return result


def outline_ignored(pictures: np.ndarray, mask: np.ndarray | None) -> np.ndarray:
    """Fade and outline the masked region of frames uint8 (n, h, w, 3), for display."""
    if mask is None:
        return pictures
    inside = resize_mask(mask, *pictures.shape[1:3])
    edge = inside & (cv2.erode(inside.astype(np.uint8), np.ones((3, 3), np.uint8)) == 0)
    result = pictures.copy()
    result[:, inside] = pictures[:, inside] // 4 * 3 + FILL_GRAY // 4
    result[:, edge] = OUTLINE_GRAY
    return result
