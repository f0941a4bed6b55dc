"""Each network backend gives the same result on a device as on the CPU. `make test-gpu` runs this."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

import cv2
import numpy as np
import onnxruntime
import pytest
import torch
from torch.nn.modules.module import register_module_forward_hook
from torch.utils._pytree import tree_leaves

from features.extract.feature import Machine
from features.extract.runtime.devices import configure_machine
from features.recipe import Context
from features.registry import find
from features.store.store import Store
from features.utils.system import usable_cores
from tests import compare_devices
from tests.extract.boxes.boxes_conformance import ArrayVideo, MockFlow
from tests.extract.clips.test_packing import FLOW_VIEWS, assert_same_bits, noise_video
from tests.extract.poses.poses_conformance import Boxes
from tests.extract.poses.test_alphapose import checkout  # noqa: F401
from tests.extract.test_networks_on_a_gpu import COMMON_OPTIONS, ENTRIES, context, gpu_backends, weights  # noqa: F401

DEVICE = os.environ.get(compare_devices.DEVICE_VARIABLE, "")
# float32 sums in another order differ by about 1e-6. Recurrent networks and quantized storage amplify that.
MAX_RELATIVE_ERROR = 1e-2
MAX_FLOAT16_ERROR = 5e-2
HALF_PRECISION = [("flow", "raft"), ("clips", "i3d"), ("clips", "resnet50-i3d")]
# Frames, height and width of the video for throughput. On a CPU the measurement is only exercised.
TIMED_VIDEO = (3, 96, 128) if DEVICE in ("", "cpu") else (128, 480, 856)
# With random weights, detections and keypoints are near ties. So for these, the layers' outputs are compared instead.
DISCRETE = ("boxes", "poses")
BACKENDS = [
    backend for backend in gpu_backends() if backend != ("poses", "alphapose")
]  # that is the user's own program


def moving_texture(frames: int, height: int, width: int) -> ArrayVideo:
    """A video that pans by two pixels per frame, with one person box in each."""
    noise = np.random.default_rng(0).integers(0, 256, (height // 8, width // 8, 3), np.uint8)
    texture = cv2.resize(noise, (width, height), interpolation=cv2.INTER_CUBIC)
    video = ArrayVideo(np.stack([np.roll(texture, 2 * number, axis=1) for number in range(frames)]))
    flow = np.broadcast_to(np.float32(0), (frames - 1, 2, height, width))
    video.upstream = {"boxes": Boxes([[[30, 10, 70, 90, 0.9, 0, 0]]] * frames), "flow": MockFlow(flow)}
    return video


@contextmanager
def recorded_outputs() -> Iterator[list[np.ndarray]]:
    """Record the floating-point outputs of ONNX sessions, and of torch's convolutions and linear layers."""
    outputs: list[np.ndarray] = []
    real_run = onnxruntime.InferenceSession.run

    def after_layer(layer: torch.nn.Module, inputs: Any, output: Any) -> None:
        if isinstance(layer, torch.nn.Conv2d | torch.nn.ConvTranspose2d | torch.nn.Linear):
            outputs.append(output.detach().float().cpu().numpy().copy())

    def run(*args: Any) -> Any:
        results = real_run(*args)
        outputs.extend(np.array(result) for result in tree_leaves(results))
        return results

    with register_module_forward_hook(after_layer), patch.object(onnxruntime.InferenceSession, "run", run):
        yield outputs


def extract(recipe: Any, extractor: Any, video: ArrayVideo, folder: Path) -> list[np.ndarray]:
    """Compute a video into a new store, and return the artifact's arrays."""
    store = Store(folder, create=True)
    with store.create(recipe.kind, "0" * 64, recipe=recipe, inputs={}) as out:
        extractor.extract(video, out, lambda frames: None)
    with store.open(recipe.kind, "0" * 64) as artifact:
        return [np.asarray(artifact[name][:]) for name in artifact.names]


def results_on(machine: Machine, recipe: Any, folder: Path) -> list[np.ndarray]:
    extractor, video = recipe.load(machine), moving_texture(3, 96, 128)
    if recipe.kind not in DISCRETE:
        return extract(recipe, extractor, video, folder)
    with recorded_outputs() as outputs:
        extract(recipe, extractor, video, folder)
    return outputs


def relative_error(expected: list[np.ndarray], actual: list[np.ndarray]) -> float:
    """The largest L2 error of an array, relative to its norm. NaN if a value is not finite."""
    assert expected and [array.shape for array in actual] == [array.shape for array in expected]
    pairs = [(np.float64(one).ravel(), np.float64(other).ravel()) for one, other in zip(expected, actual, strict=True)]
    return float(np.max([np.linalg.norm(one - other) / (np.linalg.norm(one) + 1e-6) for one, other in pairs]))


def frames_per_second(machine: Machine, recipe: Any, folder: Path) -> float:
    """Throughput from frames in memory to a stored artifact, after one pass for warm-up."""
    extractor, video = recipe.load(machine), moving_texture(*TIMED_VIDEO)
    extract(recipe, extractor, video, folder / "warm-up")
    start = time.perf_counter()
    extract(recipe, extractor, video, folder / "timed")
    return video.frames / (time.perf_counter() - start)


@pytest.mark.gpu
@pytest.mark.skipif(not DEVICE, reason="run by make test-gpu")
@pytest.mark.parametrize(("kind", "name"), BACKENDS)
def test_the_device_agrees_with_the_cpu(
    kind: str,
    name: str,
    context: Context,  # noqa: F811
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    entry = {"backend": name, **COMMON_OPTIONS.get(kind, {}), **ENTRIES.get((kind, name), {})}
    recipe, machine = find("feature", kind).resolve(entry, context), configure_machine(DEVICE, usable_cores())
    expected = results_on(Machine("cpu", machine.batch), recipe, tmp_path / "cpu")
    error = relative_error(expected, results_on(machine, recipe, tmp_path / "device"))
    speed = frames_per_second(machine, recipe, tmp_path)
    toy = " (toy network)" if name in ("onnx", "rtmo", "transformers") else ""
    with capsys.disabled():
        size = f"{TIMED_VIDEO[2]}x{TIMED_VIDEO[1]}"
        print(f"\n{kind + ' ' + name:20} error {error:7.1e} {speed:9.1f} frames/s at {size} on {DEVICE}{toy} ", end="")
    assert error < MAX_RELATIVE_ERROR


@pytest.mark.gpu
@pytest.mark.skipif(not DEVICE, reason="run by make test-gpu")
@pytest.mark.parametrize(("kind", "name"), HALF_PRECISION)
def test_float16_on_the_device_is_close_to_float32_on_the_cpu(
    kind: str,
    name: str,
    context: Context,  # noqa: F811
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    entry = {"backend": name, **COMMON_OPTIONS.get(kind, {}), **ENTRIES.get((kind, name), {})}
    if DEVICE == "cpu" and kind == "clips":  # most CPUs emulate float16 convolutions, slowly
        entry |= {"resize": {"rule": "exact", "size": [32, 32]}} | ({"pooling": "mean"} if name == "i3d" else {})
    full, half = (find("feature", kind).resolve(entry | {"precision": p}, context) for p in ("float32", "float16"))
    machine = configure_machine(DEVICE, usable_cores())
    expected = results_on(Machine("cpu", machine.batch), full, tmp_path / "cpu")
    error = relative_error(expected, results_on(machine, half, tmp_path / "device"))
    speed = frames_per_second(machine, half, tmp_path)
    with capsys.disabled():
        print(f"\n{kind + ' ' + name:20} error {error:7.1e} {speed:9.1f} frames/s in float16 on {DEVICE} ", end="")
    assert error < MAX_FLOAT16_ERROR


@pytest.mark.gpu
@pytest.mark.skipif(not DEVICE, reason="run by make test-gpu")
@pytest.mark.parametrize("flow", FLOW_VIEWS)
@pytest.mark.parametrize("crops", ["centre", "torchvision", "vadclip"])
def test_the_device_crops_and_normalises_with_the_same_bits(crops: str, flow: dict[str, Any]) -> None:
    assert_same_bits({"crops": crops, "stream": "both", "flow": flow}, noise_video(), 4, DEVICE)


def test_relative_error_detects_wrong_results() -> None:
    expected = [np.ones(4), np.arange(4.0)]
    assert relative_error(expected, expected) == 0
    assert relative_error(expected, [np.ones(4), 1.1 * np.arange(4.0)]) == pytest.approx(0.1)
    assert not relative_error(expected, [np.ones(4), np.full(4, np.nan)]) < MAX_RELATIVE_ERROR


def test_without_a_gpu_the_target_fails_with_one_line(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(compare_devices, "gpu_count", lambda: 0)
    assert compare_devices.main([]) == 2
    assert [line.partition(":")[0] for line in capsys.readouterr().err.splitlines()] == ["test-gpu"]
