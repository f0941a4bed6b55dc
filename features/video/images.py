"""Reads one image file as an RGB frame, and tells whether images are masks or copies."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, TypeVar

import numpy as np

from features.utils.safe_read import error_text, is_transient
from features.video.display import EXIF_POSITIONS, Display
from features.video.frame_limit import FRAME_LIMIT, oversize
from features.video.levels import to_rgb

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
EXIF_ORIENTATION = 0x0112


class ImageHeader(NamedTuple):
    """The stored size of an image, its EXIF orientation (1 to 8), and whether it has 16 bits per channel."""

    height: int
    width: int
    orientation: int
    deep: bool


def read_image(path: Path) -> np.ndarray:
    """uint8 (height, width, 3) RGB of an image file.

    Gray is repeated in three channels, palettes are looked up, transparency is dropped. Of 16 bits per channel the high
    byte is kept (value >> 8). An EXIF orientation is not applied. Of several pages the first is read.

    Raises ValueError if the file is damaged, larger than `MAX_FRAME_PIXELS`, or has 32 bits per channel. Raises
    OSError or MemoryError if the machine cannot read it.
    """
    with _opened(path) as image:
        return _rgb(image)


def read_frame(path: Path, display: Display) -> np.ndarray:
    """Like `read_image`, with the orientation and the 16-bit range that `display` asks for."""
    with _opened(path) as image:
        orientation = _orientation(image) if display.orientations else 1
        levels = display.levels if _is_deep(image) else None
        pixels = to_rgb(_deep_pixels(path, image), levels) if levels else _rgb(image)
    return EXIF_POSITIONS[orientation].orient(pixels)


def read_samples(path: Path) -> tuple[ImageHeader, np.ndarray]:
    """Return the header of an image and its stored pixels: uint16 gray or RGB if it is deep, else uint8 RGB.

    Raises the same errors as `read_image`.
    """
    with _opened(path) as image:
        header = _header(image)
        return header, _deep_pixels(path, image) if header.deep else _rgb(image)


def read_image_header(path: Path) -> ImageHeader:
    """Read the header of an image without decoding it. Raises the same errors as `read_image`."""
    with _opened(path) as image:
        return _header(image)


@contextmanager
def _opened(path: Path) -> Iterator["Image.Image"]:
    from PIL import Image  # here: most processes that import this module see no image

    try:
        with Image.open(path) as image:
            if problem := oversize(*image.size):
                raise ValueError(problem)
            yield image
    except Image.DecompressionBombError:
        raise ValueError(f"the image exceeds {FRAME_LIMIT}") from None
    except Exception as error:  # a damaged file may raise anything
        if is_transient(error):
            raise
        raise ValueError(error_text(error)) from error


def _header(image: "Image.Image") -> ImageHeader:
    return ImageHeader(image.height, image.width, _orientation(image), _is_deep(image))


def _orientation(image: "Image.Image") -> int:
    """Return the orientation that remains to be applied. Pillow itself applies that of a TIFF file."""
    from PIL import Image

    if image.format == "TIFF":
        return 1
    try:
        # The base method reads the header only. PNG's own decodes the image to look for a chunk behind it.
        orientation = Image.Image.getexif(image).get(EXIF_ORIENTATION)
        return int(orientation) if orientation is not None and orientation in EXIF_POSITIONS else 1
    except Exception as error:  # damaged metadata may raise anything, and viewers show such an image as it is stored
        if is_transient(error):
            raise
        return 1


def _is_deep_gray(image: "Image.Image") -> bool:
    return image.mode in SIXTEEN_BITS or (image.format, image.mode) == ("PPM", "I")


def _is_deep(image: "Image.Image") -> bool:
    """Whether an image that is not loaded yet has 16 bits per channel. For colour, only its decoder's arguments say."""
    if _is_deep_gray(image):
        return True
    tiles = getattr(image, "tile", ())
    arguments = tiles[0].args if tiles else ()
    raw_mode, *others = arguments if isinstance(arguments, tuple) and arguments else (arguments,)
    if image.format == "PPM":
        return others[:1] == [65535]
    return image.format in ("PNG", "TIFF") and image.mode in ("RGB", "RGBA") and ";16" in str(raw_mode)


def _deep_pixels(path: Path, image: "Image.Image") -> np.ndarray:
    """Return uint16 (height, width) or (height, width, 3) RGB. OpenCV reads colour, which Pillow reduces to 8 bits."""
    image.load()
    if _is_deep_gray(image):
        return np.asarray(image).astype(np.uint16)
    import cv2

    pixels = cv2.imdecode(np.fromfile(path, np.uint8), cv2.IMREAD_UNCHANGED)
    if pixels is None or pixels.dtype != np.uint16 or pixels.shape[:2] != (image.height, image.width):
        raise ValueError("its 16-bit colours cannot be read")
    return np.asarray(pixels[..., 2::-1])


def _rgb(image: "Image.Image") -> np.ndarray:
    image.load()
    if _is_deep_gray(image):
        gray = (np.asarray(image).astype(np.uint16) >> 8).astype(np.uint8)
        return np.repeat(gray[..., None], 3, axis=2)
    if image.mode not in EIGHT_BITS:
        raise ValueError(f"pixels of type {image.mode}; expected 8 or 16 bits per channel")
    return np.asarray(image.convert("RGB"))


def some(found: Sequence[Some]) -> Sequence[Some]:
    """A few of many images, from the whole video."""
    return found[:: max(1, len(found) // PICTURES)]


def show_masks(images: Sequence[Path], high_byte: bool = False) -> bool:
    """Whether some images show masks, as far as they can be read.

    A thermal image has as few levels in its high byte as a mask has, so all 16 bits count unless `high_byte` is set.
    """
    return all(
        picture is None or (is_mask(picture) and (high_byte or not _has_fine_detail(image)))
        for image in some(images)
        for picture in [_read(image)]
    )


def _has_fine_detail(path: Path) -> bool:
    """Whether an image has 16 bits, and values that change from pixel to pixel as a sensor's do."""
    try:
        if not read_image_header(path).deep:
            return False
        pixels = read_samples(path)[1]
    except (ValueError, OSError):
        return False
    return bool((pixels[:, 1:] != pixels[:, :-1]).mean() > 0.5)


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
