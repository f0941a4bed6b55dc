"""The stand-in for a GPU finds tensors that were left on the CPU, and nothing else."""

from collections.abc import Callable

import numpy as np
import pytest
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.networks import NumpyRunner
from tests.support.mock_gpu import gpu


class Shifted(nn.Module):
    """A network whose `shift` is no buffer, unless it is `registered`: it does not move with the network."""

    def __init__(self, registered: bool) -> None:
        super().__init__()
        self.shift = torch.ones(3)
        if registered:
            del self.shift
            self.register_buffer("shift", torch.ones(3))

    def forward(self, given: Tensor) -> Tensor:
        return given + self.shift


MISTAKES: dict[str, Callable[[Tensor], Tensor]] = {
    "a new tensor without its device": lambda given: given * torch.ones(3),
    "a tensor that is no buffer": Shifted(registered=False).to("meta"),
    "a layer that was not moved": nn.Linear(3, 3),
    "a table that was not moved": lambda given: functional.embedding(given.argmax(1), torch.ones(9, 3)),
    "places that were not moved": lambda given: given.gather(1, torch.zeros(2, 1, dtype=torch.int64)),
    "a target that was not moved": lambda given: functional.cross_entropy(given, torch.zeros(2, dtype=torch.int64)),
}
SOUND: dict[str, Callable[[Tensor], Tensor]] = {
    "a buffer": Shifted(registered=True).to("meta"),
    "a number": lambda given: given * torch.tensor(2.0) + given.sum().item(),
    "rows": lambda given: given[torch.tensor([1, 0])],
    "a mask": lambda given: given[given.sum(1) > 0],
}


def run(function: Callable[[Tensor], Tensor]) -> np.ndarray:
    with gpu():
        return NumpyRunner(function, "meta")(np.ones((2, 3), np.float32))


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_is_found(mistake: str) -> None:
    with pytest.raises(RuntimeError, match="tensors that are on the CPU"):
        run(MISTAKES[mistake])


@pytest.mark.parametrize("code", SOUND)
def test_sound_code_runs_to_its_end(code: str) -> None:
    assert run(SOUND[code]).shape == (2, 3)
