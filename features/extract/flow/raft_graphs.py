"""Replaying RAFT's iterations from CUDA graphs, so that a block costs the host a few calls instead of thousands."""

import logging
from collections.abc import Callable

import torch
from torch import Tensor

from features.extract.runtime.graph_capture import CapturedCall, GraphRecorder
from features.extract.runtime.offload import may_lack_memory
from features.extract.runtime.precision import INFERENCE_LOCK

# Each frame size has one graph, with a copy of a block's encodings. Further sizes run without.
MAX_GRAPHS = 4

LOGGER = logging.getLogger(__name__)


class RaftGraphs:
    """The graphs of a function of a block's encodings, by their shape. Callers hold the inference lock.

    They run the function's own kernels, so values do not depend on them. If a capture fails or memory runs out, they
    are dropped for good.
    """

    def __init__(self, match: Callable[..., Tensor], device: torch.device) -> None:
        self._match = match
        self._device = device
        self._recorder: GraphRecorder | None = GraphRecorder(match, device)
        self._graphs: dict[torch.Size, CapturedCall] = {}

    def __call__(self, *encodings: Tensor) -> Tensor:
        """Return the function's result."""
        shape = encodings[0].shape
        with torch.cuda.device(self._device):
            if shape in self._graphs:
                return self._graphs[shape].replay(encodings)
            if self._recorder is None or len(self._graphs) == MAX_GRAPHS:
                return self._match(*encodings)

            flow = self._recorder.warm_up(encodings)
            try:
                self._graphs[shape] = self._recorder.capture([each.clone() for each in encodings])
            except RuntimeError as error:
                self._drop(error)
            return flow

    def making_room[ResultT](self, compute: Callable[[], ResultT]) -> ResultT:
        """Call `compute`. If it runs out of memory, drop the graphs, and call it again."""
        may_hold_memory = self._recorder is not None
        try:
            return compute()
        except RuntimeError as error:
            if not (may_hold_memory and may_lack_memory(error)):
                raise
            self._drop(error)
        return compute()  # outside `except`, whose traceback holds on to the GPU's tensors

    def _drop(self, error: RuntimeError) -> None:
        LOGGER.info("RAFT continues without CUDA graphs: %s", str(error).strip().partition("\n")[0])
        with INFERENCE_LOCK, torch.cuda.device(self._device):
            torch.cuda.synchronize()  # a replay may still be running
            self._recorder = None
            self._graphs.clear()
