"""Spatial localisation metrics: the region- and track-based detection criteria (RBDC, TBDC) and pixel-level AUC."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from features.errors import DatasetError
from features.evaluate.baselines.catalogue import CONSTANT_BASELINE
from features.evaluate.evaluation import LocalisationResult, System
from features.evaluate.metrics.cells import (
    MIN_ABNORMAL_FRACTION,
    ScoreMaps,
    cell_centres,
    cell_metrics,
    evaluation_grid,
    sample_cell_centres,
)
from features.evaluate.metrics.frame_level import LabelledFrames, MetricValue, auc, equal_error_rate
from features.evaluate.metrics.object_regions import object_regions
from features.extract.cells.grid import Grid, pool_to_cells, upsample_cells
from features.utils.iou import inclusive_iou

# Street Scene (Ramachandra & Jones, WACV 2020): the IoU at which a region is detected, and the fraction of its regions
# at which a track is detected.
BETA = 0.1
ALPHA = 0.1
# Mahadevan et al. (CVPR 2010): an anomaly is detected if this fraction of its pixels is flagged.
MIN_PIXEL_FRACTION = 0.4
_NO_OBJECT = -1
LOCALISATION_NOTE = (
    "regions are the connected components of the masks, and object scores are not post-processed; the masks have no "
    "track IDs, so for TBDC a region continues the track of a region that it overlaps in the previous frame"
)


@dataclass(frozen=True)
class RegionBoxes:
    """Boxes from all videos.

    video, frame   int64 (n,)
    boxes          float64 (n, 4): x1, y1, x2, y2 in pixels, inclusive
    """

    video: np.ndarray
    frame: np.ndarray
    boxes: np.ndarray


def rbdc_tbdc(
    truth: RegionBoxes,
    tracks: np.ndarray,
    detections: RegionBoxes,
    scores: np.ndarray,
    frames: int,
    alpha: float = ALPHA,
    beta: float = BETA,
) -> tuple[float, float]:
    """Compute RBDC and TBDC: areas under the region and track detection rates, up to 1 false positive per frame.

    tracks  (regions,): the track of each ground-truth region, numbered within its video
    scores  (detections,): the score of each detection
    frames  total number of frames in all videos

    A detection detects every region in its frame with an IoU of at least `beta`, and is a false positive if there is
    none. A track is detected once the fraction `alpha` of its regions is. Each distinct score gives one point of the
    curves, whereas the authors' script takes equal scores in the order of the videos.

    Raises ValueError if there are no ground-truth regions.
    """
    if len(truth.frame) == 0:
        raise ValueError("there is no ground-truth region, so RBDC and TBDC are undefined")
    found_at, false = _match_detections(truth, detections, np.argsort(-scores), beta)
    accepted = np.append(0, np.unique(-scores, return_counts=True)[1].cumsum())  # detections at each threshold
    rate = np.append(0, false.cumsum())[accepted] / frames
    of_regions = np.searchsorted(np.sort(found_at), accepted) / len(found_at)
    of_tracks = _track_detection_rate(truth, tracks, found_at, len(scores), alpha)[accepted]
    return _area(rate, of_regions), _area(rate, of_tracks)


def _match_detections(
    truth: RegionBoxes, detections: RegionBoxes, order: np.ndarray, beta: float
) -> tuple[np.ndarray, np.ndarray]:
    """Match detections to ground-truth regions in rank order.

    Returns the rank at which each region is first detected (the number of detections if it never is), and whether the
    detection at each rank is a false positive.
    """
    by_frame: dict[tuple[int, int], list[int]] = {}
    for row, key in enumerate(zip(truth.video.tolist(), truth.frame.tolist(), strict=True)):
        by_frame.setdefault(key, []).append(row)
    found_at = np.full(len(truth.frame), len(order))
    false = np.ones(len(order), bool)
    frame_keys = list(zip(detections.video.tolist(), detections.frame.tolist(), strict=True))
    for rank, row in enumerate(order.tolist()):
        if frame_keys[row] not in by_frame:
            continue
        candidates = np.array(by_frame[frame_keys[row]], np.int64)
        matched = candidates[inclusive_iou(detections.boxes[row], truth.boxes[candidates]) >= beta]
        false[rank] = len(matched) == 0
        found_at[matched] = np.minimum(found_at[matched], rank)
    return found_at, false


def _track_detection_rate(
    truth: RegionBoxes, tracks: np.ndarray, found_at: np.ndarray, steps: int, alpha: float
) -> np.ndarray:
    """Return the fraction of tracks detected after each detection, (steps + 1,)."""
    _, track = np.unique(np.column_stack([truth.video, tracks]), axis=0, return_inverse=True)
    track = track.reshape(-1)
    lengths = np.bincount(track)
    hits = np.zeros(len(lengths))
    arrivals = np.zeros(steps + 1)
    for region in np.argsort(found_at, kind="stable"):
        rank = found_at[region]
        if rank == steps:
            break
        before = hits[track[region]] / lengths[track[region]] >= alpha
        hits[track[region]] += 1
        arrivals[rank + 1] += not before and hits[track[region]] / lengths[track[region]] >= alpha
    return np.asarray(np.cumsum(arrivals) / len(lengths))


def _area(rate: np.ndarray, detected: np.ndarray) -> float:
    """Integrate a curve up to one false positive per frame, extending a shorter curve with its last value."""
    keep = rate <= 1
    at_limit = np.interp(1.0, rate, detected)
    return float(np.trapezoid(np.append(detected[keep], at_limit), np.append(rate[keep], 1.0)))


def mask_regions(mask: np.ndarray) -> np.ndarray:
    """Return the bounding boxes, float64 (k, 4), of the 8-connected components of a bool (height, width) mask."""
    from scipy.ndimage import find_objects, label  # slow to import, and not needed for planning

    parts = find_objects(label(mask, np.ones((3, 3)))[0]) if mask.any() else []
    boxes = [(x.start, y.start, x.stop - 1, y.stop - 1) for y, x in parts]
    return np.array(boxes, np.float64).reshape(-1, 4)


def score_map(objects: np.ndarray, height: int, width: int, floor: float) -> np.ndarray:
    """Paint boxes into a (height, width) map of maximum scores, as precise as they are, with `floor` outside all boxes.

    `objects` is (n, 5): x1, y1, x2, y2, score. Corners are rounded up, as LBR-SPR does when cropping and scoring.
    """
    pixels = np.full((height, width), floor, np.result_type(objects, np.float32))
    corners = np.ceil(objects[:, :4]).astype(np.int64).clip(0)
    for (x1, y1, x2, y2), score in zip(corners, objects[:, 4], strict=True):
        np.maximum(pixels[y1:y2, x1:x2], score, out=pixels[y1:y2, x1:x2])
    return pixels


def pixel_level_score(drawn: np.ndarray, mask: np.ndarray, share: float = MIN_PIXEL_FRACTION) -> float:
    """Return the highest threshold at which a frame is flagged under the pixel-level criterion.

    A normal frame (empty mask) is a false positive if any pixel is flagged. An anomalous frame is detected if the
    fraction `share` of its anomalous pixels is flagged. The ROC curve of these scores is the pixel-level ROC curve.
    """
    if not mask.any():
        return float(drawn.max())
    inside = np.sort(drawn[mask])[::-1]
    return float(inside[int(np.ceil(share * len(inside))) - 1])


@dataclass(frozen=True)
class MaskedVideo:
    """The ground-truth masks of one video, and the size of the frames in which objects were scored.

    masks          returns an iterator over one bool (h, w) mask per frame, True for anomalous pixels; any resolution
    height, width  frame size in pixels
    known          bool (frames,): the frames with a known label, which alone are evaluated; None for all
    """

    masks: Callable[[], Iterator[np.ndarray]]
    height: int
    width: int
    known: np.ndarray | None = None
    # Like `masks`, but bool (objects, h, w), if the dataset knows its objects. Each index is one track.
    _objects: Callable[[], Iterator[np.ndarray]] | None = field(default=None, kw_only=True)


class _Predictions:
    """Accumulates one system's predictions over all videos.

    objects  rows (video, frame, x1, y1, x2, y2, score)
    pixels   the pixel-level score of each frame
    cells    video ID -> cell scores, frame by frame
    """

    def __init__(self, system: System) -> None:
        self.system = system
        self.objects: list[np.ndarray] = []
        self.pixels: list[float] = []
        self.cells: dict[str, list[np.ndarray]] = {}
        self.attention: list[float] = []

    def begin(self, name: str, number: int, video: MaskedVideo, shape: tuple[int, ...]) -> None:
        """Load the predictions for a video whose masks have this shape."""
        objects = np.empty((0, 6)) if self.system.objects is None else finite_objects(self.system.objects(name))
        if video.known is not None:
            objects = objects[np.isin(objects[:, 0], np.flatnonzero(video.known))]
        scale = shape[1] / video.width, shape[0] / video.height
        self._rows = objects * [1.0, *scale, *scale, 1.0]
        self._maps = None if self.system.maps is None else self.system.maps(name)
        self.objects.append(np.column_stack([np.full(len(objects), number), self._rows]))
        self._cells = self.cells.setdefault(name, [])

    def see(self, frame: int, mask: np.ndarray, grid: Grid | None) -> None:
        """Compare one frame's predictions with its mask, and also cell by cell if there is a `grid`."""
        if self._maps:
            self._see_maps(self._maps, frame, mask, grid)
        else:
            first, last = np.searchsorted(self._rows[:, 0], (frame, frame + 1))
            self._see_objects(self._rows[first:last, 1:], mask, grid)

    def _see_maps(self, maps: ScoreMaps, frame: int, mask: np.ndarray, grid: Grid | None) -> None:
        pixel_scores = upsample_cells(maps.scores[frame], *mask.shape)
        self.pixels.append(pixel_level_score(pixel_scores, mask))
        if grid:
            self._cells.append(sample_cell_centres(pixel_scores, grid).ravel())
        if maps.attention is not None and mask.any():
            attention = maps.attention[frame]
            self.attention.append(float((attention * pool_to_cells(mask, attention.shape)).sum()))

    def _see_objects(self, objects: np.ndarray, mask: np.ndarray, grid: Grid | None) -> None:
        """Paint only the pixels that decide, since whole frames would take minutes for an hour of normal video."""
        if mask.any():
            y, x = np.flatnonzero(mask.any(axis=1)), np.flatnonzero(mask.any(axis=0))
            self.pixels.append(pixel_level_score(_sample_score_map(objects, y, x), mask[y][:, x]))
        else:
            corners = np.ceil(objects[:, :4]).clip(0, mask.shape[::-1] * 2)
            has_pixels = (corners[:, 2:] > corners[:, :2]).all(axis=1)
            self.pixels.append(float(objects[has_pixels, 4].max(initial=-np.inf)))
        if grid:
            self._cells.append(_sample_score_map(objects, *cell_centres(mask.shape, grid)).ravel())


def _sample_score_map(objects: np.ndarray, y: np.ndarray, x: np.ndarray) -> np.ndarray:
    """Return these ascending rows and columns of the objects' `score_map`, with -inf outside all boxes."""
    corners = [np.searchsorted(pixels, objects[:, column]) for column, pixels in enumerate((x, y, x, y))]
    return score_map(np.column_stack([*corners, objects[:, 4]]), len(y), len(x), -np.inf)


def evaluate_localisation(
    videos: Mapping[str, MaskedVideo], systems: Sequence[System]
) -> tuple[LocalisationResult, ...]:
    """Evaluate the spatial localisation of all systems that score objects or cells.

    Returns nothing if only baselines do, since there is no model to compare them with.
    """
    spatial = [system for system in systems if system.objects or system.maps]
    if not videos or not any(system.role == "model" for system in spatial):
        return ()
    return localisation_metrics(videos, spatial)


def localisation_metrics(
    videos: Mapping[str, MaskedVideo], systems: Sequence[System]
) -> tuple[LocalisationResult, ...]:
    """Compute each system's localisation metrics over all frames, reading each mask once.

    If any system scores cells, all systems also get cell-level metrics, and a last row gives the chance level.
    """
    predictions = [_Predictions(system) for system in systems]
    by_cells = any(system.maps for system in systems)
    truth = [np.empty((0, 6))]
    object_indices = [np.empty(0, np.int64)]
    abnormal: list[float] = []
    cell_labels: dict[str, list[np.ndarray]] = {}
    for number, (name, video) in enumerate(videos.items()):
        for frame, (mask, boxes, indices) in enumerate(_frame_regions(video)):
            if frame == 0:
                grid = evaluation_grid(*mask.shape) if by_cells else None
                for each in predictions:
                    each.begin(name, number, video, mask.shape)
            if video.known is not None and not video.known[frame]:
                continue
            object_indices.append(indices)
            truth.append(np.column_stack([np.full((len(boxes), 2), (number, frame), np.float64), boxes]))
            abnormal.append(np.count_nonzero(mask) / mask.size)
            if grid:
                cell_labels.setdefault(name, []).append(pool_to_cells(mask, grid).ravel() >= MIN_ABNORMAL_FRACTION)
            for each in predictions:
                each.see(frame, mask, grid)
    regions = np.concatenate(truth)
    abnormal_fraction = np.array(abnormal)
    tracks = np.concatenate(object_indices)
    tracks[tracks == _NO_OBJECT] = link_regions(regions[tracks == _NO_OBJECT])
    labels = {name: np.concatenate(rows).astype(np.int8) for name, rows in cell_labels.items()}
    results = [
        LocalisationResult(
            each.system.name, each.system.role, _system_metrics(regions, tracks, abnormal_fraction, labels, each)
        )
        for each in predictions
    ]
    return (*results, _chance_level(abnormal_fraction, labels)) if by_cells else tuple(results)


def _frame_regions(video: MaskedVideo) -> Iterator[tuple[np.ndarray, np.ndarray, np.ndarray]]:
    """Yield each frame's mask, the boxes of its regions (k, 4), and the object of each region (k,), if it is known."""
    if video._objects:
        for objects in video._objects():
            yield np.asarray(objects.any(axis=0)), *object_regions(objects)
    else:
        for mask in video.masks():
            boxes = mask_regions(mask)
            yield mask, boxes, np.full(len(boxes), _NO_OBJECT)


def link_regions(regions: np.ndarray) -> np.ndarray:
    """Link regions (n, 6) into tracks, and return their track IDs, int64 (n,).

    Rows are video, frame, x1, y1, x2, y2, sorted by video and frame. A region continues the track of the region that it
    overlaps most in the previous frame, or starts a new track if it overlaps none.
    """
    tracks = np.arange(len(regions))
    previous_rows = np.zeros(0, np.int64)
    previous_frame = (-1.0, -1.0)
    ends = np.flatnonzero(np.diff(regions[:, :2], axis=0).any(axis=1)) + 1
    for rows in np.split(np.arange(len(regions)), ends):
        if not len(rows):
            continue
        video, frame = regions[rows[0], :2].tolist()
        if previous_frame == (video, frame - 1):
            for row in rows.tolist():
                overlap = inclusive_iou(regions[row, 2:], regions[previous_rows, 2:])
                if overlap.max() > 0:
                    tracks[row] = tracks[previous_rows[overlap.argmax()]]
        previous_rows, previous_frame = rows, (video, frame)
    return tracks


def finite_objects(objects: np.ndarray) -> np.ndarray:
    """Keep the objects with a finite box and score, sorted by frame, as float64 (n, 6)."""
    rows = np.asarray(objects, np.float64)
    rows = rows[np.isfinite(rows).all(axis=1)]
    return rows[np.argsort(rows[:, 0], kind="stable")]


def _system_metrics(
    truth: np.ndarray,
    tracks: np.ndarray,
    abnormal_fraction: np.ndarray,
    labels: Mapping[str, np.ndarray],
    predictions: _Predictions,
) -> dict[str, MetricValue]:
    """Compute one system's metrics. `abnormal_fraction` (frames,) is the anomalous fraction of each frame."""
    objects = np.concatenate([np.empty((0, 7)), *predictions.objects])
    metrics = {name: MetricValue(None, "no abnormal region") for name in ("rbdc", "tbdc")}
    if predictions.system.objects is None:
        metrics = {name: MetricValue(None, "no predicted regions") for name in metrics}
    elif len(truth):
        criteria = rbdc_tbdc(
            _rows_to_regions(truth), tracks, _rows_to_regions(objects), objects[:, 6], len(abnormal_fraction)
        )
        metrics = dict(zip(metrics, map(MetricValue, criteria), strict=True))
    frames = LabelledFrames((abnormal_fraction > 0).astype(np.int8), _fill_unscored(np.array(predictions.pixels)))
    metrics |= {"pixel_auc": auc(frames), "pixel_eer": equal_error_rate(frames)}
    if labels:
        ends = np.cumsum([len(row) for row in labels.values()])[:-1]
        scores = np.split(
            _fill_unscored(np.concatenate([row for name in labels for row in predictions.cells[name]])), ends
        )
        metrics |= cell_metrics(
            dict(zip(labels, map(LabelledFrames, labels.values(), scores, strict=True), strict=True))
        )
        attention = predictions.attention
        metrics["attention"] = (
            MetricValue(float(np.mean(attention))) if attention else MetricValue(None, "no attention maps")
        )
    return metrics


def _fill_unscored(scores: np.ndarray) -> np.ndarray:
    """Replace the -inf of unscored locations with a finite score below all others."""
    marked = np.isfinite(scores)
    lowest = scores[marked].min(initial=0.0)
    return np.where(marked, scores, min(lowest - 1.0, np.nextafter(lowest, -np.inf)))


def _chance_level(abnormal_fraction: np.ndarray, labels: Mapping[str, np.ndarray]) -> LocalisationResult:
    """Return the metrics of a baseline that flags every location and has uniform attention."""
    cell_level = cell_metrics({name: LabelledFrames(cells, np.ones(cells.shape)) for name, cells in labels.items()})
    attention = (
        MetricValue(float(abnormal_fraction[abnormal_fraction > 0].mean()))
        if abnormal_fraction.any()
        else MetricValue(None, "no abnormal region")
    )
    undefined = {name: MetricValue(None, "no predicted regions") for name in ("rbdc", "tbdc", "pixel_auc", "pixel_eer")}
    return LocalisationResult(CONSTANT_BASELINE, "baseline", {**undefined, **cell_level, "attention": attention})


def _rows_to_regions(rows: np.ndarray) -> RegionBoxes:
    return RegionBoxes(rows[:, 0].astype(np.int64), rows[:, 1].astype(np.int64), rows[:, 2:6])


def select_masks(masks: Iterator[np.ndarray], numbers: np.ndarray, video: str) -> Iterator[np.ndarray]:
    """Yield the masks of the frames `numbers`, which are 0-based and non-decreasing, and may repeat.

    Raises DatasetError if the video has fewer masks than frames.
    """
    wanted = iter(numbers.tolist())
    number = next(wanted, None)
    for index, mask in enumerate(masks):
        while number == index:
            yield mask
            number = next(wanted, None)
    if number is not None:
        raise DatasetError(f"video {video!r} has no mask for frame {number}; check its masks")
