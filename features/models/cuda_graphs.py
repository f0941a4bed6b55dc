"""Replaying the forward and backward pass of a training step from a CUDA graph.

A small network's step is hundreds of short kernels, and Python takes far longer to launch them than a GPU to run them.
The optimiser stays outside the graph, so its learning rate may change, and its state is the same on every device.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import cache
from typing import Any

import numpy as np
import torch
from torch import Tensor

from features.extract.runtime.graph_capture import CUDA, CapturedCall, GraphRecorder, Inputs

StepInput = np.ndarray | float | None


def upload(values: Tensor, device: torch.device) -> Tensor:
    """Copy a host tensor to a device, without waiting for the device's earlier work."""
    if device.type == "cuda":
        values = values.pin_memory()
    return values.to(device, non_blocking=True)


def run_concurrently[FirstT, SecondT](
    first: Callable[[], FirstT], second: Callable[[], SecondT], device: torch.device
) -> tuple[FirstT, SecondT]:
    """Return the results of two independent functions. A GPU overlaps their kernels, also in the backward pass."""
    if device.type != "cuda":
        return first(), second()

    current = torch.cuda.current_stream(device)
    other = _branch_stream(device)
    other.wait_stream(current)
    with torch.cuda.stream(other):
        first_result = first()
    second_result = second()
    current.wait_stream(other)
    return first_result, second_result


@cache
def _branch_stream(device: torch.device) -> Any:
    """Return the same stream each time, because PyTorch caches memory for each stream."""
    return CUDA.Stream(device)


class GraphedBackward:
    """Computes losses and their gradients. On a CUDA device, it replays a graph for inputs of recurring shapes.

    `backward` returns the losses, and replaces the `grad` of the `parameters`. It gets arrays as tensors on their
    device, and on a CUDA device numbers too. It must not wait for the device, or read host values that change.

    The first call with some shapes runs as usual, which initialises libraries and lazy layers. The second captures the
    graph. So each batch is computed once, and by the same kernels, wherever a training resumes.
    """

    def __init__(self, backward: Callable[..., Tensor], parameters: Iterable[Tensor]) -> None:
        self._backward = backward
        self._parameters = list(parameters)
        self._device = self._parameters[0].device
        self._seen: set[tuple[Any, ...]] = set()
        self._graphs: dict[tuple[Any, ...], tuple[CapturedCall, Inputs]] = {}  # each with the gradients that it writes

        if self._device.type == "cuda":
            self._recorder = GraphRecorder(lambda *inputs: backward(*inputs).detach(), self._device)
            self._uploaded = CUDA.Event()

    def __call__(self, *inputs: StepInput) -> Tensor:
        """Return the detached losses of a batch. Its gradients are valid until the next call."""
        if self._device.type != "cuda":
            arguments = [_to_tensor(value, self._device) for value in inputs]
            return self._backward(*arguments).detach()

        with torch.cuda.device(self._device):
            return self._run_on_gpu(self._upload(inputs))

    def _upload(self, inputs: Sequence[StepInput]) -> list[Tensor | None]:
        """Start to copy the inputs to the GPU."""
        self._uploaded.synchronize()  # or the host would run ahead, and pin hundreds of batches
        arrays = [np.array(value, np.float32) if isinstance(value, int | float) else value for value in inputs]
        tensors = [_to_tensor(array, self._device) for array in arrays]
        self._uploaded.record()
        return tensors

    def _run_on_gpu(self, inputs: list[Tensor | None]) -> Tensor:
        shapes = tuple(None if tensor is None else tensor.shape for tensor in inputs)
        if shapes not in self._seen:
            self._seen.add(shapes)
            return self._recorder.warm_up(inputs)

        if shapes not in self._graphs:
            captured = self._recorder.capture(inputs)
            self._graphs[shapes] = captured, [parameter.grad for parameter in self._parameters]

        captured, gradients = self._graphs[shapes]
        for parameter, gradient in zip(self._parameters, gradients, strict=True):
            parameter.grad = gradient
        return captured.replay(inputs)


def _to_tensor(value: StepInput, device: torch.device) -> Any:
    """Upload an array, and return any other value as it is."""
    return upload(torch.from_numpy(value), device) if isinstance(value, np.ndarray) else value
