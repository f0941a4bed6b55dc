"""Writes small TorchScript files."""

from pathlib import Path

import torch
from torch import Tensor, nn
from torch.jit._trace import trace  # no longer public, but published weights have this format


class Part(nn.Module):
    """A network with a parameter, submodules and a buffer."""

    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.Sequential(nn.Linear(3, 4), nn.Linear(4, 2))
        self.proj = nn.Parameter(torch.randn(2, 5))
        self.register_buffer("input_resolution", torch.tensor(224))

    def forward(self, values: Tensor) -> Tensor:
        """Return an arbitrary result."""
        output: Tensor = self.layers(values) @ self.proj
        return output


def write_program(path: Path) -> nn.Module:
    """Save a network as OpenAI does: traced, in half precision."""
    torch.manual_seed(0)
    network = Part()
    traced = trace(network, torch.zeros(1, 3), check_trace=False)
    traced.half().save(str(path))
    return network.half()
