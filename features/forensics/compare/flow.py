"""Comparison of two optical flow artifacts: endpoint error, and the linear map from one to the other."""

from collections.abc import Iterator
from dataclasses import dataclass, field

import numpy as np

from features.forensics.compare.finding import DiffMetrics, DiffResult, Finding, SlicedArray, format_number
from features.utils.text.formatting import format_count

# Frame offsets to try between the two flows.
SHIFTS = (0, -1, 1)
# Maximum relative distance between a fitted linear map and a known one.
MAX_TRANSFORM_ERROR = 0.15
# A map is reported only if it explains at least this fraction of the second flow's sum of squares.
MIN_EXPLAINED = 0.5
# Vectors are stored in steps of 1/64 px.
TOLERANCE = 1 / 64
_ROWS = 8

KNOWN_TRANSFORMS = {
    "": np.eye(2),
    "x and y are swapped": np.array([[0.0, 1.0], [1.0, 0.0]]),
    "x replaces y": np.array([[1.0, 0.0], [1.0, 0.0]]),
    "y replaces x": np.array([[0.0, 1.0], [0.0, 1.0]]),
    "vectors point the other way": -np.eye(2),
    "x is negated, as in a mirrored frame": np.diag([-1.0, 1.0]),
    "y is negated": np.diag([1.0, -1.0]),
}


@dataclass
class FlowPairStats:
    """Running sums over two flows, from which the endpoint error and the least-squares linear map follow.

    pixels   number of pixels that are valid in both flows
    alone    number of pixels that are valid in only one
    apart    sum of endpoint errors, in pixels
    largest  maximum endpoint error, in pixels
    first    (2, 2): sum of outer products of the first flow
    cross    (2, 2): sum of outer products of the second flow with the first
    second   sum of squares of the second flow
    """

    pixels: int = 0
    alone: int = 0
    apart: float = 0.0
    largest: float = 0.0
    first: np.ndarray = field(default_factory=lambda: np.zeros((2, 2)))
    cross: np.ndarray = field(default_factory=lambda: np.zeros((2, 2)))
    second: float = 0.0

    def add(self, one: np.ndarray, other: np.ndarray) -> None:
        """Accumulate rows of both flows (rows, 2, height, width)."""
        first, second = (np.isfinite(flow).all(axis=1) for flow in (one, other))
        valid = first & second
        self.alone += int((first != second).sum())
        a, b = (np.moveaxis(np.asarray(flow, np.float64), 1, -1)[valid] for flow in (one, other))
        distance = np.hypot(*(b - a).T)
        self.pixels += len(a)
        self.apart += float(distance.sum())
        self.largest = max(self.largest, float(distance.max(initial=0.0)))
        self.first += a.T @ a
        self.cross += b.T @ a
        self.second += float((b**2).sum())

    @property
    def linear(self) -> np.ndarray:
        """The least-squares matrix (2, 2) that maps the first flow to the second."""
        return np.asarray(self.cross @ np.linalg.pinv(self.first))

    @property
    def explained(self) -> float:
        """The fraction of the second flow's sum of squares explained by the linear map, 0 to 1."""
        if not self.second:
            return 0.0
        return float(np.clip(np.trace(self.linear @ self.cross.T) / self.second, 0, 1))


def compare_flow(one: SlicedArray, other: SlicedArray) -> DiffResult:
    """Compare flows a and b, each (rows, 2, height, width) with x and y in pixels per frame, and NaN where invalid."""
    shape = Finding("shape", _format_shapes(one, other), one.shape == other.shape)
    if one.shape[2:] != other.shape[2:]:
        message = "the frame sizes differ, so vectors cannot be compared per pixel; compute both at the same size"
        return DiffResult(False, (shape, Finding("verdict", message, False)))
    by_shift = {shift: accumulate_stats(one, other, shift) for shift in SHIFTS}
    best = max(SHIFTS, key=lambda shift: (by_shift[shift].explained, shift == 0))
    unshifted, best_stats = by_shift[0], by_shift[best]
    if not unshifted.pixels:
        return DiffResult(False, (shape, Finding("verdict", "no pixel has a vector in both", False)))
    figures: DiffMetrics = {
        "mean_distance": unshifted.apart / unshifted.pixels,
        "largest_distance": unshifted.largest,
        "explained": best_stats.explained,
        "shift": best,
    }
    same = one.shape == other.shape and unshifted.largest <= TOLERANCE
    equal = same and not unshifted.alone
    mean_error = unshifted.apart / unshifted.pixels
    message = f"vectors are {format_number(mean_error)} px apart on average, {format_number(unshifted.largest)} at most"
    if unshifted.alone:
        total = unshifted.pixels + unshifted.alone
        message += f"; {format_count(unshifted.alone, 'pixel')} of {total:,} have a vector in only one flow"
    findings = (shape, Finding("values", message, equal), *_diagnose_difference(best_stats, best, same))
    return DiffResult(equal, findings, figures)


def accumulate_stats(one: SlicedArray, other: SlicedArray, shift: int) -> FlowPairStats:
    """Accumulate statistics over row t of the second flow and row t + shift of the first, for all t."""
    stats = FlowPairStats()
    first = max(0, -shift)
    after = min(other.shape[0], one.shape[0] - shift)
    for start in range(first, after, _ROWS):
        stop = min(start + _ROWS, after)
        stats.add(one[start + shift : stop + shift], other[start:stop])
    return stats


def _format_shapes(one: SlicedArray, other: SlicedArray) -> str:
    a, b = (f"{format_count(flow.shape[0], 'row')} of {flow.shape[3]}x{flow.shape[2]} px" for flow in (one, other))
    return f"{a} each" if a == b else f"{a} and {b}"


def _diagnose_difference(stats: FlowPairStats, shift: int, equal: bool) -> Iterator[Finding]:
    """Yield findings that explain how two flows differ, such as a frame shift or a linear transform of the vectors."""
    if equal:
        alone = ", where both have a vector" if stats.alone else ""
        yield Finding("verdict", f"equal within 1/64 px, the quantisation step{alone}", not stats.alone)
        return
    if shift:
        yield Finding(
            "time", f"b is a frame {'early' if shift > 0 else 'late'}: its row t is a's row t {shift:+d}", False
        )
    if stats.explained < MIN_EXPLAINED:
        message = f"a explains only {100 * stats.explained:.0f} % of b: a different video, or not optical flow"
        yield Finding("verdict", message, False)
        return
    name, scale = identify_transform(stats.linear)
    if name is None:
        entries = ", ".join(f"{value:.2f}" for value in stats.linear.ravel())
        yield Finding("verdict", f"b is about a times the matrix ({entries}), which matches no known mistake", False)
        return
    longer = "" if 0.9 <= scale <= 1.1 else f"vectors of b are {format_number(scale)} times as long"
    message = "; ".join(part for part in (name and f"in b {name}", longer) if part)
    yield Finding(
        "verdict",
        message or f"the same motion from a different method or size ({stats.explained:.3f} explained)",
        False,
    )


def identify_transform(linear: np.ndarray) -> tuple[str | None, float]:
    """Return the name (None if none is close) and scale of the known transform closest to `linear` (2, 2)."""
    fits: dict[str, tuple[float, float]] = {}
    for name, pattern in KNOWN_TRANSFORMS.items():
        scale = float((linear * pattern).sum() / (pattern**2).sum())
        fits[name] = (float(np.linalg.norm(linear - scale * pattern)), scale)
    nearest = min(fits, key=lambda name: fits[name][0] if fits[name][1] > 0 else np.inf)
    residual, scale = fits[nearest]
    return (
        (nearest, scale)
        if scale > 0 and residual <= MAX_TRANSFORM_ERROR * float(np.linalg.norm(linear))
        else (None, 1.0)
    )
