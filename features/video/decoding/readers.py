"""Readers of selected frames from video files and image folders. They run only in the decoder process."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, repeat
from pathlib import Path

import numpy as np

from features.errors import SourceError
from features.video.decoding.decoding import DecodingPass, open_video
from features.video.image_folders.images import read_frame
from features.video.pixels.display import DisplayAdjustments
from features.video.source import list_frames

Heartbeat = Callable[[], None]
FrameReader = Callable[[Path, Sequence[int], int, bool, Heartbeat, int, DisplayAdjustments], Iterator[np.ndarray]]
NO_ADJUSTMENTS = DisplayAdjustments()


def read_pyav(
    path: Path,
    numbers: Sequence[int],
    expected: int,
    whole: bool,
    beat: Heartbeat,
    threads: int = 1,
    display: DisplayAdjustments = NO_ADJUSTMENTS,
    size: tuple[int, int] | None = None,
) -> Iterator[np.ndarray]:
    """Yield the RGB frames with the given non-decreasing numbers. A repeated number repeats its frame.

    To verify the frame count, decoding continues to frame `expected` or, with `whole`, to the end of the file. The
    caller applies the pixel aspect ratio of `display`, unless the frames are scaled to `size` (height, width) here.

    Raises SourceError if the file does not have `expected` frames.
    """
    repeats = Counter(numbers)
    count = 0
    with open_video(path, threads) as (container, stream):
        decoding = DecodingPass(path, container, stream)
        for frame in decoding.frames():
            beat()
            if count in repeats:
                yield from repeat(decoding.screen.rgb(frame, display.levels, size), repeats[count])
            count += 1
            if count > expected or (count == expected and not whole):
                break
    if decoding.anew:
        remaining = [number for number in numbers if number >= count]
        yield from read_pyav(path, remaining, expected, whole, beat, 1, display, size)
        return
    _check_count(path, count, expected)


def read_images(
    path: Path,
    numbers: Sequence[int],
    expected: int,
    whole: bool,
    beat: Heartbeat,
    threads: int = 1,
    display: DisplayAdjustments = NO_ADJUSTMENTS,
) -> Iterator[np.ndarray]:
    """Like `read_pyav`, for a folder of images. Numbers are original frame numbers, counting missing frames."""
    images = list_frames(path).numbered()
    count = max(images) + 1
    _check_count(path, count if whole else min(count, expected), expected)
    for number, same in groupby(numbers):
        beat()
        yield from repeat(read_frame(path / images[number], display), len(list(same)))


# Keyed by `Index.reader`. Old indexes may name decord, which is only used on request; see `decord_reader`.
READERS: dict[str, FrameReader] = {"pyav": read_pyav, "decord": read_pyav, "images": read_images}


def _check_count(path: Path, actual: int, expected: int) -> None:
    if actual != expected:
        more = "or more " if actual > expected else ""
        raise SourceError(f"{path}: read {actual} {more}frames, but the index has {expected}; has the file changed?")


def resize_frame(picture: np.ndarray, height: int, width: int, quick: bool = False) -> np.ndarray:
    """Resize a frame by area averaging (OpenCV's INTER_AREA on RGB).

    With `quick`, approximate this by an integer-factor box filter followed by bilinear interpolation.
    """
    if picture.shape[:2] == (height, width):
        return picture
    import cv2  # imported lazily: most videos are not resized

    from features.video.pixels.box_filter import box_downscale, box_factor

    if exact_factor := box_factor(picture, height, width):
        return box_downscale(picture, exact_factor)
    factor = min(picture.shape[0] // height, picture.shape[1] // width)
    if quick and factor:
        rows, columns = (side // factor for side in picture.shape[:2])
        picture = cv2.resize(
            picture[: rows * factor, : columns * factor], (columns, rows), interpolation=cv2.INTER_AREA
        )
    interpolation = cv2.INTER_LINEAR if quick else cv2.INTER_AREA
    resized: np.ndarray = cv2.resize(np.ascontiguousarray(picture), (width, height), interpolation=interpolation)
    return resized
