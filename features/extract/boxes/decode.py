"""Before and after a detector network: frames become its input, its output becomes boxes. Functions of arrays.

Conventions of YOLOX (Megvii, yolox/data/data_augment.py preproc and yolox/utils/demo_utils.py), of the mmdeploy
exports of RTMDet, and of NanoDet (RangiLyu/nanodet, nanodet/model/head); measured on real weights.
"""

from collections.abc import Sequence

import cv2
import numpy as np

GREY = 114
STRIDES = (8, 16, 32)
NANODET_STRIDES = (8, 16, 32, 64)
# Numbers of a cell that say where the four sides are: of NanoDet-Plus, and of any NanoDet.
PLUS_BINS = 32
BINS = (PLUS_BINS, 44)


def letterbox(frame: np.ndarray, height: int, width: int) -> tuple[np.ndarray, float]:
    """The frame (h, w, 3), scaled into the upper left of a grey canvas, and the scale.

    Corners on the canvas, divided by the scale, are corners in the frame.
    """
    ratio = min(height / frame.shape[0], width / frame.shape[1])
    h, w = (max(1, int(side * ratio)) for side in frame.shape[:2])
    canvas = np.full((height, width, 3), GREY, np.uint8)
    canvas[:h, :w] = cv2.resize(frame, (w, h), interpolation=cv2.INTER_LINEAR)
    return canvas, ratio


def network_input(canvases: np.ndarray, mean: np.ndarray | None, std: np.ndarray | None) -> np.ndarray:
    """float32 (b, 3, h, w), channels B, G, R, from uint8 (b, h, w, 3) RGB; 0..255, or less mean and over std (BGR)."""
    bgr = canvases[..., ::-1].astype(np.float32)
    if mean is not None and std is not None:
        bgr = (bgr - np.float32(mean)) / np.float32(std)
    return np.ascontiguousarray(bgr.transpose(0, 3, 1, 2))


def cells(height: int, width: int) -> tuple[np.ndarray, np.ndarray]:
    """(column, row) float32 (n, 2) and stride float32 (n, 1) of a YOLOX head's cells: by stride, then row by row."""
    columns_rows, strides = [], []
    for stride in STRIDES:
        rows, columns = np.indices((height // stride, width // stride), np.float32)
        columns_rows.append(np.stack([columns.ravel(), rows.ravel()], axis=1))
        strides.append(np.full((rows.size, 1), stride, np.float32))
    return np.concatenate(columns_rows), np.concatenate(strides)


def decode_raw(output: np.ndarray, height: int, width: int, floor: float) -> np.ndarray:
    """float32 (k, 6): x1, y1, x2, y2 on the canvas, score, label, from one raw YOLOX output (n, 5 + classes).

    Columns 0, 1: offset of the centre from its cell; 2, 3: log of the size, both in strides; 4: objectness; then the
    probabilities of the classes. Score is their product; each class above `floor` gives a row.
    """
    places, strides = cells(height, width)
    scores = output[:, 4:5] * output[:, 5:]
    row, label = np.nonzero(scores > floor)
    centre = (output[row, :2] + places[row]) * strides[row]
    half = np.exp(output[row, 2:4]) * strides[row] / 2
    columns = [centre - half, centre + half, scores[row, label][:, None], label[:, None]]
    return np.concatenate(columns, axis=1, dtype=np.float32)


def decode_yolox(output: np.ndarray, floor: float) -> np.ndarray:
    """float32 (k, 6), as of `decode_raw`, from a YOLOX that was exported with decoding: centre and size in pixels."""
    scores = output[:, 4:5] * output[:, 5:]
    row, label = np.nonzero(scores > floor)
    centre, half = output[row, :2], output[row, 2:4] / 2
    return np.column_stack([centre - half, centre + half, scores[row, label], label]).astype(np.float32)


def nanodet_cells(height: int, width: int) -> dict[int, int]:
    """Stride -> how many cells a NanoDet head has there. Half cells at the border count."""
    return {stride: -(-height // stride) * -(-width // stride) for stride in NANODET_STRIDES}


def decode_nanodet(outputs: Sequence[np.ndarray], height: int, width: int, floor: float) -> np.ndarray:
    """float32 (k, 6), as of `decode_raw`, from the outputs of a NanoDet or a NanoDet-Plus for one picture.

    NanoDet gives scores (n, classes) and bins (n, 32 or 44) for each stride, in any order, and measures from the centre
    of a cell. NanoDet-Plus gives one array (n, classes + 32) of all strides, and measures from the upper left corner.
    """
    counts = nanodet_cells(height, width)
    if len(outputs) == 1:
        levels = np.split(outputs[0], np.cumsum(list(counts.values()))[:-1])
        parts = [(level[:, :-PLUS_BINS], level[:, -PLUS_BINS:]) for level in levels]
        pairs = dict(zip(counts, parts, strict=True))
    else:
        alike = {stride: [output for output in outputs if len(output) == count] for stride, count in counts.items()}
        pairs = {stride: _scores_first(*both) for stride, both in alike.items() if both}
    offset = 0 if len(outputs) == 1 else 0.5
    return np.concatenate([_from_bins(*pair, stride, width, offset, floor) for stride, pair in pairs.items()])


def _scores_first(one: np.ndarray, other: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    return (other, one) if one.shape[1] in BINS else (one, other)


def _from_bins(
    scores: np.ndarray, bins: np.ndarray, stride: int, width: int, offset: float, floor: float
) -> np.ndarray:
    """The boxes of one stride, on a canvas `width` pixels wide.

    Bins say how far the left, upper, right and lower side is from a cell's point. The i-th stands for i strides; the
    distance is the mean by their softmax (Li et al., Generalized Focal Loss, NeurIPS 2020).
    """
    row, label = np.nonzero(scores > floor)
    sides = bins[row].reshape(len(row), 4, bins.shape[1] // 4)
    shares = np.exp(sides - sides.max(axis=2, keepdims=True))
    distances = shares @ np.arange(sides.shape[2]) / shares.sum(axis=2) * stride
    y, x = np.divmod(row, -(-width // stride))
    point = (np.stack([x, y], axis=1) + offset) * stride
    columns = [point - distances[:, :2], point + distances[:, 2:], scores[row, label][:, None], label[:, None]]
    return np.concatenate(columns, axis=1, dtype=np.float32)


def overlaps(boxes: np.ndarray, others: np.ndarray) -> np.ndarray:
    """(n, m): intersection over union of boxes (n, 4 or more) and others (m, 4 or more)."""
    low = np.maximum(boxes[:, None, :2], others[None, :, :2])
    high = np.minimum(boxes[:, None, 2:4], others[None, :, 2:4])
    common = np.maximum(0, high - low).prod(axis=2)
    area, other = ((each[:, 2:4] - each[:, :2]).prod(axis=1) for each in (boxes, others))
    return np.asarray(common / np.maximum(area[:, None] + other - common, np.finfo(np.float32).tiny))


def suppressed(boxes: np.ndarray, threshold: float, limit: int, candidates: int = 1000) -> np.ndarray:
    """Greedy non-maximum suppression within each class. Returns the remaining rows of boxes (k, 6), best score first.

    A box is dropped if a better one of its class overlaps it by more than `threshold`. Only the best `candidates` are
    compared (nms_pre of mmdet's YOLOv3), and the best `limit` are returned.
    """
    boxes = boxes[np.argsort(-boxes[:, 4], kind="stable")[:candidates]]
    clash = (overlaps(boxes, boxes) > threshold) & (boxes[:, None, 5] == boxes[None, :, 5])
    alive = np.ones(len(boxes), bool)
    for row in range(len(boxes)):
        if alive[row]:
            alive[row + 1 :] &= ~clash[row, row + 1 :]
    return boxes[alive][:limit]
