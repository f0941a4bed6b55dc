"""ONNX detectors are read by the layout of their outputs, or rejected."""

from pathlib import Path
from typing import Any

import numpy as np
import onnx
import pytest
from onnx import helper, numpy_helper

from features.errors import WeightsError
from features.extract.boxes.onnx import OnnxDetector, OnnxDetectorRecipe
from features.extract.feature import Machine
from features.extract.pretrained.weights import find_weights

SIDE, CELLS = 64, 84
# A red 128 x 64 frame is scaled by half and occupies rows 16 to 47 of the input.
FRAME = np.tile(np.array([204, 0, 0], np.uint8), (64, 128, 1))


def detector(folder: Path, output: np.ndarray, stated: Any = None) -> OnnxDetector:
    """Build a detector that outputs a constant times the input's first channel at row 40, over 0.8 (204 / 255)."""
    constants = {"index": np.array([40 * SIDE]), "flat": np.array([-1]), "constant": np.float32(output[None] / 0.8)}
    nodes = [
        helper.make_node("Reshape", ["images", "flat"], ["pixels"]),
        helper.make_node("Gather", ["pixels", "index"], ["red"]),
        helper.make_node("Mul", ["constant", "red"], ["product"]),
        helper.make_node("Mul", ["product", "thousand"], ["scaled"]),
        helper.make_node("Round", ["scaled"], ["rounded"]),
        helper.make_node("Div", ["rounded", "thousand"], ["output0"]),
    ]
    graph = helper.make_graph(
        nodes,
        "detector",
        [helper.make_tensor_value_info("images", onnx.TensorProto.FLOAT, [1, 3, SIDE, SIDE])],
        [helper.make_tensor_value_info("output0", onnx.TensorProto.FLOAT, stated or [1, *output.shape])],
        [
            numpy_helper.from_array(np.asarray(value), name)
            for name, value in (constants | {"thousand": np.float32(1000)}).items()
        ],
    )
    onnx.save(helper.make_model(graph, opset_imports=[helper.make_opsetid("", 13)], ir_version=8), folder / "net.onnx")
    return OnnxDetector(OnnxDetectorRecipe(weights=find_weights("net.onnx", [folder])), Machine())


def test_ultralytics_cells_are_decoded_and_suppressed(tmp_path: Path) -> None:
    output = np.zeros((4 + 3, CELLS))
    output[:, 5] = [20, 30, 10, 20, 0.1, 0, 0.9]
    output[:, 6] = [21, 30, 10, 20, 0, 0, 0.6]
    (table,) = detector(tmp_path, output).detect([FRAME])
    np.testing.assert_allclose(table, [[30, 8, 50, 48, 0.9, 2]], atol=1e-3)


def test_end_to_end_rows_skip_suppression(tmp_path: Path) -> None:
    output = np.zeros((30, 6))
    output[:2] = [[16, 20, 26, 40, 0.6, 2], [15, 20, 25, 40, 0.9, 2]]
    (table,) = detector(tmp_path, output, [1, "detections", 6]).detect([FRAME])
    np.testing.assert_allclose(table, [[30, 8, 50, 48, 0.9, 2], [32, 8, 52, 48, 0.6, 2]], atol=1e-3)


@pytest.mark.parametrize("shape", [(2 * CELLS, 85), (2 * CELLS, 6), (30, 57), (CELLS + 2, 85)])
def test_cells_that_do_not_fit_the_input_are_rejected(tmp_path: Path, shape: tuple[int, int]) -> None:
    with pytest.raises(WeightsError, match="neither raw YOLOX"):
        detector(tmp_path, np.zeros(shape))


def test_values_that_are_not_boxes_and_scores_are_rejected(tmp_path: Path) -> None:
    """A pose export has keypoint coordinates where a detector has class scores."""
    with pytest.raises(WeightsError, match="its values are not boxes with scores from 0 to 1"):
        detector(tmp_path, np.full((56, CELLS), 20.0)).detect([FRAME])
