"""Input and output conventions of Ultralytics' ONNX exports (YOLOv8, YOLO11, YOLO26). Functions of arrays."""

import numpy as np

from features.extract.boxes.decode import letterbox

USUAL_SIZE = (640, 640)


def centred_letterbox(frame: np.ndarray, height: int, width: int) -> tuple[np.ndarray, float, np.ndarray]:
    """The frame (h, w, 3) scaled into the centre of a grey canvas, the scale, and the offset (x, y, x, y) of a box."""
    canvas, ratio = letterbox(frame, height, width)
    top = (height - max(1, int(frame.shape[0] * ratio))) // 2
    left = (width - max(1, int(frame.shape[1] * ratio))) // 2
    return np.roll(canvas, (top, left), axis=(0, 1)), ratio, np.array([left, top, left, top], np.float32)


def unit_rgb_input(canvases: np.ndarray) -> np.ndarray:
    """float32 (b, 3, h, w), RGB from 0 to 1, from uint8 (b, h, w, 3) RGB."""
    return np.ascontiguousarray(canvases.transpose(0, 3, 1, 2), np.float32) / np.float32(255)


def decode_ultralytics(output: np.ndarray, floor: float) -> np.ndarray:
    """float32 (k, 6): corners on the canvas, score, label, from an output (4 + classes, cells) before NMS.

    Rows 0 to 3 are centre and size in pixels; the others are class scores. A cell gives its best class.
    """
    cells = output.T[output[4:].max(axis=0) > floor]
    centre, half, scores = cells[:, :2], cells[:, 2:4] / 2, cells[:, 4:]
    return np.column_stack([centre - half, centre + half, scores.max(axis=1), scores.argmax(axis=1)]).astype(np.float32)
