"""GPU set-ups that differ from the usual one, on mocks: mixed cards, a card without kernels, and TF32 settings."""

import subprocess
import sys
import threading
import weakref
from types import SimpleNamespace

import numpy as np
import onnxruntime
import pytest
import torch
from onnxruntime.capi.onnxruntime_pybind11_state import Fail

import features
from features.errors import ConfigError
from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime import gpus
from features.extract.runtime.devices import deterministic_float32
from features.extract.runtime.onnx_session import open_session, run_padded
from features.models.training import deterministic_mode
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.state.receipts import Receipt
from tests.extract.poses.nets import heatmap_net
from tests.support.mock_gpu import Gpu, gpu

CUDA, CPU = "CUDAExecutionProvider", "CPUExecutionProvider"


def test_cards_are_queried_by_uuid(tmp_path, monkeypatch):
    """CUDA lists the compute card first, and nvidia-smi the display card."""
    free = {"--id=GPU-compute": 24000, "--id=GPU-display": 3000, "--id=0": 3000, "--id=1": 24000}
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setattr("torch.cuda.get_device_properties", lambda n: SimpleNamespace(uuid=("compute", "display")[n]))
    monkeypatch.setattr("subprocess.run", lambda command, **_: SimpleNamespace(stdout=str(free[command[-1]])))
    files = [tmp_path / "nvidia0", tmp_path / "nvidia1"]
    for file in files:
        file.touch()
    assert gpus.acquire_gpu(2, files) == 0


@pytest.fixture
def card(monkeypatch):
    """Make onnxruntime open CUDA sessions. They fail to run unless `supported` is set."""
    state = SimpleNamespace(supported=False, batches=[])

    class Session(onnxruntime.InferenceSession):
        def __init__(self, path, options, providers):
            super().__init__(path, options, providers=[CPU])
            self.set_providers(providers)

        def set_providers(self, providers):
            self.on_gpu = CUDA in str(providers)

        def get_providers(self):
            return [CUDA, CPU] if self.on_gpu else [CPU]

        def run(self, outputs, inputs):
            if self.on_gpu and not state.supported:
                raise Fail("CUDA error cudaErrorNoKernelImageForDevice:no kernel image is available")
            state.batches += [len(value) for value in inputs.values()]
            return super().run(outputs, inputs)

    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: [CUDA, CPU])
    monkeypatch.setattr("onnxruntime.InferenceSession", Session)
    return state


def test_a_requested_card_without_kernels_is_named_as_the_cause(card, tmp_path):
    session = open_session(str(heatmap_net(tmp_path / "net.onnx")), "net.onnx", Machine("cuda:0"))
    with pytest.raises(ConfigError, match=r"device cuda:0: .* does not support the card .* or set device: cpu"):
        run_padded(session, "net.onnx", np.zeros((1, *session.get_inputs()[0].shape[1:]), np.float32))


@pytest.mark.parametrize(("supported", "device"), [(False, "cpu"), (True, "cuda:0")])
def test_auto_records_the_device_that_computed(card, supported, device, tmp_path, monkeypatch, caplog):
    card.supported = supported
    machine = Machine("cuda:0", 2, required=False)
    monkeypatch.setattr(
        "features.pipeline.steps.extraction.video.configure_machine",
        lambda device, threads: Machine() if device == "cpu" else machine,
    )
    poses = {"backend": "onnx", "weights": str(heatmap_net(tmp_path / "net.onnx")), "origins": ["motion"]}
    video = moving_square(tmp_path / "video")
    computed = features.compute(video, boxes="motion", poses=poses, store=tmp_path / "store", work=tmp_path / "work")
    assert computed["poses"].meta["device"] == device
    assert caplog.text.count("falling back to the CPU") == (not supported)
    assert len(card.batches) > 2
    if supported:  # onnxruntime plans its convolutions again for each new shape
        assert len(set(card.batches[1:])) == 1


def test_the_time_of_a_fallback_corrects_plans_for_the_gpu_only():
    rates = MeasuredRates([Receipt("boxes", "0", frames=10, seconds=5, recipe="r", planned_device="cuda:0")])
    assert rates.measured("boxes", "r", "cuda") and not rates.measured("boxes", "r", "cpu")


def moving_square(folder):
    import cv2

    folder.mkdir()
    for number in range(5):
        image = np.zeros((96, 128, 3), np.uint8)
        image[20:70, 10 + 6 * number : 40 + 6 * number] = 255
        cv2.imwrite(str(folder / f"{number}.png"), image)
    return folder


TF32_SCRIPT = """
import torch
from torch import backends as b
from features.extract.runtime.devices import deterministic_float32
operations = [b.cuda.matmul, b.cudnn.conv, b.cudnn.rnn, b.mkldnn.matmul, b.mkldnn.conv, b.mkldnn.rnn]
def older():
    try:
        return b.cudnn.allow_tf32
    except RuntimeError:
        return None
def state():
    return [each.fp32_precision for each in operations], older(), b.cudnn.benchmark, b.cudnn.deterministic
for setting in [
    "", "b.fp32_precision = 'tf32'", "b.fp32_precision = 'ieee'", "b.fp32_precision = 'none'",
    "b.cudnn.allow_tf32 = True; b.cudnn.conv.fp32_precision = 'ieee'", "b.cudnn.allow_tf32 = False",
    "torch.set_float32_matmul_precision('medium')", "b.cudnn.benchmark = True; b.mkldnn.conv.fp32_precision = 'bf16'",
]:
    exec(setting)
    before = state()
    with deterministic_float32():
        assert state() == (["ieee"] * 6, False, False, True), (setting, state())
    assert state() == before, (setting, before, state())
print("restored")
"""


@pytest.mark.integration
def test_any_tf32_setting_is_overridden_and_restored():
    result = subprocess.run([sys.executable, "-c", TF32_SCRIPT], capture_output=True, text=True, check=False)
    assert result.stdout == "restored\n", result.stderr


def test_training_on_cuda_enables_deterministic_algorithms(monkeypatch):
    monkeypatch.setenv("CUBLAS_WORKSPACE_CONFIG", ":4096:8")
    with deterministic_mode(torch.device("cuda")):
        assert torch.are_deterministic_algorithms_enabled()
    assert not torch.are_deterministic_algorithms_enabled()


def test_the_mock_gpu_rejects_huge_tensors_and_tf32_products():
    with gpu(), deterministic_float32():
        with pytest.raises(torch.OutOfMemoryError):
            torch.empty(2**40, device="meta")
        torch.backends.cuda.matmul.fp32_precision = "tf32"
        with pytest.raises(RuntimeError, match="TF32"):
            torch.ones(2, 2, device="meta") @ torch.ones(2, 2, device="meta")


class Differences(PairBackend):
    """Encodes a block as views of one tensor, as RAFT does, and counts the blocks that are alive."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.blocks, self.most = [], 0

    def encode(self, frames):
        block = torch.from_numpy(frames[..., :2].astype(np.float32)).permute(0, 3, 1, 2).to(self.machine.device)
        self.blocks.append(weakref.ref(block.untyped_storage()))
        self.most = max(self.most, sum(each() is not None for each in self.blocks))
        threading.Event().wait(0.002)  # lets the other videos run
        return [(frame,) for frame in block.split(1)]

    def match(self, first, second):
        return torch.cat([other[0] - one[0] for one, other in zip(first, second, strict=True)]).cpu().numpy()


def random_video(frames):
    pixels = np.random.default_rng(0).integers(0, 255, (frames, 8, 8, 3), np.uint8)
    return SimpleNamespace(height=8, width=8, frames=frames, blocks=lambda n: np.split(pixels, range(n, frames, n)))


def test_concurrent_videos_keep_one_block_on_the_gpu():
    backend, counts = Differences(DisRecipe(frames=FramesRecipe()), Machine("meta", 4)), []

    def work():
        with Gpu():
            counts.append(sum(len(rows) for rows, _ in backend.rows(random_video(14))))

    threads = [threading.Thread(target=work) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert (counts, backend.most) == ([13] * 4, 1)


@pytest.mark.parametrize("pairing", ["forward", "lbrspr", "hf2vad"])
@pytest.mark.parametrize(("frames", "batch"), [(2, 1), (9, 4), (8, 4)])
def test_flow_on_a_gpu_has_the_same_pairs(pairing, frames, batch):
    recipe = DisRecipe(frames=FramesRecipe(), pairing=pairing)
    # torch takes `cpu:0` for the CPU, whereas the backend takes it for another device.
    flows = [Differences(recipe, Machine(device, batch)).rows(random_video(frames)) for device in ("cpu", "cpu:0")]
    np.testing.assert_array_equal(*(np.concatenate([rows for rows, _ in flow]) for flow in flows))
