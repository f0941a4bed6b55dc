"""Reads chosen frames of video files and of folders of images. Used only in the decoding process."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, repeat
from pathlib import Path

import numpy as np

from features.errors import SourceError
from features.video.decoding import Decoding, opened
from features.video.display import Display
from features.video.images import read_frame
from features.video.source import frames_in

Beat = Callable[[], None]
Reader = Callable[[Path, Sequence[int], int, bool, Beat, int, Display], Iterator[np.ndarray]]
AS_STORED = Display()


def read_pyav(
    path: Path,
    numbers: Sequence[int],
    expected: int,
    whole: bool,
    beat: Beat,
    threads: int = 1,
    display: Display = AS_STORED,
) -> Iterator[np.ndarray]:
    """RGB of the frames with these numbers. Numbers must not decrease. A repeated number gives its frame again.

    To check the number of frames, it reads to the end of the file (`whole`), or to frame `expected`. The pixel
    aspect ratio of `display` is left to the caller.

    Raises SourceError if the file does not have `expected` frames.
    """
    times = Counter(numbers)
    count = 0
    with opened(path, threads) as (container, stream):
        decoding = Decoding(path, container, stream)
        for frame in decoding.frames():
            beat()
            if count in times:
                yield from repeat(decoding.screen.rgb(frame, display.levels), times[count])
            count += 1
            if count > expected or (count == expected and not whole):
                break
    if decoding.anew:
        remaining = [number for number in numbers if number >= count]
        yield from read_pyav(path, remaining, expected, whole, beat, 1, display)
        return
    _check_count(path, count, expected)


def read_images(
    path: Path,
    numbers: Sequence[int],
    expected: int,
    whole: bool,
    beat: Beat,
    threads: int = 1,
    display: Display = AS_STORED,
) -> Iterator[np.ndarray]:
    """Like `read_pyav`, but for a folder of images. All numbers are those in the whole video."""
    images = frames_in(path).numbered()
    count = max(images) + 1
    _check_count(path, count if whole else min(count, expected), expected)
    for number, same in groupby(numbers):
        beat()
        yield from repeat(read_frame(path / images[number], display), len(list(same)))


# By the reader that an index names. Old indexes may name decord, but it only decodes on request: see `decord_reader`.
READERS: dict[str, Reader] = {"pyav": read_pyav, "decord": read_pyav, "images": read_images}


def _check_count(path: Path, found: int, expected: int) -> None:
    if found != expected:
        more = "or more " if found > expected else ""
        raise SourceError(f"{path}: {found} {more}frames were read, its index says {expected}; has the file changed?")


def scaled(picture: np.ndarray, height: int, width: int, quick: bool = False) -> np.ndarray:
    """A frame at another size. Each new pixel is the mean over its area (OpenCV's INTER_AREA on RGB).

    If it may be `quick`, each is the mean of as many whole pixels, and of its neighbours.
    """
    if picture.shape[:2] == (height, width):
        return picture
    import cv2  # here: most videos keep their size

    part = min(picture.shape[0] // height, picture.shape[1] // width)
    if quick and part:
        rows, columns = (side // part for side in picture.shape[:2])
        picture = cv2.resize(picture[: rows * part, : columns * part], (columns, rows), interpolation=cv2.INTER_AREA)
    how = cv2.INTER_LINEAR if quick else cv2.INTER_AREA
    smaller: np.ndarray = cv2.resize(np.ascontiguousarray(picture), (width, height), interpolation=how)
    return smaller
