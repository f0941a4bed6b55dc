"""Running a backend on a device, and comparing its outputs with another device's."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import patch

import cv2
import numpy as np
import torch
from torch.nn.modules.module import register_module_forward_hook

from features.extract.feature import Machine
from features.extract.runtime import onnx_session
from features.store.store import Store
from tests.extract.boxes.boxes_conformance import ArrayVideo, MockFlow
from tests.extract.poses.poses_conformance import Boxes

# float32 sums in another order differ by about 1e-6. Recurrent networks and quantized storage amplify that.
MAX_RELATIVE_ERROR = 1e-2
MAX_FLOAT16_ERROR = 5e-2
# With random weights, detections and keypoints are near ties. So for these, the layers' outputs are compared instead.
DISCRETE = ("boxes", "poses")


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
    real_run = onnx_session.run_session  # whether the inputs are on the host, or bound on a device

    def after_layer(layer: torch.nn.Module, inputs: Any, output: Any) -> None:
        if isinstance(layer, torch.nn.Conv2d | torch.nn.ConvTranspose2d | torch.nn.Linear):
            outputs.append(output.detach().float().cpu().numpy().copy())

    def run(*args: Any) -> Any:
        results = real_run(*args)
        outputs.extend(np.array(result) for result in results)
        return results

    with register_module_forward_hook(after_layer), patch.object(onnx_session, "run_session", run):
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
    if recipe.kind == "flow":  # untrained flow spans only a few stored steps, which would hide an error
        flow = np.concatenate([rows for rows, _ in extractor.rows(video)])
        return [*extract(recipe, extractor, video, folder), flow - flow.mean((2, 3), keepdims=True)]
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
