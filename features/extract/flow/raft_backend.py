"""The RAFT backend: it chooses the network's implementation, and feeds it batches that fit in memory."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, ClassVar

import numpy as np
import torch

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, convert_colour
from features.extract.flow.raft import RaftRecipe
from features.extract.flow.raft_network import MIN_SIDE, STRIDE, Raft, RaftEncoding
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.devices import Precision, inference, precision_on
from features.extract.runtime.kernels.support import kernel_dtype
from features.extract.runtime.networks import start_download, upload

if TYPE_CHECKING:
    from features.extract.flow.raft_fused import FusedRaft


class RaftBackend(PairBackend):
    """The RAFT backend."""

    min_side: ClassVar[int] = MIN_SIDE
    multiple: ClassVar[int] = STRIDE

    def __init__(self, recipe: RaftRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.iterations = recipe.iterations
        self.colour = recipe.colour
        self.precision = precision_on(machine.device, recipe.precision)
        self.device = torch.device(machine.device)
        self.network = _load_network(recipe, machine, self.precision)

    def _block_length(self, height: int, width: int) -> int:
        """Take large frames one by one. They are matched pair by pair, so a longer block would only take memory."""
        pairs = self.network.pairs_in_budget(-(-height // STRIDE), -(-width // STRIDE))
        if isinstance(self.network, Raft):
            return self.machine.batch if pairs else 1
        return min(self.machine.batch, max(1, pairs))  # the kernels' results do not depend on the batch

    def encode(self, frames: np.ndarray) -> Sequence[RaftEncoding]:
        """Run the feature and context encoders on each frame."""
        images = upload(convert_colour(frames, self.colour), self.device).permute(0, 3, 1, 2)
        with inference(self.device.type, self.precision):
            encoded = self.network.encode(images.float() / 127.5 - 1)
        return encoded.split()

    def match(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding]) -> np.ndarray:
        """Compute the flow of each pair, float32 (n, 2, height, width)."""
        return self._queue_pairs(first, second)()

    def _start_match(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding]) -> Callable[[], np.ndarray]:
        if type(self).match is not RaftBackend.match:  # a subclass's flow is what is stored
            return super()._start_match(first, second)
        return self._queue_pairs(first, second)

    def _queue_pairs(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding]) -> Callable[[], np.ndarray]:
        """Queue the pairs on the device, and return a function that waits for their flow."""
        batch_size = max(1, self.network.pairs_in_budget(*second[0].features.shape[2:]))
        waits = []
        for start in range(0, len(first), batch_size):
            batch = slice(start, start + batch_size)
            with inference(self.device.type, self.precision):
                features = torch.cat([frame.features for frame in second[batch]])
                flow = self.network(RaftEncoding.join(first[batch]), features, self.iterations)
                waits.append(start_download(flow.float()))

        if len(waits) == 1:  # it needs no copy
            return waits[0]
        return lambda: np.concatenate([wait() for wait in waits])


def _load_network(recipe: RaftRecipe, machine: Machine, precision: Precision) -> Raft | FusedRaft:
    network = optimize_for_inference(Raft(recipe.model, recipe.weights).to(machine.device), precision)
    dtype = kernel_dtype(machine.device, precision)
    if dtype is None:
        return network

    from features.extract.flow.raft_fused import FusedRaft

    return FusedRaft(network, dtype, machine.batch)
