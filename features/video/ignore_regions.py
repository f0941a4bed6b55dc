"""Regions of the picture that nobody watches: polygons, and masks that somebody has painted."""

import re
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import cv2
import numpy as np

from features.errors import ConfigError
from features.utils.paths import typed_path
from features.utils.safe_read import reading

FORM = "expected 'x,y x,y x,y' in pixels, '0%,0% 50%,0% 50%,30%', or a mask picture"
STILL = 127  # the gray that models see in these regions
LINE = 200  # the gray of the line around them, for people
DARK, BRIGHT = 64, 191  # of a mask: up to here a pixel is black, from here on it is white
EDGES = 0.02  # of a mask's pixels may be neither: programs smooth the edges of what is painted
OTHER_SHAPE = 0.01  # by which the aspect ratio of a mask may differ, since sizes are whole pixels
_NUMBERS = re.compile(r"[-+\d.,;%\s]+")
_POINT = re.compile(r"(-?\d+(?:\.\d+)?)(%?),(-?\d+(?:\.\d+)?)(%?)")


# Height and width of a picture -> bool (height, width): the pixels that are left out. Raises ConfigError if the region
# does not fit the picture.
Region = Callable[[int, int], np.ndarray]


def region(text: str) -> Region:
    """What a text names: corners, or the file of a mask. Raises ConfigError if it is neither."""
    if not _NUMBERS.fullmatch(text):
        path = Path(typed_path(text))
        return partial(_stencil, path, _mask_in(path))
    points = [_POINT.fullmatch(word) for word in text.split()]
    if len(points) < 3 or None in points:
        raise ConfigError(f"--ignore {text!r}: {FORM}")
    found = [point.groups() for point in points if point]
    corners = np.array([(float(x), float(y)) for x, _, y, _ in found])
    return partial(_polygon, text, corners, np.array([(bool(one), bool(other)) for _, one, _, other in found]))


def _polygon(said: str, corners: np.ndarray, shares: np.ndarray, height: int, width: int) -> np.ndarray:
    """The inside of corners float64 (n, 2). `shares` says which of their numbers are per cent, and not pixels."""
    sides = np.array([width, height])
    corners = np.where(shares, corners * sides / 100, corners)
    if (corners < 0).any() or (corners > sides).any():
        raise ConfigError(f"--ignore {said!r} reaches out of the picture, which is {width} x {height} pixels")
    mask = np.zeros((height, width), np.uint8)
    # Pixel 0 lies between 0 and 1, so its centre is at 0.5. OpenCV takes sixteenths of a pixel.
    cv2.fillPoly(mask, [np.rint(16 * (corners - 0.5)).astype(np.int32)], 1, shift=4)
    return mask > 0


def _stencil(path: Path, mask: np.ndarray, height: int, width: int) -> np.ndarray:
    """A mask, which may have another size than the picture, but not another shape."""
    own_height, own_width = mask.shape
    if abs(own_width * height / (own_height * width) - 1) > OTHER_SHAPE:
        raise ConfigError(
            f"--ignore {path}: it has {own_width} x {own_height} pixels, the picture has {width} x {height}; "
            "paint it on a picture of this camera"
        )
    return fitted(mask, height, width)


def _mask_in(path: Path) -> np.ndarray:
    """A mask: black or transparent is left out, white is watched. Anything else might be meant in either way."""
    from PIL import Image

    if not path.exists():
        raise ConfigError(f"--ignore {path}: there is no such file; {FORM}")
    with reading(path, "picture", ConfigError, "--ignore takes a mask, best as PNG"), Image.open(path) as image:
        pixels = np.asarray(image.convert("RGBA"))
    seen, lowest, highest = pixels[..., 3] > 127, pixels[..., :3].min(axis=2), pixels[..., :3].max(axis=2)
    if (seen & (highest > DARK) & (lowest < BRIGHT)).mean() > EDGES:
        raise ConfigError(f"--ignore {path}: it has other colours than black (left out) and white (watched)")
    mask = ~seen | (highest < 128)
    if mask.all() or not mask.any():
        whole = "black or transparent: nothing would be watched" if mask.all() else "white: nothing would be left out"
        raise ConfigError(f"--ignore {path}: all of it is {whole}; paint black what is left out, and white all else")
    return np.asarray(mask)


def ignored_pixels(regions: Sequence[Region], height: int, width: int) -> np.ndarray | None:
    """bool (height, width): the pixels of all regions in a picture of this size; None without regions.

    Raises ConfigError if a region does not fit the picture, or if nothing is left to watch.
    """
    if not regions:
        return None
    mask = np.logical_or.reduce([covered(height, width) for covered in regions])
    if mask.all():
        raise ConfigError("--ignore leaves out the whole picture; nothing would be watched")
    return np.asarray(mask)


def fitted(mask: np.ndarray, height: int, width: int) -> np.ndarray:
    """A mask in another size. A pixel that is ignored in part is ignored."""
    if mask.shape == (height, width):
        return mask
    return np.asarray(cv2.resize(mask.astype(np.uint8) * 255, (width, height), interpolation=cv2.INTER_AREA) > 0)


def painted(pictures: np.ndarray, mask: np.ndarray | None) -> np.ndarray:
    """Pictures uint8 (n, h, w, 3) as models see them: where the mask is, nothing ever changes."""
    if mask is None:
        return pictures
    changed = pictures.copy()
    changed[:, fitted(mask, *pictures.shape[1:3])] = STILL
    return changed


def marked(pictures: np.ndarray, mask: np.ndarray | None) -> np.ndarray:
    """Pictures uint8 (n, h, w, 3) as people see them: a little paler where the mask is, with a thin line around it."""
    if mask is None:
        return pictures
    here = fitted(mask, *pictures.shape[1:3])
    edge = here & (cv2.erode(here.astype(np.uint8), np.ones((3, 3), np.uint8)) == 0)
    changed = pictures.copy()
    changed[:, here] = pictures[:, here] // 4 * 3 + STILL // 4
    changed[:, edge] = LINE
    return changed
