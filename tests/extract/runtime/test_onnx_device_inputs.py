"""Inputs that torch prepares on a session's device. The CPU mocks it, and `make test-gpu` uses a real one."""

import os
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import onnx
import pytest
from onnx import TensorProto, helper
from onnxruntime.capi.onnxruntime_pybind11_state import Fail

from features.errors import WeightsError
from features.extract.feature import Machine
from features.extract.planes import Normalisation
from features.extract.runtime import onnx_session
from features.extract.runtime.onnx_session import host_batch_size, open_session, run_padded
from features.pipeline.jobs.out_of_memory import is_gpu_error, is_out_of_memory
from tests.compare_devices import DEVICE_VARIABLE
from tests.extract.device_results import recorded_outputs
from tests.extract.poses.nets import constant_net, heatmap_net, rtmo_net, save_graph, simcc_net

DEVICE = os.environ.get(DEVICE_VARIABLE, "")
ON_REQUEST = [pytest.mark.gpu, pytest.mark.skipif(not DEVICE, reason="run by make test-gpu")]
IMAGES = np.random.default_rng(0).integers(0, 256, (3, 64, 48, 3), np.uint8)
IMAGENET = Normalisation(reverse=True, mean=(103.53, 116.28, 123.675), std=(57.375, 57.12, 58.395))


@pytest.fixture(params=["cpu", pytest.param(DEVICE, marks=ON_REQUEST, id="device")])
def device(request):
    return request.param


def prepare_on(device, monkeypatch):
    monkeypatch.setattr(onnx_session, "_torch_device", lambda session: device)


@pytest.mark.parametrize("normalisation", [IMAGENET, Normalisation(True), Normalisation(False, std=(255, 255, 255))])
def test_a_device_normalises_with_the_same_bits(device, normalisation):
    planes = normalisation.on_device(IMAGES, device)
    assert planes.is_contiguous()
    assert planes.numpy(force=True).tobytes() == normalisation.on_host(IMAGES).tobytes()


@pytest.mark.parametrize("net", [heatmap_net, simcc_net, rtmo_net])
@pytest.mark.parametrize(("batch", "size"), [(3, 0), (4, 0), ("batch", 0), ("batch", 8)])
def test_each_thread_gets_the_outputs_of_the_host_path(device, net, batch, size, tmp_path, monkeypatch):
    session = open_session(str(net(tmp_path / "net.onnx", batch, (64, 48))), "net.onnx", Machine(device))
    batches = [IMAGES // divisor for divisor in range(1, 9)]

    def run(images):
        return run_padded(session, "net.onnx", images, IMAGENET, size)

    prepare_on("", monkeypatch)
    expected = list(map(run, batches))

    prepare_on(device, monkeypatch)
    with ThreadPoolExecutor(4) as pool:
        np.testing.assert_equal(list(pool.map(run, batches)), expected)


@pytest.mark.parametrize("bound", [False, True])
@pytest.mark.parametrize("net", [heatmap_net, simcc_net, rtmo_net])
@pytest.mark.parametrize("batch", [1, 2])  # the second pads its last call
def test_joined_calls_give_the_outputs_of_separate_ones(device, bound, net, batch, tmp_path, monkeypatch):
    session = open_session(str(net(tmp_path / "net.onnx", batch, (64, 48))), "net.onnx", Machine(device))
    prepare_on(device if bound else "", monkeypatch)
    parts = [run_padded(session, "net.onnx", IMAGES[start : start + batch], IMAGENET) for start in range(0, 3, batch)]
    expected = [np.concatenate(outputs) for outputs in zip(*parts, strict=True)]
    np.testing.assert_equal(run_padded(session, "net.onnx", IMAGES, IMAGENET), expected)


def declare(path, shapes):
    """Overwrite the declared shapes of a saved network's outputs."""
    model = onnx.load(path)
    for output in model.graph.output:
        output.CopyFrom(helper.make_tensor_value_info(output.name, TensorProto.FLOAT, shapes[output.name]))
    onnx.save(model, path)
    return path


def mixed_net(path, order):
    """Save a network with the outputs `low` and `high` of a fixed shape, and `rows` and `columns` of dynamic ones."""
    reductions = {"low": ("ReduceMin", [2, 3]), "high": ("ReduceMax", [2, 3])}
    reductions |= {"rows": ("ReduceMax", [1, 3]), "columns": ("ReduceMax", [1, 2])}
    nodes = [helper.make_node(op, ["image"], [name], axes=axes, keepdims=0) for name, (op, axes) in reductions.items()]
    save_graph(path, nodes, {}, [1, 3, "height", "width"], order)
    return declare(path, {"low": [1, 3], "high": [1, 3], "rows": [1, "height"], "columns": [1, "width"]})


def bright_pixels_net(path):
    """Save a network whose output has one column per bright value, although it declares five."""
    nodes = [
        helper.make_node("Greater", ["image", "threshold"], ["bright"]),
        helper.make_node("NonZero", ["bright"], ["indices"]),
        helper.make_node("Cast", ["indices"], ["positions"], to=TensorProto.FLOAT),
        helper.make_node("Unsqueeze", ["positions"], ["found"], axes=[0]),
    ]
    save_graph(path, nodes, {"threshold": np.float32([2])}, [1, 3, 64, 48], ["found"])
    return declare(path, {"found": [1, 4, 5]})


@pytest.mark.parametrize("order", ["low rows high columns", "rows low columns high", "columns rows high low"])
def test_fixed_and_dynamic_outputs_keep_the_order_of_the_file(device, order, tmp_path, monkeypatch):
    session = open_session(str(mixed_net(tmp_path / "net.onnx", order.split())), "net.onnx", Machine(device))
    expected = session.run(None, {"image": IMAGENET.on_host(IMAGES[:1])})
    prepare_on(device, monkeypatch)
    np.testing.assert_equal(run_padded(session, "net.onnx", IMAGES[:1], IMAGENET), expected)


def test_a_shape_that_depends_on_the_values_overrules_the_declared_one(device, tmp_path, monkeypatch):
    session = open_session(str(bright_pixels_net(tmp_path / "net.onnx")), "net.onnx", Machine(device))
    prepare_on(device, monkeypatch)
    (found,) = run_padded(session, "net.onnx", IMAGES[:1], IMAGENET)
    assert found.shape == (1, 4, (IMAGENET.on_host(IMAGES[:1]) > 2).sum())


@pytest.mark.parametrize(
    ("save", "expected"),
    [
        pytest.param(lambda path: heatmap_net(path, "batch"), 16, id="a dynamic batch"),
        pytest.param(lambda path: heatmap_net(path, 1), 16, id="single images are joined"),
        pytest.param(lambda path: heatmap_net(path, 3), 15, id="only whole calls"),
        pytest.param(lambda path: heatmap_net(path, 20), 20, id="at least one call"),
        pytest.param(lambda path: heatmap_net(path, 1, (1024, 1024)), 3, id="large inputs"),
        pytest.param(lambda path: constant_net(path, {"masks": np.zeros((1, 2**21))}), 7, id="large outputs"),
        pytest.param(lambda path: mixed_net(path, ["low", "rows"]), 1, id="a dynamic output"),
        pytest.param(bright_pixels_net, 1, id="a stale declaration"),
    ],
)
def test_the_host_joins_whole_calls_within_its_memory(save, expected, tmp_path):
    assert host_batch_size(open_session(str(save(tmp_path / "net.onnx")), "net.onnx", Machine()), 16) == expected


@pytest.mark.parametrize("bound", [False, True])
def test_the_comparison_of_devices_records_the_outputs(bound, tmp_path, monkeypatch):
    session = open_session(str(simcc_net(tmp_path / "net.onnx")), "net.onnx", Machine())
    prepare_on("cpu" if bound else "", monkeypatch)
    with recorded_outputs() as recorded:
        outputs = run_padded(session, "net.onnx", IMAGES, IMAGENET)
    np.testing.assert_equal(recorded, outputs)


def test_a_rejected_input_gives_a_one_line_error(device, tmp_path, monkeypatch):
    session = open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine(device))
    prepare_on(device, monkeypatch)
    with pytest.raises(WeightsError, match=r"net\.onnx failed on an input of shape \(3, 3, 8, 48\): .*$"):
        run_padded(session, "net.onnx", IMAGES[:, :8], IMAGENET)


@pytest.fixture
def failing_session(tmp_path, monkeypatch):
    """Return a function that opens a mock GPU session, whose bound runs raise an error."""

    def open_failing(error):
        def fail(binding):
            raise error

        session = open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine())
        session.run_with_iobinding = fail
        onnx_session._GPU_SESSIONS[session] = Machine("cuda:0", required=False)
        prepare_on("cpu", monkeypatch)
        return session

    return open_failing


def test_a_full_arena_is_recognised_as_a_lack_of_gpu_memory(failing_session):
    session = failing_session(RuntimeError("Error in execution: bfc_arena.cc:359 Failed to allocate memory for ..."))
    with pytest.raises(WeightsError) as raised:
        run_padded(session, "net.onnx", IMAGES, IMAGENET)
    assert is_out_of_memory(raised.value) and is_gpu_error(raised.value)


def test_a_card_without_kernels_hands_its_input_to_the_cpu(failing_session, caplog):
    session = failing_session(Fail("no kernel image is available"))
    (maps,) = run_padded(session, "net.onnx", IMAGES, IMAGENET)
    assert maps.shape == (3, 17, 16, 12)
    assert "falling back to the CPU" in caplog.text
