"""The RAFT backend: it chooses the network's implementation, and feeds it batches that fit in memory."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from features.errors import Transient
from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, PendingFlow, convert_colour
from features.extract.flow.raft import RaftRecipe
from features.extract.flow.raft_graphs import RaftGraphs
from features.extract.flow.raft_network import MIN_SIDE, STRIDE, Raft, RaftEncoding
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.devices import inference
from features.extract.runtime.kernels.support import checked_kernels
from features.extract.runtime.networks import start_download, upload
from features.extract.runtime.precision import Precision, precision_on

if TYPE_CHECKING:
    from features.extract.flow.raft_fused import FusedRaft

# The pair on which the kernels are checked. Later iterations of a trained network would correct an error.
SAMPLE_FRAME = (136, 152)
SAMPLE_ITERATIONS = 2


class RaftBackend(PairBackend):
    """The RAFT backend."""

    min_side: ClassVar[int] = MIN_SIDE
    multiple: ClassVar[int] = STRIDE

    def __init__(self, recipe: RaftRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self.iterations = recipe.iterations
        self.colour = recipe.colour
        self.precision = precision_on(machine.device, recipe)
        self.device = torch.device(machine.device)

        plain = optimize_for_inference(Raft(recipe.model, recipe.weights).to(self.device), self.precision)
        run_sample = partial(_run_sample, self.device)
        fused = checked_kernels(plain, partial(_fuse, machine.batch), run_sample, machine.device, self.precision)
        self.network = fused or plain

        self._match_maps = partial(_match_maps, self.network, self.iterations)
        self.graphs = RaftGraphs(self._match_maps, self.device) if fused else None

    def _block_length(self, height: int, width: int) -> int:
        """Take large frames one by one. They are matched pair by pair, so a longer block would only take memory."""
        pairs = self.network.pairs_in_budget(-(-height // STRIDE), -(-width // STRIDE))
        if isinstance(self.network, Raft):
            return self.machine.batch if pairs else 1
        return min(self.machine.batch, max(1, pairs))  # the kernels' results do not depend on the batch

    def encode(self, frames: np.ndarray) -> Sequence[RaftEncoding]:
        """Run the feature and context encoders on each frame."""
        return self._making_room(partial(self._encode, frames))

    def _encode(self, frames: np.ndarray) -> list[RaftEncoding]:
        images = upload(convert_colour(frames, self.colour), self.device).permute(0, 3, 1, 2)
        with inference(self.device.type, self.precision):
            encoded = self.network.encode(images.float() / 127.5 - 1)
        return encoded.split()

    def match(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding]) -> np.ndarray:
        """Compute the flow of each pair, float32 (n, 2, height, width)."""
        return self._queue_pairs(first, second)()

    def _start_match(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding]) -> PendingFlow:
        if type(self).match is not RaftBackend.match:  # a subclass's flow is what is stored
            return super()._start_match(first, second)
        return self._queue_pairs(first, second)

    def _queue_pairs(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding]) -> PendingFlow:
        """Queue the pairs on the device, and return a function that waits for their flow."""
        in_budget = self.network.pairs_in_budget(*second[0].features.shape[2:])
        batch_size = max(1, in_budget)
        waits = []
        for start in range(0, len(first), batch_size):
            batch = slice(start, start + batch_size)
            # A video's first and last block are shorter, and too rare to be worth a graph.
            is_full = len(first[batch]) == min(self.machine.batch, in_budget)
            waits.append(self._making_room(partial(self._queue_batch, first[batch], second[batch], is_full)))
        return partial(_await_flow, waits, self.precision)

    def _queue_batch(self, first: Sequence[RaftEncoding], second: Sequence[RaftEncoding], is_full: bool) -> PendingFlow:
        match = self.graphs if self.graphs and is_full else self._match_maps
        with inference(self.device.type, self.precision):
            features = torch.cat([frame.features for frame in second])
            joined = RaftEncoding.join(first)
            flow = match(features, joined.features, joined.hidden, *joined.terms)
            return start_download(flow.float())

    def _making_room[ResultT](self, compute: Callable[[], ResultT]) -> ResultT:
        return self.graphs.making_room(compute) if self.graphs else compute()


def _match_maps(
    network: Raft | FusedRaft, iterations: int, second: Tensor, features: Tensor, hidden: Tensor, *terms: Tensor
) -> Tensor:
    """Compute flow from the second frames' features, and the parts of the first frames' `RaftEncoding`."""
    flow: Tensor = network(RaftEncoding(features, hidden, terms), second, iterations)
    return flow


def _await_flow(waits: Sequence[PendingFlow], precision: Precision) -> np.ndarray:
    """Return the flow of consecutive batches. Raises Transient after an overflow, which would be stored as a gap."""
    flow = waits[0]() if len(waits) == 1 else np.concatenate([wait() for wait in waits])
    cells = flow[..., ::STRIDE, ::STRIDE]  # the pixels of a cell share its fate
    if precision == "float16" and not np.isfinite(cells).all():
        raise Transient("RAFT's values exceed the range of float16; check its weights, or set precision: float32")
    return flow


def _fuse(batch: int, network: Raft, dtype: torch.dtype) -> FusedRaft:
    from features.extract.flow.raft_fused import FusedRaft

    return FusedRaft(network, dtype, batch)


def _run_sample(device: torch.device, network: Raft | FusedRaft) -> list[Tensor]:
    """Return the encodings and the flow of one pair: a smooth texture that moves by several pixels."""
    noise = np.random.default_rng(0).uniform(-1, 1, (1, 3, 24, 24)).astype(np.float32)
    texture = functional.interpolate(torch.from_numpy(noise), scale_factor=8, mode="bicubic").clamp(-1, 1)
    height, width = SAMPLE_FRAME
    images = torch.cat([texture[..., top : top + height, left : left + width] for top, left in ((0, 11), (6, 0))])

    encoded = network.encode(images.to(device))
    first, second = encoded.split()
    return [encoded.features, encoded.hidden, *encoded.terms, network(first, second.features, SAMPLE_ITERATIONS)]
