"""The primal-dual iteration on one level of the pyramid (equations 2 to 5).

All arrays are float32 and indexed by [y, plane, x]. Their padding holds the boundary conditions:

u       (height, 2, width + 1): the flow. The last column repeats its neighbour, so the gradient there is zero
px      (height, 2, width + 1): the x components of the dual variables p1 and p2, after a column of zeros
py      (height + 1, 2, width): their y components, after a row of zeros
data    (height, 4, width): the linearised residual; see `warping`
change  (width,): the squared change of u, summed by column, so that the order of additions is the same on every CPU
"""

import numpy as np

from features.extract.flow.tvl1_kernels.jit import ONE, clip, inlined, kernel
from features.extract.flow.tvl1_kernels.warping import GAIN, I1_X, I1_Y, RHO_0, DataTerm

TAU = 0.25  # time step
LAMBDA = 0.15  # weight of the data term
THETA = 0.3  # coupling of u and v
EPSILON = 0.01  # stopping threshold, in pixels
WARPS = 5
MAX_ITERATIONS = 300  # per warp


def refine_flow(i0: np.ndarray, i1: np.ndarray, flow: np.ndarray) -> np.ndarray:
    """Improve an estimate (2, height, width) of the flow between two float32 images (height, width)."""
    height, width = i0.shape
    u = np.zeros((height, 2, width + 1), np.float32)
    px = np.zeros((height, 2, width + 1), np.float32)
    py = np.zeros((height + 1, 2, width), np.float32)
    change = np.zeros(width, np.float32)
    u[:, :, :width] = flow.swapaxes(0, 1)
    data_term = DataTerm(i0, i1)
    for _ in range(WARPS):
        minimise(u, px, py, data_term.linearise(u), change)
    return u[:, :, :width].swapaxes(0, 1)


@kernel
def minimise(u: np.ndarray, px: np.ndarray, py: np.ndarray, data: np.ndarray, change: np.ndarray) -> None:
    """Iterate until equation 5 holds.

    OpenCV's CUDA code tests it only after an even number of iterations, and skips the next k tests after a change of
    k times the tolerance. The extra iterations affect the flow, so this schedule is the same.
    """
    height, _, width = data.shape
    tolerance = EPSILON**2 * height * width
    remaining, excess = MAX_ITERATIONS, 0.0
    while remaining:
        count = min(2 * int(excess / 2) + 2, remaining)
        iterate(u, px, py, data, change, count)
        excess = drain(change) / tolerance
        if excess <= 1:
            return
        remaining -= count


@inlined
def drain(change: np.ndarray) -> float:
    """Return the sum of `change`, and reset it."""
    total = 0.0
    for x in range(len(change)):
        total += change[x]
        change[x] = 0
    return total


@inlined
def iterate(u: np.ndarray, px: np.ndarray, py: np.ndarray, data: np.ndarray, change: np.ndarray, count: int) -> None:
    """Run `count` iterations, and add the last one's squared change of u to `change`.

    A row depends only on its neighbours, so each iteration follows one row behind the previous one, while those rows
    are still in the cache. The result equals that of whole passes.
    """
    height = data.shape[0]
    for front in range(height + count):
        for iteration in range(count):
            y = front - iteration
            if 0 <= y < height:
                update_flow(u, px, py, data, change, y, iteration == count - 1)
            if 0 < y <= height:
                update_dual(u, px, py, y - 1)


@inlined
def update_flow(
    u: np.ndarray, px: np.ndarray, py: np.ndarray, data: np.ndarray, change: np.ndarray, y: int, measure: bool
) -> None:
    """Apply equations 2 and 3 to row `y`. With `measure`, add to `change`."""
    theta, limit = np.float32(THETA), np.float32(LAMBDA * THETA)
    for x in range(data.shape[2]):
        u1, u2 = u[y, 0, x], u[y, 1, x]
        dx, dy = data[y, I1_X, x], data[y, I1_Y, x]
        rho = data[y, RHO_0, x] + dx * u1 + dy * u2
        step = clip(rho * data[y, GAIN, x], -limit, limit)
        delta1 = step * dx + theta * divergence(px, py, y, 0, x)
        delta2 = step * dy + theta * divergence(px, py, y, 1, x)
        u[y, 0, x], u[y, 1, x] = u1 + delta1, u2 + delta2
        if measure:
            change[x] += delta1 * delta1 + delta2 * delta2


@inlined
def divergence(px: np.ndarray, py: np.ndarray, y: int, d: int, x: int) -> np.float32:
    """Return div p_d of equation 3, by backward differences."""
    return np.float32((px[y, d, x + 1] - px[y, d, x]) + (py[y + 1, d, x] - py[y, d, x]))


@inlined
def update_dual(u: np.ndarray, px: np.ndarray, py: np.ndarray, y: int) -> None:
    """Apply equation 4 to row `y`, with forward differences."""
    height, width = u.shape[0], py.shape[2]
    below = y + 1 if y + 1 < height else y
    rate = np.float32(TAU / THETA)
    for d in range(2):
        u[y, d, width] = u[y, d, width - 1]
        for x in range(width):
            ux = rate * (u[y, d, x + 1] - u[y, d, x])
            uy = rate * (u[below, d, x] - u[y, d, x])
            shrink = ONE / (ONE + np.sqrt(ux * ux + uy * uy))
            px[y, d, x + 1] = (px[y, d, x + 1] + ux) * shrink
            py[y + 1, d, x] = (py[y + 1, d, x] + uy) * shrink
