"""Sanity checks on stored values, applied before a commit and by `features verify`."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from features.store.arrays.specs import Array, ArraySpec, to_physical
from features.store.artifact import Artifact

EVERY_ARRAY = "*"
FRAME_SIDE = "frame_side"  # statistic that records the longer side of the frames, in pixels
UNKNOWN_SIDE = 16_384  # assumed if the artifact does not record it
FRAME_MARGIN = 4  # coordinates may be this many frame sides outside the frame
SCORE_TOLERANCE = 1e-3  # allows for rounding in half-precision networks


@dataclass(frozen=True)
class Invariant:
    """A constraint on the physical values of an array. Infinite values are never valid.

    array       array name, or `*` for all arrays; ignored if the artifact has no such array
    columns     table columns to check; () checks all values
    low, high   inclusive range of valid values
    allow_nan   whether NaN may mark missing values
    integer     whether values must be integers, such as class labels
    near_frame  whether values are pixel coordinates in or near the frame; overrides `low` and `high`
    """

    array: str
    columns: tuple[str, ...] = ()
    low: float = -math.inf
    high: float = math.inf
    allow_nan: bool = False
    integer: bool = False
    near_frame: bool = False

    def bounds(self, frame_side: int) -> tuple[float, float]:
        """Return the (minimum, maximum) valid value for frames whose longer side is `frame_side` pixels."""
        if self.near_frame:
            return -FRAME_MARGIN * frame_side, (1 + FRAME_MARGIN) * frame_side
        return self.low, self.high


NO_INFINITY = Invariant(EVERY_ARRAY, allow_nan=True)


def probability_invariant(array: str, *columns: str) -> Invariant:
    """Return an invariant for scores between 0 and 1, with NaN for missing values."""
    return Invariant(array, columns, 0, 1 + SCORE_TOLERANCE, allow_nan=True)


def find_violation(invariants: Sequence[Invariant], spec: ArraySpec, rows: Array, frame_side: int) -> str:
    """Describe the first value in `rows` that violates an invariant, or return "" if all are valid.

    The rows may be in physical units or have the stored dtype.
    """
    for invariant in _applicable(invariants, spec):
        if missing := [name for name in invariant.columns if name not in spec.columns]:
            return f"column {missing[0]!r} is missing"
        values = _physical_values(spec, rows)
        if invariant.columns:
            values = values[..., [spec.columns.index(name) for name in invariant.columns]]
        low, high = invariant.bounds(frame_side)
        valid = np.isfinite(values) & (values >= low) & (values <= high)
        if invariant.integer:
            valid &= values == np.round(values)
        if invariant.allow_nan:
            valid |= np.isnan(values)
        if not valid.all():
            index = np.unravel_index(np.argmin(valid), valid.shape)
            name = columns[index[-1]] if (columns := invariant.columns or spec.columns) else "a value"
            return f"{name} is {values[index]:g}, expected {_describe_expected(invariant, low, high)}"
    return ""


def find_stored_violations(artifact: Artifact, invariants: Sequence[Invariant]) -> Iterator[tuple[str, str]]:
    """Yield (array name, description) for the first violation in each array, reading one chunk at a time.

    An array is skipped if its statistics already prove the invariants.
    """
    statistics = artifact.meta["statistics"]
    side = statistics.get(FRAME_SIDE, UNKNOWN_SIDE)
    for name in artifact.names:
        array = artifact.raw(name)
        summary = statistics.get("arrays", {}).get(name, {})
        unproven = [each for each in _applicable(invariants, array.spec) if not _is_proven(each, summary, side)]
        step = array.spec.chunk_rows
        for start in range(0, len(array) if unproven else 0, step):
            if violation := find_violation(unproven, array.spec, array[start : start + step], side):
                yield name, violation
                break


def _applicable(invariants: Sequence[Invariant], spec: ArraySpec) -> Iterator[Invariant]:
    """Yield the invariants that the array could violate. None apply to frames and flow, the bulk of a store."""
    for invariant in invariants:
        bounded = invariant.near_frame or math.isfinite(invariant.low) or math.isfinite(invariant.high)
        scaled = spec.scale_factor is not None and (invariant.integer or not invariant.allow_nan)
        if invariant.array in (EVERY_ARRAY, spec.name) and (bounded or scaled or spec.dtype.startswith("float")):
            yield invariant


def _physical_values(spec: ArraySpec, rows: Array) -> Array:
    """Return rows in physical units, whether they are given as stored or as physical values."""
    if rows.dtype == spec.dtype:
        return to_physical(spec, rows)
    with np.errstate(over="ignore"):  # values that overflow the stored dtype are stored as infinity
        return rows.astype(spec.dtype) if spec.dtype.startswith("float") and rows.dtype.kind == "f" else rows


def _is_proven(invariant: Invariant, summary: Mapping[str, Any], frame_side: int) -> bool:
    """Return whether an array's summary statistics alone show that it satisfies the invariant."""
    low, high = invariant.bounds(frame_side)
    if invariant.integer or summary.get("non_finite") != 0 or summary.get("min") is None:
        return False
    return bool(low <= summary["min"] and summary["max"] <= high)


def _describe_expected(invariant: Invariant, low: float, high: float) -> str:
    """Describe the values that an invariant allows, for an error message."""
    if invariant.near_frame:
        return "a coordinate in or near the frame"
    limits = [f"{word} {round(end, 2):g}" for word, end in (("from", low), ("up to", high)) if math.isfinite(end)]
    return " ".join(["a whole number" if invariant.integer else "a finite number", *limits])
