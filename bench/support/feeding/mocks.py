"""Mocks that let a CPU take the host's code paths for a GPU. An upload is a copy, and the device costs nothing."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import cache
from typing import Any
from unittest.mock import patch

import numpy as np
import onnxruntime
import torch

from features.extract.clips.preprocessing import streams
from features.extract.clips.preprocessing.transforms import PILLOW_FILTERS, target_size
from features.extract.clips.preprocessing.view import Resize
from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, PendingFlow
from features.extract.flow.recipe import FlowRecipe
from features.extract.planes import Normalisation
from features.extract.runtime import onnx_session
from features.extract.runtime.devices import BATCH_SIZES
from features.extract.runtime.packed import PackedBatch

GPU = Machine("cuda:0", BATCH_SIZES["cuda"])
PROVIDERS = ["CUDAExecutionProvider", "CPUExecutionProvider"]
ROWS, COLUMNS = slice(64, 72), slice(64, 128)  # the pixels that a replaying network reads
_normalise = Normalisation.on_device


class ReplayedFlow(PairBackend):
    """A flow backend that returns the given fields (n, 2, height, width) for each block."""

    def __init__(self, recipe: FlowRecipe, fields: np.ndarray) -> None:
        super().__init__(recipe, GPU)
        self.fields = fields[np.arange(GPU.batch + 1) % len(fields)]

    def encode(self, frames: np.ndarray) -> Sequence[Any]:
        """Upload the frames."""
        return [None] * len(frames.copy())

    def match(self, first: Sequence[Any], second: Sequence[Any]) -> np.ndarray:
        """Return one field for each pair."""
        return self.fields[: len(first)]

    def _start_match(self, first: Sequence[Any], second: Sequence[Any]) -> PendingFlow:
        flow = self.match(first, second)  # like RAFT's, and unlike a plug-in's, it is not copied
        return lambda: flow


class FreeClipNetwork:
    """A clip network that uploads its pixels and returns zeros."""

    accepts_packed = True

    def __init__(self, width: int) -> None:
        self.width = width

    def __call__(self, clips: np.ndarray | PackedBatch) -> np.ndarray:
        """Return (rows, width)."""
        assert isinstance(clips, PackedBatch)
        clips.pixels.copy()
        return np.zeros((clips.shape[0], self.width), np.float32)


class _ClaimedSession(onnxruntime.InferenceSession):  # type: ignore[misc]
    def __init__(self, model: Any, options: Any, providers: Any) -> None:
        super().__init__(model, options, ["CPUExecutionProvider"])

    def get_providers(self) -> list[str]:
        return PROVIDERS


@cache
def _device_buffer(count: int, height: int, width: int) -> tuple[torch.Tensor, torch.Tensor]:
    whole = torch.zeros(count, 3, height, width)
    return whole, whole[:, :, ROWS, COLUMNS]


def _normalise_few_pixels(normalisation: Normalisation, images: np.ndarray, device: str) -> torch.Tensor:
    """Make all of torch's calls, but only on the pixels that the network reads."""
    whole, part = _device_buffer(*images.shape[:3])
    part.copy_(_normalise(normalisation, images.copy()[:, ROWS, COLUMNS], device))
    return whole


def _resizes_on_device(height: int, width: int, resize: Resize, device: str) -> bool:
    return resize.filter in PILLOW_FILTERS


@cache
def _downloaded(count: int, height: int, width: int) -> np.ndarray:
    return np.ones((count, 3, height, width), np.uint8)


def _resize_on_device(frames: np.ndarray, resize: Resize, device: str) -> np.ndarray:
    height, width, _ = target_size(resize, *frames.shape[1:3])
    return _downloaded(len(frames.copy()), height, width)


@contextmanager
def claimed_gpu() -> Iterator[None]:
    """Let ONNX sessions and the resizing of clips claim to be on a GPU."""
    replacements: list[tuple[Any, str, Any]] = [
        (onnxruntime, "InferenceSession", _ClaimedSession),
        (onnx_session, "_prepare_cuda", lambda *_: ""),
        (onnx_session, "_torch_device", lambda session: "cpu"),
        (Normalisation, "on_device", _normalise_few_pixels),
        (streams, "resizes_on_device", _resizes_on_device),
        (streams, "resize_on_device", _resize_on_device),
    ]
    with ExitStack() as stack:
        for replacement in replacements:
            stack.enter_context(patch.object(*replacement))
        yield
