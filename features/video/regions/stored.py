"""Ignore regions in the form that a model's recipe keeps: independent of the resolution, and of any file.

A polygon is kept in per cent. A mask image is reduced and kept as the text `mask:WIDTHxHEIGHT:DATA`, where the data is
its bits, compressed with zlib, in base 64.
"""

import base64
import logging
import re
import zlib
from collections.abc import Callable
from functools import lru_cache, partial

import numpy as np

from features.errors import ConfigError
from features.video.regions.ignored import ignored_pixels, is_polygon, parse_region, resize_mask
from features.video.regions.polygons import area_problem, parse_polygon, rasterise_polygon

_LOGGER = logging.getLogger("features")
MAX_MASK_SIDE = 320  # pixels; finer than any feature that the regions are applied to
_MASK = re.compile(r"mask:([1-9]\d{0,2})x([1-9]\d{0,2}):([\w+/=]+)", re.ASCII)
_PIXELS = re.compile(r"\d(?![\d.%])")  # the end of a number without a per cent sign


def to_stored_region(text: str, frame_size: Callable[[], tuple[int, int]]) -> str:
    """Convert a region as `--ignore` takes it. `frame_size` gives the height and width that pixels refer to.

    Raises ConfigError if the text is not a region, or if the region does not fit the frame.

    >>> to_stored_region("0,0 90,0 50%,60", lambda: (240, 360))
    '0%,0% 25%,0% 50%,25%'
    """
    if is_stored_region(text):
        if is_polygon(text):
            parse_region(text)  # rejects a polygon without an area
        return " ".join(text.split())
    region, (height, width) = parse_region(text), frame_size()
    mask = region(height, width)
    if not is_polygon(text):
        return _encode_mask(mask)
    points = (zip(point.split(","), (width, height), strict=True) for point in text.split())
    return " ".join(",".join(_to_percent(value, side) for value, side in point) for point in points)


def is_stored_region(text: str) -> bool:
    """Return whether a region needs neither a frame size nor a file."""
    return bool(_MASK.fullmatch(text)) or (is_polygon(text) and not _PIXELS.search(text))


@lru_cache(maxsize=16)
def stored_mask(regions: tuple[str, ...], height: int, width: int) -> np.ndarray:
    """Return the union of one or more stored regions as a bool (height, width) mask, which must not be modified.

    Raises ConfigError if a region is invalid, or if nothing is left to monitor.
    """
    mask = ignored_pixels([_parse_stored(text) for text in regions], height, width)
    assert mask is not None
    return mask


def _parse_stored(text: str) -> Callable[[int, int], np.ndarray]:
    if not is_stored_region(text):
        raise ConfigError(f"expected a polygon in per cent, such as '0%,0% 50%,0% 50%,30%'; found {text!r}")
    match = _MASK.fullmatch(text)
    if not match:
        return _parse_stored_polygon(text)
    width, height = int(match[1]), int(match[2])
    try:
        packed = zlib.decompressobj().decompress(base64.b64decode(match[3]), height * width)
        mask = np.unpackbits(np.frombuffer(packed, np.uint8))[: height * width].reshape(height, width) > 0
    except ValueError, zlib.error:
        raise ConfigError("a stored mask is damaged; pass its image to --ignore again") from None
    return lambda rows, columns: resize_mask(mask, rows, columns)


def _parse_stored_polygon(text: str) -> Callable[[int, int], np.ndarray]:
    """Parse a polygon in per cent. One without an area is only reported, since trained models may have it."""
    corners, is_percent = parse_polygon(text)
    if area_problem(corners, is_percent):
        _LOGGER.warning("the region %r is too small to ignore anything; pass --ignore again, in percent", text)
    return partial(rasterise_polygon, text, corners, is_percent)


def _to_percent(value: str, side: int) -> str:
    return value if value.endswith("%") else f"{100 * float(value) / side:.2f}".rstrip("0").rstrip(".") + "%"


def _encode_mask(mask: np.ndarray) -> str:
    scale = min(1.0, MAX_MASK_SIDE / max(mask.shape))
    height, width = (max(1, round(side * scale)) for side in mask.shape)
    packed = zlib.compress(np.packbits(resize_mask(mask, height, width)).tobytes(), 9)
    return f"mask:{width}x{height}:{base64.b64encode(packed).decode('ascii')}"
