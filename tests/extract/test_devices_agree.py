"""Each network backend gives the same result on a device as on the CPU. `make test-gpu` runs this."""

import os
import time
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.extract.feature import Machine
from features.extract.runtime.devices import configure_machine
from features.recipe import Context
from features.registry import find
from tests import compare_devices
from tests.extract.clips.packing import FLOW_VIEWS, assert_same_bits, noise_video
from tests.extract.device_results import (
    MAX_FLOAT16_ERROR,
    MAX_RELATIVE_ERROR,
    extract,
    moving_texture,
    relative_error,
    results_on,
)
from tests.extract.gpu_networks import COMMON_OPTIONS, ENTRIES, context, gpu_backends, weights  # noqa: F401
from tests.extract.poses.alphapose_inputs import checkout  # noqa: F401
from tests.support.workers import worker_cores

DEVICE = os.environ.get(compare_devices.DEVICE_VARIABLE, "")
HALF_PRECISION = [("flow", "raft"), ("clips", "i3d"), ("clips", "resnet50-i3d")]
# Frames, height and width of the video for throughput. On a CPU the measurement is only exercised.
TIMED_VIDEO = (3, 96, 128) if DEVICE in ("", "cpu") else (128, 480, 856)
BACKENDS = [
    backend for backend in gpu_backends() if backend != ("poses", "alphapose")
]  # that is the user's own program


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
    recipe, machine = find("feature", kind).resolve(entry, context), configure_machine(DEVICE, worker_cores())
    expected = results_on(Machine("cpu", machine.batch), recipe, tmp_path / "cpu")
    actual = results_on(machine, recipe, tmp_path / "device")
    np.testing.assert_equal(results_on(machine, recipe, tmp_path / "again"), actual)
    error = relative_error(expected, actual)
    full = find("feature", kind).resolve(entry | {"precision": "float32"}, context)
    float32_error = relative_error(expected, results_on(machine, full, tmp_path / "float32"))
    speed = frames_per_second(machine, recipe, tmp_path)
    toy = " (toy network)" if name in ("onnx", "rtmo", "transformers") else ""
    with capsys.disabled():
        size = f"{TIMED_VIDEO[2]}x{TIMED_VIDEO[1]}"
        errors = f"error {error:7.1e} ({float32_error:7.1e} in float32)"
        print(f"\n{kind + ' ' + name:20} {errors} {speed:9.1f} frames/s at {size} on {DEVICE}{toy} ", end="")
    assert error < MAX_FLOAT16_ERROR and float32_error < MAX_RELATIVE_ERROR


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
    machine = configure_machine(DEVICE, worker_cores())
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


@pytest.mark.integration
def test_the_comparison_of_flownet2_finds_an_error_below_a_stored_step(context, tmp_path, monkeypatch):  # noqa: F811
    recipe = find("feature", "flow").resolve({"backend": "flownet2", "weights": "random"}, context)
    backend = recipe.load(Machine("cpu", 2))
    monkeypatch.setattr(type(recipe), "load", lambda *_: backend)
    expected = results_on(Machine("cpu", 2), recipe, tmp_path / "right")

    backend.network.register_forward_hook(lambda network, inputs, flow: flow + 0.002 * torch.randn_like(flow))
    assert relative_error(expected, results_on(Machine("cpu", 2), recipe, tmp_path / "wrong")) > MAX_FLOAT16_ERROR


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
