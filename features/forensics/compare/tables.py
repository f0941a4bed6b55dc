"""Boxes or poses of one video in two artifacts: rows are matched frame by frame, then compared."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from scipy.optimize import linear_sum_assignment

from features.datasets.people import COCO17, MIRRORED, SIGMAS, box_around
from features.evaluate.tracking import overlaps
from features.extract.poses.table import JOINTS
from features.forensics.compare.finding import Difference, Figures, Finding, number
from features.store.table import Table
from features.utils.formatting import count

# Overlap from which two boxes are of one object.
LEAST = 0.5
# Frames by which one table may be late, and the number of frames that are used to find that.
SHIFTS = (0, -1, 1, -2, 2)
LOOKED_AT = 400
# A shift is taken only if so much more of the rows match.
BETTER = 0.02
# If fewer boxes match than this share, another size of the frames is tried.
FEW = 0.2

Boxes = tuple[np.ndarray, np.ndarray]


@dataclass(frozen=True)
class MatchedRows:
    """Rows of two tables that are of the same object.

    one, other  int64 (n,): row numbers
    overlap     float64 (n,): intersection over union of their boxes
    rows        number of rows in the compared frames of each table
    shift       frame t of the second table was compared with frame t + shift of the first
    ratio       the second's frames are so many times as large
    """

    one: np.ndarray
    other: np.ndarray
    overlap: np.ndarray
    rows: tuple[int, int]
    shift: int
    ratio: float = 1.0

    @property
    def share(self) -> float:
        """The share of rows that match, 0 to 1: the F1 of one table against the other; 1 without any rows."""
        return 2 * len(self.one) / sum(self.rows) if sum(self.rows) else 1.0

    def figures(self) -> Figures:
        """The figures, for programs."""
        overlap = float(self.overlap.mean()) if len(self.overlap) else 0.0
        return {"matched_share": self.share, "mean_overlap": overlap, "shift": self.shift, "size_ratio": self.ratio}

    def findings(self, plural: str) -> Iterator[Finding]:
        """A shift in time, another size of the frames, and how many rows match."""
        if self.shift:
            frames = count(abs(self.shift), "frame")
            yield Finding("time", f"b is {frames} {'early' if self.shift > 0 else 'late'}", False)
        if self.ratio != 1.0:
            yield Finding("size", f"b's frames are {number(self.ratio)} times as large as a's", False)
        only = [total - len(self.one) for total in self.rows]
        said = f"{len(self.one):,} {plural} in both, {only[0]:,} in a only, {only[1]:,} in b only"
        yield Finding("rows", said, not any(only))


def compare_boxes(one: Table, other: Table) -> Difference:
    """Compare two tables, called a and b, whose first columns are x1, y1, x2, y2."""
    shape = compare_shapes(one, other, "box", "boxes")
    if equal_tables(one, other):
        return Difference(True, (shape, Finding("verdict", "equal: no number differs")))
    found = match_rows(one, other, (one.values[:, :4], other.values[:, :4]))
    said = "no boxes match: another video, or other coordinates"
    if len(found.one):
        said = f"{100 * found.share:.1f} % match; their overlap is {number(float(found.overlap.mean()))} on average"
    return Difference(False, (shape, *found.findings("boxes"), Finding("verdict", said, False)), found.figures())


def compare_shapes(one: Table, other: Table, noun: str, plural: str) -> Finding:
    """The numbers of rows and frames of both tables."""
    a, b = (f"{count(len(table), noun, plural)} in {count(table.frames, 'frame')}" for table in (one, other))
    alike = (len(one), one.frames) == (len(other), other.frames)
    return Finding("shape", f"{a} each" if alike else f"{a} and {b}", alike)


def equal_tables(one: Table, other: Table) -> bool:
    """Whether all numbers and the frames of all rows are equal."""
    return (
        one.values.shape == other.values.shape
        and np.array_equal(one.frame_offsets, other.frame_offsets)
        and np.array_equal(one.values, other.values, equal_nan=True)
    )


def match_rows(one: Table, other: Table, boxes: Boxes) -> MatchedRows:
    """Match rows by their boxes (rows, 4) x1, y1, x2, y2. If few match, frames of another size are tried."""
    found = _best_shift(one, other, boxes)
    ratio = _size_ratio(boxes)
    if found.share >= FEW or abs(ratio - 1) < 0.05:
        return found
    scaled = _best_shift(one, other, (boxes[0], boxes[1] / ratio), ratio)
    return scaled if scaled.share > max(FEW, found.share) else found


def _best_shift(one: Table, other: Table, boxes: Boxes, ratio: float = 1.0) -> MatchedRows:
    """The rows that match without a shift, or at the shift that is clearly better."""
    share = {shift: _match_at(one, other, boxes, shift, LOOKED_AT).share for shift in SHIFTS}
    best = max(SHIFTS, key=lambda shift: share[shift])
    return _match_at(one, other, boxes, best if share[best] > share[0] + BETTER else 0, ratio=ratio)


def _match_at(
    one: Table, other: Table, boxes: Boxes, shift: int, limit: int | None = None, ratio: float = 1.0
) -> MatchedRows:
    """Match rows of frame t of the second table with those of frame t + shift of the first, up to `limit` frames."""
    first, after = max(0, -shift), min(other.frames, one.frames - shift)
    pairs: list[tuple[int, int, float]] = []
    rows = [0, 0]
    for frame in range(first, after if limit is None else min(after, first + limit)):
        here, there = _rows(one, frame + shift), _rows(other, frame)
        rows[0], rows[1] = rows[0] + len(here), rows[1] + len(there)
        both = overlaps(boxes[0][here], boxes[1][there])
        chosen = linear_sum_assignment(np.where(both >= LEAST, both, 0), maximize=True)
        pairs += [(here[a], there[b], float(both[a, b])) for a, b in zip(*chosen, strict=True) if both[a, b] >= LEAST]
    ones, others, shares = np.array(pairs, np.float64).reshape(-1, 3).T
    return MatchedRows(ones.astype(np.int64), others.astype(np.int64), shares, (rows[0], rows[1]), shift, ratio)


def _rows(table: Table, frame: int) -> range:
    return range(int(table.frame_offsets[frame]), int(table.frame_offsets[frame + 1]))


def _size_ratio(boxes: Boxes) -> float:
    """The largest coordinate of the second set, divided by that of the first; 1 without any boxes."""
    reach = [float(np.nanmax(found[:, 2:], initial=0.0)) if len(found) else 0.0 for found in boxes]
    return reach[1] / reach[0] if min(reach) > 0 else 1.0


# Errors of estimated joints: object keypoint similarity (OKS) and percentage of correct keypoints (PCK).

# Yang & Ramanan (PAMI 2013): a joint is correct if its error is at most 0.2 times the longer side of the person's box.
PCK_SHARE = 0.2


def oks(found: np.ndarray, truth: np.ndarray, visible: np.ndarray, areas: np.ndarray) -> np.ndarray:
    """float64 (n,): object keypoint similarity of n persons, 0 to 1; NaN for a person without a visible joint.

    found, truth  (n, 17, 2 or more): x, y in pixels
    visible       (n, 17): which true joints count
    areas         (n,): squared pixels

    It is the mean of exp(-d^2 / (2 s^2 k^2)) over the joints that count: s^2 is the area, k twice the joint's sigma
    (cocodataset/cocoapi, PythonAPI/pycocotools/cocoeval.py, computeOks). COCO takes the area of the person's mask. The
    area of the box is larger and gives higher figures.
    """
    squared = _squared_distances(found, truth)
    similar = np.exp(-squared / (2 * np.asarray(areas, np.float64)[:, None] * (2 * SIGMAS) ** 2))
    return _mean_of(similar, visible)


def pck(
    found: np.ndarray, truth: np.ndarray, visible: np.ndarray, sizes: np.ndarray, share: float = PCK_SHARE
) -> float:
    """The share (0 to 1) of the visible joints with an error of at most `share` times the person's size.

    `sizes` (n,) are the longer sides of the boxes in pixels; for the others, see `oks`. NaN without visible joints.
    Sources: Yang & Ramanan, PAMI 2013; open-mmlab/mmpose 1.3.2, PCKAccuracy with norm_item `bbox`.
    """
    near = _squared_distances(found, truth) <= (share * np.asarray(sizes, np.float64)[:, None]) ** 2
    visible = np.asarray(visible, bool)
    return float(near[visible].mean()) if visible.any() else float("nan")


def _squared_distances(found: np.ndarray, truth: np.ndarray) -> np.ndarray:
    return np.asarray(((found[..., :2].astype(np.float64) - truth[..., :2]) ** 2).sum(axis=-1))


def _mean_of(values: np.ndarray, chosen: np.ndarray) -> np.ndarray:
    """The mean of each row's chosen values; NaN for a row without any."""
    counts = np.asarray(chosen, bool).sum(axis=1)
    sums = np.where(chosen, values, 0).sum(axis=1)
    return np.asarray(np.divide(sums, counts, out=np.full(len(sums), np.nan), where=counts > 0))


def compare_poses(one: Table, other: Table) -> Difference:
    """Compare two tables of poses, called a and b: which persons are in both, and how far apart their joints are."""
    shape = compare_shapes(one, other, "person", "persons")
    if equal_tables(one, other):
        return Difference(True, (shape, Finding("verdict", "equal: no number differs")))
    boxes = (person_boxes(one), person_boxes(other))
    found = match_rows(one, other, boxes)
    findings, figures = [shape, *found.findings("persons")], found.figures()
    said = "no persons match: another video, or other coordinates"
    if len(found.one):
        first = joints(one)[found.one]
        second = joints(other)[found.other] / np.array([found.ratio, found.ratio, 1.0])
        findings += _joints(first, second, boxes[0][found.one])
        figures["oks"] = similarity = mean_oks(first, second, boxes[0][found.one])
        said = f"persons in both have an object keypoint similarity of {number(similarity)} on average"
    return Difference(False, (*findings, Finding("verdict", said, False)), figures)


def joints(table: Table) -> np.ndarray:
    """(rows, 17, 3): x, y and score of each joint."""
    return table.values[:, JOINTS].reshape(-1, len(COCO17), 3)


def person_boxes(table: Table) -> np.ndarray:
    """(rows, 4): the smallest box around each person's joints with a score above 0; without any, the detector's box.

    The detector's boxes are not used for all, because detectors leave different margins around people, and published
    poses may have no boxes.
    """
    found = joints(table).astype(np.float64)
    around = box_around(found[..., :2], found[..., 2] > 0)
    return np.where(np.isfinite(around), around, np.nan_to_num(table.values[:, :4]))


def mean_oks(one: np.ndarray, other: np.ndarray, boxes: np.ndarray) -> float:
    """The mean object keypoint similarity of persons (n, 17, 3), over joints that both have; NaN if there are none."""
    areas = np.maximum((boxes[:, 2] - boxes[:, 0]) * (boxes[:, 3] - boxes[:, 1]), 1.0)
    seen = (one[..., 2] > 0) & (other[..., 2] > 0)
    found = oks(other, one, seen, areas)
    return float(np.nanmean(found)) if np.isfinite(found).any() else float("nan")


def _joints(one: np.ndarray, other: np.ndarray, boxes: np.ndarray) -> Iterator[Finding]:
    """The order of joints in b, and the distance of each joint as a share of the person's height."""
    heights = np.maximum(boxes[:, 3] - boxes[:, 1], 1.0)
    between = np.linalg.norm(other[:, :, None, :2] - one[:, None, :, :2], axis=-1) / heights[:, None, None]
    order = tuple(linear_sum_assignment(np.median(between, axis=0))[1].tolist())
    if order == MIRRORED:
        yield Finding("joints", "left and right are swapped in b", False)
    elif order != tuple(range(len(COCO17))):
        moved = [f"{COCO17[found]} at {COCO17[place]}" for place, found in enumerate(order) if found != place]
        yield Finding("joints", f"b's joints may stand in another order: {', '.join(moved[:4])}", False)
    apart = np.diagonal(between, axis1=1, axis2=2)
    worst = int(np.nanargmax(np.nanmedian(apart, axis=0)))
    yield Finding(
        "joints",
        f"joints are {100 * float(np.nanmedian(apart)):.1f} % of a person's height apart (median); "
        f"the most apart is the {COCO17[worst].replace('_', ' ')}",
        bool(np.nanmax(apart) == 0),
    )
