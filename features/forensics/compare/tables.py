"""Comparison of two box tables for one video, with rows matched frame by frame."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from scipy.optimize import linear_sum_assignment

from features.forensics.compare.finding import DiffMetrics, DiffResult, Finding, format_number
from features.store.arrays.table import Table
from features.utils.iou import box_iou
from features.utils.text.formatting import format_count

# Minimum IoU for two boxes to match.
MIN_IOU = 0.5
# Frame offsets to try between the two tables, and the number of frames used to choose one.
SHIFTS = (0, -1, 1, -2, 2)
SHIFT_SEARCH_FRAMES = 400
# A non-zero offset must increase the matched fraction by more than this.
MIN_SHIFT_GAIN = 0.02
# Below this matched fraction, a different frame size is tried.
MIN_MATCHED_FRACTION = 0.2

BoxPair = tuple[np.ndarray, np.ndarray]


@dataclass(frozen=True)
class MatchedRows:
    """The pairs of rows in two tables that belong to the same object.

    one, other  int64 (n,): row indices
    overlap     float64 (n,): IoU of the paired boxes
    rows        number of rows of each table in the compared frames
    shift       frame t of the second table was compared with frame t + shift of the first
    ratio       frame size of the second table relative to the first
    """

    one: np.ndarray
    other: np.ndarray
    overlap: np.ndarray
    rows: tuple[int, int]
    shift: int
    ratio: float = 1.0

    @property
    def share(self) -> float:
        """The fraction of matched rows, which is the F1 score of one table against the other; 1 if both are empty."""
        return 2 * len(self.one) / sum(self.rows) if sum(self.rows) else 1.0

    def figures(self) -> DiffMetrics:
        """Return the machine-readable metrics."""
        overlap = float(self.overlap.mean()) if len(self.overlap) else 0.0
        return {"matched_share": self.share, "mean_overlap": overlap, "shift": self.shift, "size_ratio": self.ratio}

    def findings(self, plural: str) -> Iterator[Finding]:
        """Yield findings on the frame offset, the frame size and the number of matched rows."""
        if self.shift:
            frames = format_count(abs(self.shift), "frame")
            yield Finding("time", f"b is {frames} {'early' if self.shift > 0 else 'late'}", False)
        if self.ratio != 1.0:
            yield Finding("size", f"b's frames are {format_number(self.ratio)} times as large as a's", False)
        only = [total - len(self.one) for total in self.rows]
        message = f"{len(self.one):,} {plural} in both, {only[0]:,} in a only, {only[1]:,} in b only"
        yield Finding("rows", message, not any(only))


def compare_boxes(one: Table, other: Table) -> DiffResult:
    """Compare tables a and b, whose first columns are x1, y1, x2, y2."""
    shape = compare_shapes(one, other, "box", "boxes")
    if equal_tables(one, other):
        return DiffResult(True, (shape, Finding("verdict", "equal: all values are identical")))
    matches = match_rows(one, other, (one.values[:, :4], other.values[:, :4]))
    message = "no boxes match: a different video or coordinate system"
    if len(matches.one):
        message = f"{100 * matches.share:.1f} % match; mean IoU {format_number(float(matches.overlap.mean()))}"
    return DiffResult(False, (shape, *matches.findings("boxes"), Finding("verdict", message, False)), matches.figures())


def compare_shapes(one: Table, other: Table, noun: str, plural: str) -> Finding:
    """Compare the row and frame counts of two tables."""
    a, b = (
        f"{format_count(len(table), noun, plural)} in {format_count(table.frames, 'frame')}" for table in (one, other)
    )
    alike = (len(one), one.frames) == (len(other), other.frames)
    return Finding("shape", f"{a} each" if alike else f"{a} and {b}", alike)


def equal_tables(one: Table, other: Table) -> bool:
    """Return whether two tables have identical values and frame offsets."""
    return (
        one.values.shape == other.values.shape
        and np.array_equal(one.frame_offsets, other.frame_offsets)
        and np.array_equal(one.values, other.values, equal_nan=True)
    )


def match_rows(one: Table, other: Table, boxes: BoxPair) -> MatchedRows:
    """Match rows by the IoU of their boxes (rows, 4). If few match, also try a different frame size."""
    matches = _best_shift(one, other, boxes)
    ratio = _size_ratio(boxes)
    if matches.share >= MIN_MATCHED_FRACTION or abs(ratio - 1) < 0.05:
        return matches
    scaled = _best_shift(one, other, (boxes[0], boxes[1] / ratio), ratio)
    return scaled if scaled.share > max(MIN_MATCHED_FRACTION, matches.share) else matches


def _best_shift(one: Table, other: Table, boxes: BoxPair, ratio: float = 1.0) -> MatchedRows:
    """Match rows without a frame offset, unless an offset is clearly better."""
    matched_fraction = {shift: _match_at(one, other, boxes, shift, SHIFT_SEARCH_FRAMES).share for shift in SHIFTS}
    best = max(SHIFTS, key=lambda shift: matched_fraction[shift])
    return _match_at(
        one, other, boxes, best if matched_fraction[best] > matched_fraction[0] + MIN_SHIFT_GAIN else 0, ratio=ratio
    )


def _match_at(
    one: Table, other: Table, boxes: BoxPair, shift: int, limit: int | None = None, ratio: float = 1.0
) -> MatchedRows:
    """Run Hungarian matching on frame t of the second table and t + shift of the first, for up to `limit` frames."""
    first = max(0, -shift)
    after = min(other.frames, one.frames - shift)
    pairs: list[tuple[int, int, float]] = []
    rows = [0, 0]
    for frame in range(first, after if limit is None else min(after, first + limit)):
        rows_a, rows_b = _rows_of_frame(one, frame + shift), _rows_of_frame(other, frame)
        rows[0], rows[1] = rows[0] + len(rows_a), rows[1] + len(rows_b)
        iou = box_iou(boxes[0][rows_a], boxes[1][rows_b])
        chosen = linear_sum_assignment(np.where(iou >= MIN_IOU, iou, 0), maximize=True)
        pairs += [
            (rows_a[a], rows_b[b], float(iou[a, b])) for a, b in zip(*chosen, strict=True) if iou[a, b] >= MIN_IOU
        ]
    ones, others, ious = np.array(pairs, np.float64).reshape(-1, 3).T
    return MatchedRows(ones.astype(np.int64), others.astype(np.int64), ious, (rows[0], rows[1]), shift, ratio)


def _rows_of_frame(table: Table, frame: int) -> range:
    return range(int(table.frame_offsets[frame]), int(table.frame_offsets[frame + 1]))


def _size_ratio(boxes: BoxPair) -> float:
    """Estimate the frame size ratio (second / first) from the largest coordinates; 1 without boxes."""
    extents = [float(np.nanmax(side[:, 2:], initial=0.0)) if len(side) else 0.0 for side in boxes]
    return extents[1] / extents[0] if min(extents) > 0 else 1.0
