"""TV-L1 in plain float64 NumPy, with whole passes and no padding: a second implementation to test the kernels with."""

from itertools import product

import numpy as np
from scipy.ndimage import correlate, map_coordinates

TAU, LAMBDA, THETA, EPSILON = 0.25, 0.15, 0.3, 0.01
BINOMIAL = np.array([1, 4, 6, 4, 1]) / 16


def reference_flow(first, second, variant, levels=5):
    """Return the flow (2, height, width) between two grey images."""
    i0, i1 = first.astype(float), second.astype(float)
    smaller = [downscale(image, variant) for image in (i0, i1)]
    if levels == 1 or min(smaller[0].shape) < 16:
        return solve(i0, i1, np.zeros((2, *i0.shape)))
    coarse = reference_flow(*smaller, variant, levels - 1)
    u = np.stack([resize(plane, i0.shape, np.divide(plane.shape, i0.shape)) for plane in coarse])
    return solve(i0, i1, u * (2 if variant == "tsn" else 1.25))


def downscale(image, variant):
    if variant == "tsn":
        return correlate(image, np.outer(BINOMIAL, BINOMIAL), mode="mirror")[::2, ::2]
    return resize(image, [round(0.8 * side) for side in image.shape], [1.25, 1.25])


def resize(image, shape, steps):
    return map_coordinates(image, np.indices(shape) * np.reshape(steps, (2, 1, 1)), order=1, mode="nearest")


def cubic(distance):
    t = np.abs(distance)
    return np.where(t <= 1, 1.5 * t**3 - 2.5 * t**2 + 1, -0.5 * t**3 + 2.5 * t**2 - 4 * t + 2)


def warp(image, u):
    y, x = np.indices(image.shape) + u[::-1]
    height, width = image.shape
    warped = 0
    for down, right in product(range(-1, 3), repeat=2):
        row, column = np.floor(y).astype(int) + down, np.floor(x).astype(int) + right
        warped += cubic(y - row) * cubic(x - column) * image[row.clip(0, height - 1), column.clip(0, width - 1)]
    return warped


def threshold(rho, gradient):
    squared, limit = (gradient**2).sum(axis=0), LAMBDA * THETA
    cases = [rho < -limit * squared, rho > limit * squared, squared > 1e-7]
    return np.select(cases, [limit, -limit, -rho / np.maximum(squared, 1e-7)]) * gradient


def solve(i0, i1, u):
    dy, dx = (plane[1:-1, 1:-1] for plane in np.gradient(np.pad(i1, 1, mode="edge")))
    p = np.zeros((2, *u.shape))
    for _ in range(5):
        u0, warped, gradient = u, warp(i1, u), np.stack([warp(dx, u), warp(dy, u)])
        wait = 0
        for iteration in range(300):
            v = u + threshold((gradient * (u - u0)).sum(axis=0) + warped - i0, gradient)
            previous, u = u, v + THETA * (np.diff(p[0], axis=2, prepend=0) + np.diff(p[1], axis=1, prepend=0))
            slope = np.stack([np.diff(u, axis=2, append=u[:, :, -1:]), np.diff(u, axis=1, append=u[:, -1:])])
            p = (p + TAU / THETA * slope) / (1 + TAU / THETA * np.hypot(*slope))
            if iteration % 2 == 0 or wait >= 1:
                wait -= 1
            elif (wait := ((u - previous) ** 2).sum(axis=0).mean() / EPSILON**2) <= 1:
                break
    return u
