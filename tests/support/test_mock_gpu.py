"""The mock GPU detects tensors left on the CPU, without false positives."""

from collections.abc import Callable

import numpy as np
import pytest
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.extract.runtime.networks import NumpyRunner
from tests.support.mock_gpu import gpu


class Shifted(nn.Module):
    """A network whose `shift` follows it to another device only if `registered` as a buffer."""

    def __init__(self, registered: bool) -> None:
        super().__init__()
        self.shift = torch.ones(3)
        if registered:
            del self.shift
            self.register_buffer("shift", torch.ones(3))

    def forward(self, x: Tensor) -> Tensor:
        return x + self.shift


MISTAKES: dict[str, Callable[[Tensor], Tensor]] = {
    "a new tensor without its device": lambda x: x * torch.ones(3),
    "an unregistered tensor": Shifted(registered=False).to("meta"),
    "a layer that was not moved": nn.Linear(3, 3),
    "a table that was not moved": lambda x: functional.embedding(x.argmax(1), torch.ones(9, 3)),
    "places that were not moved": lambda x: x.gather(1, torch.zeros(2, 1, dtype=torch.int64)),
    "a target that was not moved": lambda x: functional.cross_entropy(x, torch.zeros(2, dtype=torch.int64)),
}
CORRECT: dict[str, Callable[[Tensor], Tensor]] = {
    "a buffer": Shifted(registered=True).to("meta"),
    "a number": lambda x: x * torch.tensor(2.0) + x.sum().item(),
    "rows": lambda x: x[torch.tensor([1, 0])],
    "a mask": lambda x: x[x.sum(1) > 0],
}


def run(function: Callable[[Tensor], Tensor]) -> np.ndarray:
    with gpu():
        return NumpyRunner(function, "meta")(np.ones((2, 3), np.float32))


@pytest.mark.parametrize("mistake", MISTAKES)
def test_tensor_left_on_cpu_raises(mistake: str) -> None:
    with pytest.raises(RuntimeError, match="tensors that are on the CPU"):
        run(MISTAKES[mistake])


@pytest.mark.parametrize("code", CORRECT)
def test_correct_code_runs(code: str) -> None:
    assert run(CORRECT[code]).shape == (2, 3)
