"""Inputs, outputs and metadata of Ultralytics' ONNX exports (YOLOv5, YOLOv8, YOLO11, YOLO26)."""

import math
from collections.abc import Mapping, Sequence

import numpy as np

from features.extract.runtime.onnx_header import metadata_value

DEFAULT_SIZE = (640, 640)


def decode_ultralytics(output: np.ndarray, floor: float) -> np.ndarray:
    """Decode a pre-NMS output (4 + classes, cells) to float32 (k, 6): corners on the canvas, score, label.

    Rows 0 to 3 are the centre and size in pixels, and the rest are class scores. Each cell gives its best class.
    """
    cells = output.T[output[4:].max(axis=0) > floor]
    centre, half, scores = cells[:, :2], cells[:, 2:4] / 2, cells[:, 4:]
    return np.column_stack([centre - half, centre + half, scores.max(axis=1), scores.argmax(axis=1)]).astype(np.float32)


def decode_with_objectness(output: np.ndarray, floor: float) -> np.ndarray:
    """Like `decode_ultralytics`, for a YOLOv5 output (rows, 5 + classes) with the objectness in column 4."""
    rows = output[output[:, 4] > floor]
    return decode_ultralytics(np.column_stack([rows[:, :4], rows[:, 4:5] * rows[:, 5:]]).T, floor)


def class_names(metadata: Mapping[str, str]) -> tuple[str, ...]:
    """Return the class names in an ONNX file's metadata in label order, or () if there are none.

    >>> class_names({"names": "{1: 'person', 0: 'head'}"}), class_names({"names": '["cat"]'})
    (('head', 'person'), ('cat',))
    """
    names = metadata_value(metadata, "names")
    if isinstance(names, dict):
        by_label = {str(label): name for label, name in names.items()}
        names = [by_label.get(str(label), label) for label in range(len(names))]
    return tuple(map(str, names)) if isinstance(names, list | tuple) else ()


def export_size(metadata: Mapping[str, str]) -> tuple[int, int]:
    """Return the input height and width for a file with dynamic shapes: its export size, or 640 x 640."""
    return _positive_pair(metadata, "imgsz") or DEFAULT_SIZE


def keypoint_shape(metadata: Mapping[str, str]) -> tuple[int, int] | None:
    """Return (keypoints, values per keypoint) for a pose model, and None for other models."""
    return _positive_pair(metadata, "kpt_shape")


def extra_channels(metadata: Mapping[str, str], outputs: Sequence[np.ndarray]) -> int:
    """Return the number of keypoint values or mask coefficients after each detection's class scores."""
    if metadata.get("task") == "segment" and len(outputs) == 2 and outputs[1].ndim == 4:
        return int(outputs[1].shape[1])
    return math.prod(keypoint_shape(metadata) or (0,))


def _positive_pair(metadata: Mapping[str, str], key: str) -> tuple[int, int] | None:
    """Return a metadata value if it is a pair of positive integers, otherwise None."""
    value = metadata_value(metadata, key)
    valid = isinstance(value, list | tuple) and len(value) == 2 and all(type(n) is int and n > 0 for n in value)
    return (value[0], value[1]) if valid else None
