"""Pose comparison, with object keypoint similarity (OKS) and percentage of correct keypoints (PCK)."""

from collections.abc import Iterator

import numpy as np
from scipy.optimize import linear_sum_assignment

from features.datasets.keypoints import COCO17, FLIP_INDICES, OKS_SIGMAS, bounding_boxes
from features.extract.poses.table import JOINTS
from features.forensics.compare.finding import DiffResult, Finding, format_number
from features.forensics.compare.tables import compare_shapes, equal_tables, match_rows
from features.store.arrays.table import Table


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
    similar = np.exp(-squared / (2 * np.asarray(areas, np.float64)[:, None] * (2 * OKS_SIGMAS) ** 2))
    return _masked_mean(similar, visible)


def _squared_distances(predicted: np.ndarray, truth: np.ndarray) -> np.ndarray:
    return np.asarray(((predicted[..., :2].astype(np.float64) - truth[..., :2]) ** 2).sum(axis=-1))


def _masked_mean(values: np.ndarray, chosen: np.ndarray) -> np.ndarray:
    """Return the mean of each row's selected values, or NaN if none is selected."""
    counts = np.asarray(chosen, bool).sum(axis=1)
    sums = np.where(chosen, values, 0).sum(axis=1)
    return np.asarray(np.divide(sums, counts, out=np.full(len(sums), np.nan), where=counts > 0))


def compare_poses(one: Table, other: Table) -> DiffResult:
    """Compare pose tables a and b: which people are in both, and how far apart their keypoints are."""
    shape = compare_shapes(one, other, "person", "persons")
    if equal_tables(one, other):
        return DiffResult(True, (shape, Finding("verdict", "equal: all values are identical")))
    boxes = (person_boxes(one), person_boxes(other))
    matches = match_rows(one, other, boxes)
    findings = [shape, *matches.findings("persons")]
    figures = matches.figures()
    message = "no persons match: a different video or coordinate system"
    if len(matches.one):
        first = table_keypoints(one)[matches.one]
        second = table_keypoints(other)[matches.other] / np.array([matches.ratio, matches.ratio, 1.0])
        findings += _keypoint_findings(first, second, boxes[0][matches.one])
        figures["oks"] = similarity = mean_oks(first, second, boxes[0][matches.one])
        message = f"matched persons have a mean object keypoint similarity of {format_number(similarity)}"
    return DiffResult(False, (*findings, Finding("verdict", message, False)), figures)


def table_keypoints(table: Table) -> np.ndarray:
    """Return the keypoints of a pose table as (rows, 17, 3): x, y and confidence."""
    return table.values[:, JOINTS].reshape(-1, len(COCO17), 3)


def person_boxes(table: Table) -> np.ndarray:
    """Return the bounding box (rows, 4) of each person's detected keypoints, or the detector's box if there are none.

    Keypoint boxes are preferred because detectors leave different margins, and precomputed poses may have no boxes.
    """
    keypoints = table_keypoints(table).astype(np.float64)
    around = bounding_boxes(keypoints[..., :2], keypoints[..., 2] > 0)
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
    if order == FLIP_INDICES:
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
