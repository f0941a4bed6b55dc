"""ONNX files run with each locked onnxruntime. The release checklist repeats this with that of the CUDA 12 build."""

import numpy as np
import onnx
import pytest
from onnx import TensorProto, helper, numpy_helper

from features.extract.feature import Machine
from features.extract.runtime.onnx_session import open_session, run_padded, run_session

SHAPE = (3, 4, 5)
TRAINED = ["yolox_nano", "rtmdet_nano", "nanodet", "ultralight_simplepose_256x192", "movenet-lightning"]


@pytest.mark.parametrize("is_external", [False, True])
def test_only_batch_norms_with_parameters_per_channel_become_spatial(is_external, tmp_path):
    random = np.random.default_rng(0)
    images = random.normal(size=(2, *SHAPE)).astype(np.float32)
    expected = np.maximum(images, 0)
    nodes = [helper.make_node("Relu", ["images"], ["x0"])]  # no convolution, which would absorb a batch norm
    tensors = []
    for index, shape in enumerate([SHAPE[:1], SHAPE, SHAPE[:1]]):
        values = random.uniform(1, 2, (4, *shape)).astype(np.float32)
        names = [f"{name}{index}" for name in ("scale", "bias", "mean", "variance")]
        tensors += map(numpy_helper.from_array, values, names, strict=True)
        nodes.append(helper.make_node("BatchNormalization", [f"x{index}", *names], [f"x{index + 1}"], spatial=0))
        scale, bias, mean, variance = values if shape == SHAPE else values[..., None, None]
        expected = (expected - mean) / np.sqrt(variance + 1e-5) * scale + bias

    first, last = (helper.make_tensor_value_info(name, TensorProto.FLOAT, images.shape) for name in ("images", "x3"))
    graph = helper.make_graph(nodes, "net", [first], [last], tensors)
    model = helper.make_model(graph, ir_version=7, opset_imports=[helper.make_opsetid("", 8)])
    path = tmp_path / "net.onnx"
    onnx.save(model, path, save_as_external_data=is_external, size_threshold=0)
    content = path.read_bytes()

    (output,) = run_padded(open_session(str(path), path.name, Machine()), path.name, images)
    np.testing.assert_allclose(output, expected, atol=1e-5)
    assert path.read_bytes() == content


@pytest.mark.shared
@pytest.mark.parametrize("name", TRAINED)
def test_a_trained_file_runs(name, shared):
    path = shared / "weights/onnx" / f"{name}.onnx"
    session = open_session(str(path), name, Machine())
    (declared,) = session.get_inputs()
    sides = [side if isinstance(side, int) else 320 for side in declared.shape[1:]]
    image = np.ones((1, *sides), np.int32 if declared.type == "tensor(int32)" else np.float32)
    assert all(np.isfinite(output).all() for output in run_session(session, name, {declared.name: image}))
