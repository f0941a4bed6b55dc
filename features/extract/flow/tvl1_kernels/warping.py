"""Bicubic warping of the second image, and the linearised residual that it gives (equation 1)."""

import numpy as np

from features.extract.flow.tvl1_kernels.jit import HALF, ONE, ZERO, Float4, add_scaled, clip, inlined, kernel

# The planes of the data term. The residual is ρ(u) = RHO_0 + I1_X u1 + I1_Y u2, and GAIN is -1 / |∇I1|².
I1_X, I1_Y, RHO_0, GAIN = range(4)
MIN_SQUARED_GRADIENT = np.float32(1e-7)
BORDER = 3  # pixels: further out, all four taps would read the same replicated value
TEXEL = np.dtype([(name, np.float32) for name in ("grey", "dx", "dy", "padding")], align=True)  # one 128-bit vector


class DataTerm:
    """The brightness constancy term of two float32 images (height, width)."""

    def __init__(self, i0: np.ndarray, i1: np.ndarray) -> None:
        height, width = i0.shape
        self._i0 = i0
        self._texture = np.empty((height + 2 * BORDER, width + 2 * BORDER), TEXEL)
        fill_texture(i1, self._texture)
        self._planes = np.empty((height, 4, width), np.float32)
        self._taps = np.empty((2, width), np.uint32)
        self._weights = np.empty((2, 4, width), np.float32)

    def linearise(self, u0: np.ndarray) -> np.ndarray:
        """Return the planes of equation 1 at the flow `u0`, float32 (height, 4, width). The next call reuses them."""
        warp(self._texture, u0, self._taps, self._weights, self._planes)
        complete_residual(self._i0, u0, self._planes)
        return self._planes


@kernel
def fill_texture(image: np.ndarray, texture: np.ndarray) -> None:
    """Interleave an image with its central differences, inside a replicated `BORDER`."""
    height, width = image.shape
    for row in range(height + 2 * BORDER):
        above, y, below = neighbours(row - BORDER, height)
        for column in range(width + 2 * BORDER):
            left, x, right = neighbours(column - BORDER, width)
            texel = texture[row, column]
            texel.grey = image[y, x]
            texel.dx = HALF * (image[y, right] - image[y, left])
            texel.dy = HALF * (image[below, x] - image[above, x])
            texel.padding = ZERO


@inlined
def neighbours(index: int, length: int) -> tuple[np.uint64, np.uint64, np.uint64]:
    """Return the nearest valid index between its valid neighbours. Unsigned indices need no test for negatives."""
    index = min(max(index, 0), length - 1)
    return np.uint64(max(index - 1, 0)), np.uint64(index), np.uint64(min(index + 1, length - 1))


@kernel
def warp(texture: np.ndarray, u0: np.ndarray, taps: np.ndarray, weights: np.ndarray, data: np.ndarray) -> None:
    """Write ∇I1(x + u0) to its planes of `data`, and I1(x + u0) to RHO_0.

    `taps` and `weights` hold one row's values for each axis. They have their own loops, which can be vectorised.
    """
    height, _, width = data.shape
    for y in range(height):
        for x in range(width):
            taps[0, x], fraction = first_tap(x, u0[y, 0, x], width)
            weights[0, 0, x], weights[0, 1, x], weights[0, 2, x], weights[0, 3, x] = cubic_weights(fraction)
        for x in range(width):
            taps[1, x], fraction = first_tap(y, u0[y, 1, x], height)
            weights[1, 0, x], weights[1, 1, x], weights[1, 2, x], weights[1, 3, x] = cubic_weights(fraction)
        for x in range(width):
            grey, dx, dy, padding = interpolate(texture, taps, weights, x)
            data[y, RHO_0, x], data[y, I1_X, x], data[y, I1_Y, x] = grey, dx, dy
            data[y, GAIN, x] = padding  # if it were unused, the compiler would load each texel in two parts


@inlined
def first_tap(pixel: int, displacement: np.float32, length: int) -> tuple[np.int32, np.float32]:
    """Return the texture index of the first of four taps along one axis, and the position's fractional part."""
    position = np.float32(np.int32(pixel)) + displacement  # AVX2 converts only 32-bit integers
    position = clip(position, np.float32(1 - BORDER), np.float32(length))
    whole = np.floor(position)
    return np.int32(whole + np.float32(BORDER - 1)), position - whole


@inlined
def cubic_weights(t: np.float32) -> Float4:
    """Return the Catmull-Rom weights of the samples at -1, 0, 1 and 2, for a position `t` between 0 and 1."""
    s = ONE - t
    return (
        -HALF * t * s * s,
        (np.float32(1.5) * t - np.float32(2.5)) * t * t + ONE,
        (np.float32(1.5) * s - np.float32(2.5)) * s * s + ONE,
        -HALF * s * t * t,
    )


@inlined
def interpolate(texture: np.ndarray, taps: np.ndarray, weights: np.ndarray, x: int) -> Float4:
    """Return the weighted sum of the 4 x 4 texels for pixel `x` of a row."""
    left, top = taps[0, x], taps[1, x]
    empty = (-ZERO, -ZERO, -ZERO, -ZERO)  # adding to -0 changes no float, so the compiler omits it
    total = empty
    for row in range(4):
        line = empty
        for column in range(4):
            texel = texture[top + row, left + column]
            line = add_scaled(line, weights[0, column, x], (texel.grey, texel.dx, texel.dy, texel.padding))
        total = add_scaled(total, weights[1, row, x], line)
    return total


@kernel
def complete_residual(i0: np.ndarray, u0: np.ndarray, data: np.ndarray) -> None:
    """Subtract the other constant terms of equation 1 from the warped image in RHO_0, and fill in GAIN."""
    height, width = i0.shape
    for y in range(height):
        for x in range(width):
            dx, dy = data[y, I1_X, x], data[y, I1_Y, x]
            data[y, RHO_0, x] = data[y, RHO_0, x] - dx * u0[y, 0, x] - dy * u0[y, 1, x] - i0[y, x]
            data[y, GAIN, x] = -ONE / max(dx * dx + dy * dy, MIN_SQUARED_GRADIENT)
