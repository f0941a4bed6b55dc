"""Inputs that torch prepares on a session's device. The CPU mocks it, and `make test-gpu` uses a real one."""

import os
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
from onnxruntime.capi.onnxruntime_pybind11_state import Fail

from features.errors import WeightsError
from features.extract.feature import Machine
from features.extract.planes import Normalisation
from features.extract.runtime import onnx_session
from features.extract.runtime.onnx_session import open_session, run_padded
from features.pipeline.jobs.out_of_memory import is_gpu_error, is_out_of_memory
from tests.compare_devices import DEVICE_VARIABLE
from tests.extract.poses.nets import heatmap_net, rtmo_net, simcc_net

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
