"""Capturing a function of tensors in a CUDA graph, whose replay costs the host one call instead of hundreds."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor

CUDA: Any = torch.cuda  # typed as Any because its streams and events have no annotations

Inputs = Sequence[Tensor | None]


@dataclass(frozen=True)
class CapturedCall:
    """A graph, and the tensors that each replay reads and overwrites."""

    graph: torch.cuda.CUDAGraph
    inputs: Inputs
    output: Tensor

    def replay(self, inputs: Inputs) -> Tensor:
        """Return the function's result for inputs of the captured shapes."""
        for target, source in zip(self.inputs, inputs, strict=True):
            if target is not None and source is not None:
                target.copy_(source)
        self.graph.replay()
        return self.output.clone()


class GraphRecorder:
    """Captures a function for several shapes. Only one graph runs at a time, so they share their memory.

    The function must not wait for the device, or read host values that change. `device` must be the current one.
    """

    def __init__(self, function: Callable[..., Tensor], device: torch.device) -> None:
        self._function = function
        self._stream = CUDA.Stream(device)  # the default stream cannot be captured
        self._pool = torch.cuda.graph_pool_handle()

    def warm_up(self, inputs: Inputs) -> Tensor:
        """Call the function, as the thread that captures it must do first.

        A capture can neither compile kernels nor create cuBLAS's handle, of which each thread has one.
        """
        current = torch.cuda.current_stream()
        self._stream.wait_stream(current)
        try:
            with torch.cuda.stream(self._stream):  # cuBLAS keeps a workspace for each stream
                return self._function(*inputs)
        finally:
            current.wait_stream(self._stream)

    def capture(self, inputs: Inputs) -> CapturedCall:
        """Record a call without running it. Replays overwrite `inputs`."""
        graph = torch.cuda.CUDAGraph()
        with (
            torch.cuda.stream(torch.cuda.current_stream()),  # torch does not restore it after a failed capture
            # In the default mode, the CUDA calls of other threads would fail meanwhile.
            torch.cuda.graph(graph, pool=self._pool, stream=self._stream, capture_error_mode="thread_local"),
        ):
            output = self._function(*inputs)
        return CapturedCall(graph, inputs, output)
