"""`precision: tf32` has its own keys, and reaches only the GPU. `tests/machines` runs each network with it."""

import onnxruntime
import pytest
import torch

from features.config.resolve import resolve
from features.config.schema import read_config
from features.extract.feature import Machine
from features.extract.runtime.devices import deterministic_float32
from features.recipe import Context
from features.registry import find
from tests.extract.poses.nets import heatmap_net
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES

RANDOM = {"weights": "random"}


def settings():
    backends = torch.backends
    operations = [backends.cuda.matmul, backends.cudnn.conv, backends.cudnn.rnn, backends.mkldnn.matmul]
    older = [torch.get_float32_matmul_precision(), backends.cuda.matmul.allow_tf32, backends.cudnn.allow_tf32]
    return [*(operation.fp32_precision for operation in operations), *older]


@pytest.mark.parametrize("precision", ["auto", "tf32"])
def test_tf32_is_allowed_on_the_gpu_only_and_within_its_block(precision):
    before = settings()
    with deterministic_float32(precision):
        with deterministic_float32():
            assert settings() == ["ieee"] * 4 + ["highest", False, False]
        assert settings() == ["tf32", "tf32", "tf32", "ieee", "high", True, True]
    assert settings() == before


@pytest.mark.parametrize(
    ("kind", "entry"),
    [
        ("clips", {"preset": "i3d", **RANDOM}),
        ("clips", {"preset": "mobilenet", **RANDOM}),
        ("maps", RANDOM),
        ("boxes", {"preset": "mmdet-yolox-s", **RANDOM}),
    ],
)
def test_only_auto_has_the_key_of_the_default(kind, entry):
    default, auto, full, tf32 = (
        resolve(read_config({"features": {kind: entry | more}, "models": []}), "plaza").feature(kind)
        for more in ({}, {"precision": "auto"}, {"precision": "float32"}, {"precision": "tf32"})
    )
    assert "precision" not in str(default.frozen())
    assert default.digest == auto.digest and len({auto.digest, full.digest, tf32.digest}) == 3


def test_onnxruntime_is_allowed_tf32(tmp_path, monkeypatch):
    requested = []

    class Session(onnxruntime.InferenceSession):
        def __init__(self, path, options, providers):
            requested.append(providers[0][1]["use_tf32"])
            super().__init__(path, options, providers=["CPUExecutionProvider"])

        def get_providers(self):
            return ["CUDAExecutionProvider", "CPUExecutionProvider"]

    monkeypatch.setattr("onnxruntime.get_available_providers", lambda: ["CUDAExecutionProvider"])
    monkeypatch.setattr("onnxruntime.InferenceSession", Session)
    entry = {"backend": "onnx", "weights": heatmap_net(tmp_path / "net.onnx").name}
    context = Context("folder", (tmp_path,), {"frames": FRAMES, "boxes": DETECTOR_BOXES})
    for precision in ("auto", "float32", "tf32"):
        find("feature", "poses").resolve(entry | {"precision": precision}, context).load(Machine("cuda:0"))
    assert requested == [0, 0, 1]
