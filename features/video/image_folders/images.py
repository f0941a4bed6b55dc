"""Reading of image files as RGB frames, and detection of masks and duplicates."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.readers.safe_read import error_text, is_transient
from features.video.decoding.source_file import open_image_file, unreadable_error
from features.video.pixels.display import EXIF_ORIENTATIONS, DisplayAdjustments
from features.video.pixels.frame_limit import FRAME_LIMIT, frame_size_problem
from features.video.pixels.levels import apply_levels

if TYPE_CHECKING:
    from PIL import Image

# Pillow's names for one 16-bit channel. Pillow itself reduces 16-bit colour to its high byte.
GRAY16_MODES = ("I;16", "I;16B", "I;16L", "I;16N")
# Number of images sampled per series, and the gray levels by which compression may shift black and white.
SAMPLE_SIZE, LEVEL_TOLERANCE = 3, 12
# Duplicates are compared at this width or less. JPEG copies (quality 30 to 95) and half-size copies differ by under 3
# gray levels on average, and nowhere by more than 10 times the average plus 11. A thin drawn box makes that 20.
COMPARE_WIDTH, MAX_MEAN_DIFFERENCE, PEAK_DIFFERENCE_MARGIN = 480, 5, 16
EIGHT_BIT_MODES = ("1", "L", "LA", "P", "PA", "RGB", "RGBA", "RGBX", "CMYK", "YCbCr", "LAB", "HSV")
EXIF_ORIENTATION = 0x0112


class ImageHeader(NamedTuple):
    """The stored size of an image, its EXIF orientation (1 to 8), and whether it has 16 bits per channel."""

    height: int
    width: int
    orientation: int
    deep: bool


def read_image(path: Path) -> np.ndarray:
    """Read an image file as uint8 (height, width, 3) RGB.

    Gray is expanded to three channels, palettes are applied, and transparency is dropped. 16-bit channels are reduced
    to their high byte (value >> 8). EXIF orientation is not applied. Only the first page is read.

    Raises ValueError if the file is damaged, exceeds `MAX_FRAME_PIXELS` or has 32 bits per channel, and OSError or
    MemoryError for a system error.
    """
    with _open_image(path) as image:
        return _rgb(image)


def read_frame(path: Path, display: DisplayAdjustments) -> np.ndarray:
    """Like `read_image`, but apply the orientation and 16-bit range in `display`."""
    with _open_image(path) as image:
        orientation = _orientation(image) if display.orientations else 1
        levels = display.levels if _is_deep(image) else None
        pixels = apply_levels(_deep_pixels(path, image), levels) if levels else _rgb(image)
    return EXIF_ORIENTATIONS[orientation].orient(pixels)


def read_stored_pixels(path: Path) -> tuple[ImageHeader, np.ndarray]:
    """Return an image's header and stored pixels: uint16 gray or RGB for 16-bit images, otherwise uint8 RGB.

    Raises the same errors as `read_image`.
    """
    with _open_image(path) as image:
        header = _header(image)
        return header, _deep_pixels(path, image) if header.deep else _rgb(image)


def read_image_header(path: Path) -> ImageHeader:
    """Read the header of an image without decoding it. Raises the same errors as `read_image`."""
    with _open_image(path) as image:
        return _header(image)


def has_several_pages(path: Path) -> bool:
    """Return whether a file is a TIFF stack. A second page of another size is only a thumbnail or a pyramid's level.

    False if the file is damaged, which indexing reports. Raises Transient if a read fails.
    """
    if path.suffix.lower() not in (".tif", ".tiff"):
        return False
    try:
        with _open_image(path) as image:
            first_size = image.size
            image.seek(1)
            return image.size == first_size
    except ValueError:
        return False
    except OSError as error:
        raise unreadable_error(path, error) from None


@contextmanager
def _open_image(path: Path) -> "Iterator[Image.Image]":
    from PIL import Image  # imported lazily: most processes never read an image

    try:
        with open_image_file(path) as file, Image.open(file) as image:
            if problem := frame_size_problem(*image.size):
                raise ValueError(problem)
            yield image
    except Image.DecompressionBombError:
        raise ValueError(f"the image exceeds {FRAME_LIMIT}") from None
    except Exception as error:  # a damaged file may raise anything
        raise_if_from_handler(error)
        if is_transient(error):
            raise
        raise ValueError(error_text(error)) from error


def _header(image: "Image.Image") -> ImageHeader:
    return ImageHeader(image.height, image.width, _orientation(image), _is_deep(image))


def _orientation(image: "Image.Image") -> int:
    """Return the EXIF orientation that still has to be applied. Pillow applies it itself for TIFF."""
    from PIL import Image

    if image.format == "TIFF":
        return 1
    try:
        # The base method reads only the header. The PNG override decodes the image to look for a trailing chunk.
        orientation = Image.Image.getexif(image).get(EXIF_ORIENTATION)
        return int(orientation) if orientation is not None and orientation in EXIF_ORIENTATIONS else 1
    except Exception as error:  # damaged metadata may raise anything; viewers then show the image as stored
        raise_if_from_handler(error)
        if is_transient(error):
            raise
        return 1


def _is_deep_gray(image: "Image.Image") -> bool:
    """Return whether an image is 16-bit greyscale."""
    return image.mode in GRAY16_MODES or (image.format, image.mode) == ("PPM", "I")


def _is_deep(image: "Image.Image") -> bool:
    """Return whether an unloaded image has 16 bits per channel. For colour, only the decoder arguments tell."""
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

    pixels = cv2.imdecode(np.frombuffer(path.read_bytes(), np.uint8), cv2.IMREAD_UNCHANGED)
    if pixels is None or pixels.dtype != np.uint16 or pixels.shape[:2] != (image.height, image.width):
        raise ValueError("cannot read its 16-bit colour data")
    return np.asarray(pixels[..., 2::-1])


def _rgb(image: "Image.Image") -> np.ndarray:
    """Decode an image to 8-bit RGB, (height, width, 3)."""
    image.load()
    if _is_deep_gray(image):
        gray = (np.asarray(image).astype(np.uint16) >> 8).astype(np.uint8)
        return np.repeat(gray[..., None], 3, axis=2)
    if image.mode not in EIGHT_BIT_MODES:
        raise ValueError(f"unsupported pixel mode {image.mode}; expected 8 or 16 bits per channel")
    return np.asarray(image.convert("RGB"))


def sample_evenly[ItemT](found: Sequence[ItemT]) -> Sequence[ItemT]:
    """Pick a few evenly spaced items."""
    return found[:: max(1, len(found) // SAMPLE_SIZE)]


def are_masks(images: Sequence[Path]) -> bool:
    """Return whether a sample of the images are all masks, skipping unreadable files.

    The high byte of a thermal image has as few levels as a mask, so all 16 bits are checked.
    """
    return all(
        pixels is None or (is_mask(pixels) and not _has_fine_detail(image))
        for image in sample_evenly(images)
        for pixels in [_try_read(image)]
    )


def are_masks_or_depth(images: Sequence[Path]) -> bool:
    """Like `are_masks` on the high byte, but skip only damaged files. Raises Transient for a system error."""
    return all(pixels is None or is_mask(pixels) for pixels in map(_read_unless_damaged, sample_evenly(images)))


def _has_fine_detail(path: Path) -> bool:
    """Return whether an image is 16-bit and varies from pixel to pixel, as sensor data does."""
    try:
        if not read_image_header(path).deep:
            return False
        pixels = read_stored_pixels(path)[1]
    except ValueError, OSError:
        return False
    return bool((pixels[:, 1:] != pixels[:, :-1]).mean() > 0.5)


def is_mask(picture: np.ndarray) -> bool:
    """Return whether an image is almost all black and white, or has few levels in large areas (an instance mask)."""
    gray = picture.max(axis=2)
    levels = np.bincount(gray.ravel(), minlength=256) / gray.size
    binary = levels[:LEVEL_TOLERANCE].sum() + levels[-LEVEL_TOLERANCE:].sum() > 0.98
    flat_regions = 1 < (levels > 0).sum() < 2 * LEVEL_TOLERANCE and (gray[:, 1:] == gray[:, :-1]).mean() > 0.9
    return bool(binary or flat_regions)


def are_copies(one: Path, other: Path) -> bool:
    """Return whether two images have the same content, at any size or format. True if either is damaged.

    Raises Transient for a system error.
    """
    images = [image for image in map(_read_unless_damaged, (one, other)) if image is not None]
    return len(images) < 2 or are_same_image(images)


def are_same_image(images: Sequence[np.ndarray]) -> bool:
    """Return whether two RGB images differ only by their size and compression."""
    import cv2

    width = min(COMPARE_WIDTH, *(-(-image.shape[1] // 2) for image in images))
    height = max(1, min(width * image.shape[0] // image.shape[1] for image in images))
    # Compare in gray, because most formats subsample chroma.
    gray = [cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) for image in images]
    small = [cv2.resize(image, (width, height), interpolation=cv2.INTER_AREA) for image in gray]
    difference = cv2.absdiff(*small)
    # Compression changes every pixel slightly, whereas an overlay changes a few pixels a lot.
    return bool(
        difference.mean() < MAX_MEAN_DIFFERENCE and difference.max() < PEAK_DIFFERENCE_MARGIN + 10 * difference.mean()
    )


def _read_unless_damaged(image: Path) -> np.ndarray | None:
    try:
        return read_image(image)
    except ValueError:
        return None
    except OSError as error:
        raise unreadable_error(image, error) from None


def _try_read(image: Path) -> np.ndarray | None:
    """Read an image, or return None if it is unreadable."""
    try:
        return read_image(image)
    except ValueError, OSError:
        return None
