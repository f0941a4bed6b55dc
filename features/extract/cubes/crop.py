"""Cropping of spatio-temporal cubes from a window of frames, as in LBR-SPR (vad_datasets.py)."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Literal

import cv2
import numpy as np

Border = Literal["hard", "elastic", "predict"]


def window_indices(frame: int, frames: int, context: int, border: Border) -> np.ndarray:
    """Return the int64 indices of the temporal window around `frame` in a clip of `frames` frames, oldest first.

    With c = `context`, the border modes are:

    hard      frame - c .. frame + c; the first and last frames are repeated outside the clip
    elastic   2c + 1 frames, shifted to fit inside the clip
    predict   frame - c .. frame; the first frame is repeated before the clip

    If the clip is shorter than the window, its last frame is repeated. The reference code fails in that case.
    """
    first = frame - context
    length = 2 * context + 1
    if border == "predict":
        length = context + 1
    elif border == "elastic":
        last_start = max(frames - length, 0)
        first = min(max(first, 0), last_start)

    return np.clip(np.arange(first, first + length), 0, frames - 1)


def sliding_windows(
    rows: Iterable[np.ndarray], frames: int, context: int, border: Border
) -> Iterator[list[np.ndarray]]:
    """Yield the window of rows around each frame of a clip, reading `rows` once and keeping one window in memory."""
    source = iter(rows)
    buffer: dict[int, np.ndarray] = {}
    read = 0
    for frame in range(frames):
        indices = window_indices(frame, frames, context, border).tolist()
        while read <= indices[-1]:
            buffer[read] = next(source)
            read += 1

        buffer = {index: row for index, row in buffer.items() if index >= indices[0]}
        yield [buffer[index] for index in indices]


def crop_bounds(boxes: np.ndarray, height: int, width: int) -> np.ndarray:
    """Return the int64 (k, 4) crop bounds x1, y1, x2, y2 of boxes (k, 4 or more); x2 and y2 are exclusive.

    Coordinates are rounded up, as in the reference code, and clipped to the frame.
    """
    limits = np.array([width, height, width, height])
    bounds: np.ndarray = np.clip(np.ceil(boxes[:, :4]), 0, limits).astype(np.int64)
    return bounds


def is_nonempty(boxes: np.ndarray, height: int, width: int) -> np.ndarray:
    """Return a bool (k,) mask of the boxes that contain at least one pixel of the frame."""
    x1, y1, x2, y2 = crop_bounds(boxes, height, width).T
    return np.asarray((x2 > x1) & (y2 > y1))


def crop_cubes(images: Sequence[np.ndarray], boxes: np.ndarray, size: int) -> np.ndarray:
    """Crop boxes (k, 4 or more) from T uint8 or float32 images (h, w, C) into cubes (k, T, size, size, C).

    The same box is cropped from every image and resized with OpenCV's defaults: bilinear, half-pixel centres, no
    antialiasing, fixed-point arithmetic for uint8. Every box must contain a pixel.
    """
    height, width, channels = images[0].shape
    bounds = crop_bounds(boxes, height, width).tolist()

    cubes = np.empty((len(boxes), len(images), size, size, channels), images[0].dtype)
    for cube, (x1, y1, x2, y2) in zip(cubes, bounds, strict=True):
        for patch, image in zip(cube, images, strict=True):
            cv2.resize(image[y1:y2, x1:x2], (size, size), dst=patch)
    return cubes
