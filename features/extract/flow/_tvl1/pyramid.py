"""The coarse-to-fine scheme. The variants differ only in their image pyramid."""

from collections.abc import Callable
from dataclasses import dataclass

import cv2
import numpy as np

from features.extract.flow._tvl1.solver import refine_flow

MAX_LEVELS = 5
MIN_SIDE = 16  # of a downscaled level, in pixels
BILINEAR_ZOOM = 1.25


@dataclass(frozen=True)
class PyramidTvl1:
    """TV-L1 on a pyramid in which `downscale` divides the sides by `zoom`."""

    downscale: Callable[[np.ndarray], np.ndarray]
    zoom: float

    def calc(self, first: np.ndarray, second: np.ndarray, _flow: None = None) -> np.ndarray:
        """Return the flow between two uint8 grey images, float32 (height, width, 2), like OpenCV's estimators."""
        (i0, i1), *finer = zip(self.levels(first), self.levels(second), strict=True)
        flow = refine_flow(i0, i1, np.zeros((2, *i0.shape), np.float32))
        for i0, i1 in finer:
            flow = refine_flow(i0, i1, self.upscale_flow(flow, *i0.shape))
        return flow.transpose(1, 2, 0)

    def levels(self, image: np.ndarray) -> list[np.ndarray]:
        """Return an image's pyramid in float32, coarsest level first."""
        levels = [image]
        while len(levels) < MAX_LEVELS and min((level := self.downscale(levels[-1])).shape) >= MIN_SIDE:
            levels.append(level)
        return [np.ascontiguousarray(level, np.float32) for level in reversed(levels)]

    def upscale_flow(self, flow: np.ndarray, height: int, width: int) -> np.ndarray:
        """Convert flow (2, rows, columns) to the size and the pixels of the next finer level."""
        _, rows, columns = flow.shape
        wide = resample(flow * np.float32(self.zoom), -1, width, columns / width)
        return resample(wide, -2, height, rows / height)


def downscale_gaussian(image: np.ndarray) -> np.ndarray:
    """Blur and halve an image, as OpenCV 2.4 does. In float64 all levels are exact, and so equal on every CPU."""
    return np.asarray(cv2.pyrDown(image.astype(np.float64, copy=False)))


def downscale_bilinear(image: np.ndarray) -> np.ndarray:
    """Shrink an image to 0.8 of its size without blurring, as OpenCV 4 does."""
    height, width = (round(side / BILINEAR_ZOOM) for side in image.shape)
    short = resample(image.astype(np.float32, copy=False), -2, height, BILINEAR_ZOOM)
    return resample(short, -1, width, BILINEAR_ZOOM)


def resample(images: np.ndarray, axis: int, length: int, step: float) -> np.ndarray:
    """Interpolate the rows (axis -2) or columns (-1) linearly, at `length` positions that are `step` apart.

    The first pixels coincide, as in OpenCV's CUDA resize. `cv2.resize` aligns the images' edges instead.
    """
    fraction, whole = np.modf(np.arange(length, dtype=np.float32) * np.float32(step))
    index = whole.astype(np.intp)
    before: np.ndarray = images.take(index, axis, mode="clip")
    rise = images.take(index + 1, axis, mode="clip")
    rise -= before  # in place, since fresh memory costs more than the arithmetic
    rise *= fraction if axis == -1 else fraction[:, None]
    before += rise
    return before


VARIANTS = {"tsn": PyramidTvl1(downscale_gaussian, 2.0), "denseflow": PyramidTvl1(downscale_bilinear, BILINEAR_ZOOM)}
