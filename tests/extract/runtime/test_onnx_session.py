"""Opening ONNX sessions on the available device."""

import numpy as np
import onnxruntime
import pytest

from features.errors import ConfigError, WeightsError
from features.extract.feature import Machine
from features.extract.runtime.onnx_session import open_session, run_session
from tests.extract.poses.nets import heatmap_net

CUDA, CPU = "CUDAExecutionProvider", "CPUExecutionProvider"
# Available providers -> the reason the session runs only on the CPU.
WITHOUT_GPU = {
    (CPU,): "onnxruntime has no CUDA support for net.onnx; run pip uninstall -y onnxruntime onnxruntime-gpu && ",
    (CUDA, CPU): "onnxruntime supports CUDA but failed to load it for net.onnx; see onnxruntime's own message",
}


@pytest.fixture(params=WITHOUT_GPU)
def reason(request, monkeypatch):
    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: list(request.param))
    return WITHOUT_GPU[request.param]


@pytest.mark.filterwarnings("ignore:Specified provider")
def test_unusable_gpu_is_an_error_if_requested(tmp_path, reason):
    with pytest.raises(ConfigError) as raised:
        open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine("cuda:0"))
    assert str(raised.value).startswith(f"device cuda:0: {reason}")
    assert str(raised.value).endswith(", or set device: cpu")


@pytest.mark.filterwarnings("ignore:Specified provider")
def test_unusable_gpu_is_logged_if_auto_detected(tmp_path, reason, caplog):
    session = open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine("cuda:0", required=False))
    assert session.get_providers() == [CPU]
    (line,) = caplog.messages
    problem, remedy = reason.split("; ")
    assert line.startswith(f"{problem}, falling back to the CPU; {remedy}")


@pytest.mark.skipif(CUDA not in onnxruntime.get_available_providers(), reason="needs the GPU build of onnxruntime")
def test_opening_a_session_shows_errors_but_not_the_search_for_a_plugin(tmp_path, monkeypatch, capfd):
    monkeypatch.setattr("features.extract.runtime.onnx_session.load_cuda_libraries", lambda onnxruntime: [])
    path = str(heatmap_net(tmp_path / "net.onnx"))
    session = open_session(path, "net.onnx", Machine("cuda:0", required=False))
    printed = "".join(capfd.readouterr())
    assert "No registered plugin" not in printed
    assert ("error" in printed.lower()) == (session.get_providers() == [CPU])

    onnxruntime.InferenceSession(path, providers=[(CUDA, {"device_id": 0}), CPU])  # others keep their warnings
    assert "No registered plugin" in capfd.readouterr().err


def test_session_uses_the_jobs_thread_count(tmp_path, monkeypatch):
    monkeypatch.setenv("OMP_NUM_THREADS", "3")
    session = open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine())
    assert session.get_session_options().intra_op_num_threads == 3


def test_wrong_input_shape_gives_a_one_line_error(tmp_path):
    session = open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine())
    with pytest.raises(WeightsError, match=r"net\.onnx failed on an input of shape \(1, 3, 5, 5\): ") as raised:
        run_session(session, "net.onnx", {"image": np.zeros((1, 3, 5, 5), np.float32)})
    assert "\n" not in str(raised.value)


def test_cuda_provider_options_are_deterministic(tmp_path, monkeypatch):
    requested = []

    class Session(onnxruntime.InferenceSession):
        def __init__(self, path, options, providers):
            requested.extend(providers)
            super().__init__(path, options, providers=[CPU])

        def get_providers(self):
            return [CUDA, CPU]

    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: [CUDA, CPU])
    monkeypatch.setattr("onnxruntime.InferenceSession", Session)
    open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine("cuda:1"))
    assert requested == [(CUDA, {"device_id": 1, "use_tf32": 0, "cudnn_conv_algo_search": "HEURISTIC"}), CPU]
