"""The coarse-to-fine scheme. The variants differ only in their image pyramid."""

from collections.abc import Callable
from dataclasses import dataclass

import cv2
import numpy as np

from features.extract.flow.tvl1_kernels.jit import inlined, kernel
from features.extract.flow.tvl1_kernels.solver import refine_flow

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
        if first.shape != second.shape:  # the kernels check no bounds
            raise ValueError(f"the images have the shapes {first.shape} and {second.shape}; resize them to one size")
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
        finer = np.empty((2, height, width), np.float32)
        for plane, out in zip(np.multiply(flow, self.zoom, order="C"), finer, strict=True):
            resample(plane, out, rows / height, columns / width)
        return finer


def downscale_gaussian(image: np.ndarray) -> np.ndarray:
    """Blur and halve an image, as OpenCV 2.4 does. In float64 all levels are exact, and so equal on every CPU."""
    return np.asarray(cv2.pyrDown(image.astype(np.float64, copy=False)))


def downscale_bilinear(image: np.ndarray) -> np.ndarray:
    """Shrink an image to 0.8 of its size without blurring, as OpenCV 4 does."""
    smaller = np.empty([round(side / BILINEAR_ZOOM) for side in image.shape], np.float32)
    resample(np.ascontiguousarray(image, np.float32), smaller, BILINEAR_ZOOM, BILINEAR_ZOOM)
    return smaller


@kernel
def resample(image: np.ndarray, out: np.ndarray, step_y: float, step_x: float) -> None:
    """Fill `out` by bilinear interpolation, reading its pixel i at i * step.

    The first pixels coincide, as in OpenCV's CUDA resize. `cv2.resize` aligns the images' edges instead.
    """
    for y in range(out.shape[0]):
        top, bottom, down = linear_taps(y, step_y, image.shape[0])
        for x in range(out.shape[1]):
            left, right, across = linear_taps(x, step_x, image.shape[1])
            at_left = image[top, left] + (image[bottom, left] - image[top, left]) * down
            at_right = image[top, right] + (image[bottom, right] - image[top, right]) * down
            out[y, x] = at_left + (at_right - at_left) * across


@inlined
def linear_taps(pixel: int, step: float, length: int) -> tuple[np.uint64, np.uint64, np.float32]:
    """Return the indices on both sides of pixel * step, and the weight of the second."""
    position = np.float32(pixel) * np.float32(step)
    before = int(position)
    return np.uint64(before), np.uint64(min(before + 1, length - 1)), position - np.float32(before)


VARIANTS = {"tsn": PyramidTvl1(downscale_gaussian, 2.0), "denseflow": PyramidTvl1(downscale_bilinear, BILINEAR_ZOOM)}
