"""Identification of an ONNX detector's output layout from its shapes, metadata and output on a blank image."""

from collections.abc import Mapping, Sequence
from typing import Literal

import numpy as np

from features.extract.boxes import ultralytics
from features.extract.boxes.decode import NANODET_PLUS_BINS, NANODET_STRIDES, STRIDES, nanodet_cell_counts, yolox_grid

Layout = Literal["yolox", "yolox-decoded", "nanodet", "boxes", "yolov5", "ultralytics", "end-to-end"]
# These layouts take RGB in 0..1, with the frame centred on the canvas.
CENTRED_RGB: tuple[Layout, ...] = ("yolov5", "ultralytics", "end-to-end")
# These networks suppress duplicates themselves, and output labels instead of class scores.
WITH_LABELS: tuple[Layout, ...] = ("boxes", "end-to-end")
# Strides of YOLO heads: standard, P6, P2 and YOLOv3-tiny.
PYRAMIDS = (STRIDES, NANODET_STRIDES, (4, *STRIDES), (16, 32))
ANCHORS = 3  # per cell, in YOLOv5 and YOLOv7
TRANSPOSED_COCO = 4 + 80  # columns of a transposed YOLOv8 output; also of a decoded YOLOX with 79 classes


def cell_counts(height: int, width: int) -> set[int]:
    """Return the possible numbers of grid cells of a YOLO head for this input size."""
    return {sum(-(-height // stride) * -(-width // stride) for stride in strides) for strides in PYRAMIDS}


def is_channels_first(rows: int, columns: int, height: int, width: int) -> bool:
    """Return whether an Ultralytics output is (channels, cells) rather than (cells, channels)."""
    counts = cell_counts(height, width)
    return columns in counts or (rows not in counts and rows < columns)


def count_class_scores(layout: str, rows: int, columns: int, height: int, width: int) -> int:
    """Return the number of values beside a cell's box and objectness, in one image's output; 0 if it has labels."""
    if layout in WITH_LABELS:
        return 0
    if layout == "ultralytics":
        return (rows if is_channels_first(rows, columns, height, width) else columns) - 4
    return columns - (NANODET_PLUS_BINS if layout == "nanodet" else 5)


def compatible_layouts(shapes: Sequence[tuple[int, ...]], height: int, width: int) -> list[Layout]:
    """Return the layouts that can decode outputs of these shapes, which include the batch axis."""
    if [len(shape) for shape in shapes] == [3, 2]:
        return ["boxes"] if shapes[0][2] == 5 else []
    levels = nanodet_cell_counts(height, width).values()
    if len(shapes) > 2 and all(len(shape) == 3 and shape[1] in levels for shape in shapes):
        return ["nanodet"]
    # Any further outputs of a YOLO export are feature maps or mask prototypes.
    if len(shapes[0]) != 3 or any(len(shape) < 4 for shape in shapes[1:]):
        return []
    rows, columns = shapes[0][1:]
    fits: dict[Layout, bool] = {
        "nanodet": len(shapes) == 1 and rows == sum(levels) and columns > NANODET_PLUS_BINS,
        "yolox": rows == len(yolox_grid(height, width)[0]) and columns > 5,
        "yolox-decoded": columns > 5,
        "yolov5": columns > 5,
        "ultralytics": min(rows, columns) > 4,
        "end-to-end": columns > 5,
    }
    return [layout for layout, fit in fits.items() if fit]


def identify_layout(
    outputs: Sequence[np.ndarray], height: int, width: int, metadata: Mapping[str, str]
) -> Layout | None:
    """Identify the layout from the outputs for a blank image. Return None if no layout matches fully."""
    compatible = compatible_layouts([output.shape for output in outputs], height, width)
    if compatible in ([], ["boxes"], ["nanodet"]):
        return next(iter(compatible), None)
    if len(outputs) > 1 and outputs[1].ndim == 4 and "task" not in metadata:
        return None  # mask coefficients would be read as class scores
    return _identify_by_grid(outputs, height, width, metadata)


def _identify_by_grid(
    outputs: Sequence[np.ndarray], height: int, width: int, metadata: Mapping[str, str]
) -> Layout | None:
    """Infer a detector's output layout from its shape, the grid cell counts and the model's metadata."""
    output = outputs[0][0]
    (rows, columns), counts = output.shape, cell_counts(height, width)
    classes = len(ultralytics.class_names(metadata))
    extra = ultralytics.extra_channels(metadata, outputs)
    if metadata.get("end2end") == "True" and columns == 6 + extra:
        return "end-to-end"
    channels_first = rows == 4 + classes + extra if classes else 4 < rows < columns and rows not in counts
    if columns in counts and channels_first:
        return "ultralytics"
    if rows in counts and classes and columns == 4 + classes + extra:
        return "ultralytics"  # transposed
    with_objectness = columns > 5 and (not classes or columns == 5 + classes)
    if rows in {ANCHORS * count for count in counts}:
        return "yolov5" if with_objectness else None
    if rows in counts and _has_pixel_centres(output, height, width):
        if not with_objectness or (columns == TRANSPOSED_COCO and not classes):
            return None
        return "yolov5" if (output[:, 4] == 1).all() else "yolox-decoded"  # YOLOv6 fills the objectness with ones
    if rows == sum(nanodet_cell_counts(height, width).values()):
        return "nanodet" if columns > NANODET_PLUS_BINS else None
    if rows == len(yolox_grid(height, width)[0]):
        return "yolox" if with_objectness else None
    return "end-to-end" if columns == 6 + extra and rows < len(yolox_grid(height, width)[0]) else None


def _has_pixel_centres(output: np.ndarray, height: int, width: int) -> bool:
    """Return whether the first two columns span the canvas. Raw YOLOX has small offsets there, and NanoDet scores."""
    return bool(np.median(np.abs(output[:, :2])) > min(height, width) / 8)
