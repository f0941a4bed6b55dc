"""Comparison of two box tables for one video, with rows matched frame by frame."""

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

# Minimum IoU for two boxes to match.
LEAST = 0.5
# Frame offsets to try between the two tables, and the number of frames used to choose one.
SHIFTS = (0, -1, 1, -2, 2)
LOOKED_AT = 400
# A non-zero offset must increase the matched fraction by more than this.
BETTER = 0.02
# Below this matched fraction, a different frame size is tried.
FEW = 0.2

Boxes = tuple[np.ndarray, np.ndarray]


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

    def figures(self) -> Figures:
        """Return the machine-readable metrics."""
        overlap = float(self.overlap.mean()) if len(self.overlap) else 0.0
        return {"matched_share": self.share, "mean_overlap": overlap, "shift": self.shift, "size_ratio": self.ratio}

    def findings(self, plural: str) -> Iterator[Finding]:
        """Yield findings on the frame offset, the frame size and the number of matched rows."""
        if self.shift:
            frames = count(abs(self.shift), "frame")
            yield Finding("time", f"b is {frames} {'early' if self.shift > 0 else 'late'}", False)
        if self.ratio != 1.0:
            yield Finding("size", f"b's frames are {number(self.ratio)} times as large as a's", False)
        only = [total - len(self.one) for total in self.rows]
        message = f"{len(self.one):,} {plural} in both, {only[0]:,} in a only, {only[1]:,} in b only"
        yield Finding("rows", message, not any(only))


def compare_boxes(one: Table, other: Table) -> Difference:
    """Compare tables a and b, whose first columns are x1, y1, x2, y2."""
    shape = compare_shapes(one, other, "box", "boxes")
    if equal_tables(one, other):
        return Difference(True, (shape, Finding("verdict", "equal: all values are identical")))
    matches = match_rows(one, other, (one.values[:, :4], other.values[:, :4]))
    message = "no boxes match: a different video or coordinate system"
    if len(matches.one):
        message = f"{100 * matches.share:.1f} % match; mean IoU {number(float(matches.overlap.mean()))}"
    return Difference(False, (shape, *matches.findings("boxes"), Finding("verdict", message, False)), matches.figures())


def compare_shapes(one: Table, other: Table, noun: str, plural: str) -> Finding:
    """Compare the row and frame counts of two tables."""
    a, b = (f"{count(len(table), noun, plural)} in {count(table.frames, 'frame')}" for table in (one, other))
    alike = (len(one), one.frames) == (len(other), other.frames)
    return Finding("shape", f"{a} each" if alike else f"{a} and {b}", alike)


def equal_tables(one: Table, other: Table) -> bool:
    """Return whether two tables have identical values and frame offsets."""
    return (
        one.values.shape == other.values.shape
        and np.array_equal(one.frame_offsets, other.frame_offsets)
        and np.array_equal(one.values, other.values, equal_nan=True)
    )


def match_rows(one: Table, other: Table, boxes: Boxes) -> MatchedRows:
    """Match rows by the IoU of their boxes (rows, 4). If few match, also try a different frame size."""
    matches = _best_shift(one, other, boxes)
    ratio = _size_ratio(boxes)
    if matches.share >= FEW or abs(ratio - 1) < 0.05:
        return matches
    scaled = _best_shift(one, other, (boxes[0], boxes[1] / ratio), ratio)
    return scaled if scaled.share > max(FEW, matches.share) else matches


def _best_shift(one: Table, other: Table, boxes: Boxes, ratio: float = 1.0) -> MatchedRows:
    """Match rows without a frame offset, unless an offset is clearly better."""
    matched_fraction = {shift: _match_at(one, other, boxes, shift, LOOKED_AT).share for shift in SHIFTS}
    best = max(SHIFTS, key=lambda shift: matched_fraction[shift])
    return _match_at(
        one, other, boxes, best if matched_fraction[best] > matched_fraction[0] + BETTER else 0, ratio=ratio
    )


def _match_at(
    one: Table, other: Table, boxes: Boxes, shift: int, limit: int | None = None, ratio: float = 1.0
) -> MatchedRows:
    """Run Hungarian matching on frame t of the second table and t + shift of the first, for up to `limit` frames."""
    first, after = max(0, -shift), min(other.frames, one.frames - shift)
    pairs: list[tuple[int, int, float]] = []
    rows = [0, 0]
    for frame in range(first, after if limit is None else min(after, first + limit)):
        rows_a, rows_b = _rows(one, frame + shift), _rows(other, frame)
        rows[0], rows[1] = rows[0] + len(rows_a), rows[1] + len(rows_b)
        iou = overlaps(boxes[0][rows_a], boxes[1][rows_b])
        chosen = linear_sum_assignment(np.where(iou >= LEAST, iou, 0), maximize=True)
        pairs += [(rows_a[a], rows_b[b], float(iou[a, b])) for a, b in zip(*chosen, strict=True) if iou[a, b] >= LEAST]
    ones, others, ious = np.array(pairs, np.float64).reshape(-1, 3).T
    return MatchedRows(ones.astype(np.int64), others.astype(np.int64), ious, (rows[0], rows[1]), shift, ratio)


def _rows(table: Table, frame: int) -> range:
    return range(int(table.frame_offsets[frame]), int(table.frame_offsets[frame + 1]))


def _size_ratio(boxes: Boxes) -> float:
    """Estimate the frame size ratio (second / first) from the largest coordinates; 1 without boxes."""
    extents = [float(np.nanmax(side[:, 2:], initial=0.0)) if len(side) else 0.0 for side in boxes]
    return extents[1] / extents[0] if min(extents) > 0 else 1.0


# Yang & Ramanan (PAMI 2013): a joint is correct if its error is at most 0.2 times the longer side of the person's box.
PCK_SHARE = 0.2


def oks(found: np.ndarray, truth: np.ndarray, visible: np.ndarray, areas: np.ndarray) -> np.ndarray:
    """Compute the object keypoint similarity (OKS) of n people, float64 (n,) from 0 to 1.

    found, truth  (n, 17, 2 or more): x, y in pixels
    visible       (n, 17): which ground-truth keypoints count
    areas         (n,), in square pixels

    OKS is the mean of exp(-d^2 / (2 s^2 k^2)) over visible keypoints, where s^2 is the area and k is twice the
    keypoint's sigma (cocodataset/cocoapi, PythonAPI/pycocotools/cocoeval.py, computeOks). It is NaN without visible
    keypoints. COCO uses the mask area; the box area is larger and gives higher values.
    """
    squared = _squared_distances(found, truth)
    similar = np.exp(-squared / (2 * np.asarray(areas, np.float64)[:, None] * (2 * SIGMAS) ** 2))
    return _masked_mean(similar, visible)


def pck(
    found: np.ndarray, truth: np.ndarray, visible: np.ndarray, sizes: np.ndarray, share: float = PCK_SHARE
) -> float:
    """Compute the percentage of correct keypoints (PCK) as a fraction, or NaN without visible keypoints.

    A keypoint is correct if its error is at most `share` times `sizes` (n,), the longer box side in pixels. See `oks`
    for the other arguments. Sources: Yang & Ramanan, PAMI 2013; open-mmlab/mmpose 1.3.2, PCKAccuracy with norm_item
    `bbox`.
    """
    near = _squared_distances(found, truth) <= (share * np.asarray(sizes, np.float64)[:, None]) ** 2
    visible = np.asarray(visible, bool)
    return float(near[visible].mean()) if visible.any() else float("nan")


def _squared_distances(predicted: np.ndarray, truth: np.ndarray) -> np.ndarray:
    return np.asarray(((predicted[..., :2].astype(np.float64) - truth[..., :2]) ** 2).sum(axis=-1))


def _masked_mean(values: np.ndarray, chosen: np.ndarray) -> np.ndarray:
    """Return the mean of each row's selected values, or NaN if none is selected."""
    counts = np.asarray(chosen, bool).sum(axis=1)
    sums = np.where(chosen, values, 0).sum(axis=1)
    return np.asarray(np.divide(sums, counts, out=np.full(len(sums), np.nan), where=counts > 0))


def compare_poses(one: Table, other: Table) -> Difference:
    """Compare pose tables a and b: which people are in both, and how far apart their keypoints are."""
    shape = compare_shapes(one, other, "person", "persons")
    if equal_tables(one, other):
        return Difference(True, (shape, Finding("verdict", "equal: all values are identical")))
    boxes = (person_boxes(one), person_boxes(other))
    matches = match_rows(one, other, boxes)
    findings, figures = [shape, *matches.findings("persons")], matches.figures()
    message = "no persons match: a different video or coordinate system"
    if len(matches.one):
        first = joints(one)[matches.one]
        second = joints(other)[matches.other] / np.array([matches.ratio, matches.ratio, 1.0])
        findings += _keypoint_findings(first, second, boxes[0][matches.one])
        figures["oks"] = similarity = mean_oks(first, second, boxes[0][matches.one])
        message = f"matched persons have a mean object keypoint similarity of {number(similarity)}"
    return Difference(False, (*findings, Finding("verdict", message, False)), figures)


def joints(table: Table) -> np.ndarray:
    """Return the keypoints of a pose table as (rows, 17, 3): x, y and confidence."""
    return table.values[:, JOINTS].reshape(-1, len(COCO17), 3)


def person_boxes(table: Table) -> np.ndarray:
    """Return the bounding box (rows, 4) of each person's detected keypoints, or the detector's box if there are none.

    Keypoint boxes are preferred because detectors leave different margins, and precomputed poses may have no boxes.
    """
    keypoints = joints(table).astype(np.float64)
    around = box_around(keypoints[..., :2], keypoints[..., 2] > 0)
    return np.where(np.isfinite(around), around, np.nan_to_num(table.values[:, :4]))


def mean_oks(one: np.ndarray, other: np.ndarray, boxes: np.ndarray) -> float:
    """Return the mean OKS of poses (n, 17, 3) over keypoints present in both, or NaN if there are none."""
    areas = np.maximum((boxes[:, 2] - boxes[:, 0]) * (boxes[:, 3] - boxes[:, 1]), 1.0)
    visible = (one[..., 2] > 0) & (other[..., 2] > 0)
    similarities = oks(other, one, visible, areas)
    return float(np.nanmean(similarities)) if np.isfinite(similarities).any() else float("nan")


def _keypoint_findings(one: np.ndarray, other: np.ndarray, boxes: np.ndarray) -> Iterator[Finding]:
    """Yield findings on the keypoint order in b, and on keypoint errors relative to body height."""
    heights = np.maximum(boxes[:, 3] - boxes[:, 1], 1.0)
    distances = np.linalg.norm(other[:, :, None, :2] - one[:, None, :, :2], axis=-1) / heights[:, None, None]
    order = tuple(linear_sum_assignment(np.median(distances, axis=0))[1].tolist())
    if order == MIRRORED:
        yield Finding("joints", "left and right are swapped in b", False)
    elif order != tuple(range(len(COCO17))):
        moved = [f"{COCO17[source]} at {COCO17[index]}" for index, source in enumerate(order) if source != index]
        yield Finding("joints", f"b's joints may be in a different order: {', '.join(moved[:4])}", False)
    errors = np.diagonal(distances, axis1=1, axis2=2)
    worst = int(np.nanargmax(np.nanmedian(errors, axis=0)))
    yield Finding(
        "joints",
        f"joints are {100 * float(np.nanmedian(errors)):.1f} % of a person's height apart (median); "
        f"the largest error is at the {COCO17[worst].replace('_', ' ')}",
        bool(np.nanmax(errors) == 0),
    )
