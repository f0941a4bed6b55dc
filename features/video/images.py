"""Reads one image file as an RGB frame, and tells whether images are masks or copies."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

import numpy as np

from features.foreign import error_text, is_transient
from features.video.frame_limit import FRAME_LIMIT, oversize

if TYPE_CHECKING:
    from PIL import Image

Some = TypeVar("Some")
# Pillow's names for one 16-bit channel. Pillow itself reduces 16-bit colour to its high byte.
SIXTEEN_BITS = ("I;16", "I;16B", "I;16L", "I;16N")
# So many pictures are looked at. Compression turns black and white into neighbouring levels of gray.
PICTURES, NEAR = 3, 12
# Copies are compared at this width or less. JPEG of quality 30 to 95 and copies of half the size differ by less than 3
# levels of gray on average, and nowhere by more than ten times the average and 11. With a thin box drawn it is 20.
COMPARED, AVERAGE, DRAWN = 480, 5, 16
EIGHT_BITS = ("1", "L", "LA", "P", "PA", "RGB", "RGBA", "RGBX", "CMYK", "YCbCr", "LAB", "HSV")


def read_image(path: Path) -> np.ndarray:
    """uint8 (height, width, 3) RGB of an image file.

    Gray is repeated in three channels, palettes are looked up, transparency is dropped. Of 16 bits per channel the high
    byte is kept (value >> 8). An EXIF orientation is not applied. Of several pages the first is read.

    Raises ValueError if the file is damaged, larger than `MAX_FRAME_PIXELS`, or has 32 bits per channel. Raises
    OSError or MemoryError if the machine cannot read it.
    """
    from PIL import Image  # here: most processes that import this module see no image

    try:
        with Image.open(path) as image:
            return _rgb(image)
    except Image.DecompressionBombError:
        raise ValueError(f"the image exceeds {FRAME_LIMIT}") from None
    except Exception as error:  # a damaged file may raise anything
        if is_transient(error):
            raise
        raise ValueError(error_text(error)) from error


def _rgb(image: "Image.Image") -> np.ndarray:
    if problem := oversize(*image.size):
        raise ValueError(problem)
    image.load()
    if image.mode in SIXTEEN_BITS or (image.format, image.mode) == ("PPM", "I"):
        gray = (np.asarray(image).astype(np.uint16) >> 8).astype(np.uint8)
        return np.repeat(gray[..., None], 3, axis=2)
    if image.mode not in EIGHT_BITS:
        raise ValueError(f"pixels of type {image.mode}; expected 8 or 16 bits per channel")
    return np.asarray(image.convert("RGB"))


def some(found: Sequence[Some]) -> Sequence[Some]:
    """A few of many images, from the whole video."""
    return found[:: max(1, len(found) // PICTURES)]


def show_masks(images: Sequence[Path]) -> bool:
    """Whether some images show masks, as far as they can be read."""
    return all(picture is None or is_mask(picture) for picture in map(_read, some(images)))


def is_mask(picture: np.ndarray) -> bool:
    """Whether nearly all pixels are black or white; or of few levels in large areas, as masks of many objects are."""
    gray = picture.max(axis=2)
    levels = np.bincount(gray.ravel(), minlength=256) / gray.size
    extreme = levels[:NEAR].sum() + levels[-NEAR:].sum() > 0.98
    areas = 1 < (levels > 0).sum() < 2 * NEAR and (gray[:, 1:] == gray[:, :-1]).mean() > 0.9
    return bool(extreme or areas)


def are_copies(one: Path, other: Path) -> bool:
    """Whether two images show the same, in whatever size and type. True if one cannot be read."""
    import cv2

    found = [picture for picture in map(_read, (one, other)) if picture is not None]
    if len(found) < 2:
        return True
    width = min(COMPARED, *(-(-picture.shape[1] // 2) for picture in found))
    height = max(1, min(width * picture.shape[0] // picture.shape[1] for picture in found))
    # In gray: most types store colours at half the size.
    gray = [cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY) for picture in found]
    small = [cv2.resize(picture, (width, height), interpolation=cv2.INTER_AREA) for picture in gray]
    changed = cv2.absdiff(*small)
    # Compression changes all pixels a little, a drawing changes a few by much.
    return bool(changed.mean() < AVERAGE and changed.max() < DRAWN + 10 * changed.mean())


def _read(image: Path) -> np.ndarray | None:
    """The picture in a file. None if it cannot be read."""
    try:
        return read_image(image)
    except (ValueError, OSError):
        return None
