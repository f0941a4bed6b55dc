"""RAFT in half precision on the kernels of a GPU.

Each layer writes into the channels where the next one reads them, so nothing is concatenated. The correlations have the
precision of the layer that reads them. Coordinates and the flow stay in float32.
"""

from typing import Any

import torch
from torch import Tensor, nn

from features.extract.flow import raft_kernels
from features.extract.flow.local_correlation import LocalCorrelation
from features.extract.flow.raft_network import LEVELS, Raft, RaftEncoding
from features.extract.runtime.devices import without_autocast
from features.extract.runtime.kernels.layers import use_kernels
from features.extract.runtime.kernels.layout import aligned, new_maps
from features.extract.runtime.networks import coordinate_grid

# Memory for correlation volumes, for each frame of `Machine.batch`. A batch of 16 allows one pair at 1080p.
CORRELATION_BYTES_PER_FRAME = 192 * 2**20


class FusedRaft(nn.Module):
    """A `Raft` from `optimize_for_inference`, which this changes in place. It has the same methods."""

    def __init__(self, network: Raft, dtype: torch.dtype, batch: int) -> None:
        super().__init__()
        block = network.model.update_block
        head = block.flow_head
        block.flow_head = nn.Sequential(head.conv1, head.relu, head.conv2)  # so that its ReLU is fused
        use_kernels(network, dtype)

        self.network = network
        self.encode = network.encode
        self._bytes_per_value = dtype.itemsize
        self._budget = batch * CORRELATION_BYTES_PER_FRAME

    def pairs_in_budget(self, h: int, w: int) -> int:
        """Count the pairs of feature maps whose correlation pyramids fit in memory together."""
        return self._budget // ((h * w) ** 2 * self._bytes_per_value * 4 // 3)

    def forward(self, first: RaftEncoding, second: Tensor, iterations: int) -> Tensor:
        """Compute (x, y) flow in input pixels, float32 (n, 2, H, W), like `Raft`."""
        with without_autocast(second.device.type):
            flow, hidden = self._refine(first, second, iterations)

        predictor = self.network.model.mask_predictor
        if predictor is None:
            return self.network.upsample(flow, hidden)
        return raft_kernels.upsample_convexly(flow, predictor.conv(predictor.convrelu(hidden)), predictor.multiplier)

    def _refine(self, first: RaftEncoding, second: Tensor, iterations: int) -> tuple[Tensor, Tensor]:
        """Return the flow at the resolution of the feature maps, and the last hidden state."""
        block = self.network.model.update_block
        pyramid = self._correlate(first.features, second)
        hidden = first.hidden.clone(memory_format=torch.channels_last)
        n, size, h, w = hidden.shape
        start = coordinate_grid(h, w, hidden.device)
        flow = torch.zeros_like(start).expand(n, -1, -1, -1)

        # The input of the GRUs: the hidden state, the motion's features, and zeros up to a whole group.
        inputs = new_maps(hidden, aligned(size + block.motion_encoder.out_channels), (h, w)).zero_()
        inputs[:, :size] = hidden
        for _ in range(iterations):
            _encode_motion(block.motion_encoder, flow, pyramid.look_up(start + flow), inputs[:, size:])
            for unit, terms in zip(self.network.units, first.terms, strict=True):
                gates = unit.gates(inputs)
                raft_kernels.reset_state(gates, terms, hidden, inputs)
                raft_kernels.update_state(gates, unit.candidate(inputs), terms, hidden, inputs)
            flow = flow + block.flow_head(hidden)
        return flow, hidden

    def _correlate(self, first: Tensor, second: Tensor) -> raft_kernels.FusedPyramid | LocalCorrelation:
        radius = self.network.model.corr_block.radius
        if self.pairs_in_budget(*second.shape[2:]):
            return raft_kernels.FusedPyramid(first, second, radius, LEVELS)
        return LocalCorrelation(first.float(), second.float(), radius, LEVELS)


def _encode_motion(encoder: Any, flow: Tensor, correlations: Tensor, out: Tensor) -> None:
    """Write the result of torchvision's MotionEncoder to the first channels of `out`."""
    of_correlations = encoder.convcorr1[0]
    if not isinstance(encoder.convcorr2, nn.Identity):
        correlations = of_correlations(correlations)
        of_correlations = encoder.convcorr2[0]
    of_flow = encoder.convflow2[0]

    split = of_correlations.outputs
    both = new_maps(out, split + of_flow.outputs, out.shape[2:])
    of_correlations(correlations, both[:, :split])
    of_flow(encoder.convflow1(flow), both[:, split:])

    count = encoder.conv[0].outputs
    encoder.conv[0](both, out[:, : aligned(count)])
    out[:, count : count + 2] = flow
