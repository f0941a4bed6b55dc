"""Training step by step. A training that was stopped continues with the same numbers.

Its state is one safetensors file: tensors, and facts as JSON in the metadata.
"""

import json
import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

import numpy as np
import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save
from torch import Tensor, nn
from torch.utils import deterministic

from features.errors import ConfigError, FeaturesError
from features.extract.runtime.devices import exact
from features.models.base import Say
from features.utils.atomic import written

REPORT_STEPS = 100
SAVE_SECONDS = 60.0
ADAM_MOMENTS = ("exp_avg", "exp_avg_sq", "step")
NETWORK, OPTIMISER = "network.", "optimiser."

NEW_MEMORY: Any = deterministic  # its setting is none that mypy sees

LossesOf = Callable[[int], Tensor]
AnyNetwork = TypeVar("AnyNetwork", bound=nn.Module)


@dataclass(frozen=True)
class Schedule:
    """The settings of a training with Adam.

    steps      number of steps
    snapshots  number of states to keep, at equal distances; the last is the state after the last step

    Raises ConfigError if there are more snapshots than steps.
    """

    steps: int
    learning_rate: float
    weight_decay: float
    seed: int
    snapshots: int

    def __post_init__(self) -> None:
        if self.snapshots > self.steps:
            raise ConfigError(f"{self.snapshots} snapshots need more than {self.steps} training steps; ask for fewer")

    @property
    def early(self) -> dict[int, int]:
        """Number of steps -> number of the snapshot that is taken after them, for all snapshots except the last."""
        return {self.steps * number // self.snapshots: number for number in range(1, self.snapshots)}


@dataclass(frozen=True)
class State:
    """Where the files of a training lie.

    folder    a folder that no other training uses
    identity  a digest that names the training
    """

    folder: Path
    identity: str

    @property
    def file(self) -> Path:
        """The file of the latest state."""
        return self.folder / "training.safetensors"

    def snapshot(self, number: int) -> Path:
        """The file with the parameters of a snapshot."""
        return self.folder / f"snapshot-{number}.safetensors"


@dataclass(frozen=True)
class Trained:
    """The result of a training.

    parameters  the network's state_dict, on the CPU
    snapshots   the files of all snapshots except the last
    losses      the mean of every 100 steps: the total, then its parts
    """

    parameters: dict[str, Tensor]
    snapshots: tuple[Path, ...]
    losses: list[list[float]]


def seeded(seed: int, build: Callable[[], AnyNetwork]) -> AnyNetwork:
    """The network that `build` returns. The same seed gives the same network on every device."""
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        return build()


@contextmanager
def repeatable(device: torch.device) -> Iterator[None]:
    """Algorithms that always give the same bits, and full float32 products.

    Some operations have no such algorithm on a GPU. Then PyTorch warns, and the training goes on.
    """
    with exact():
        if device.type != "cuda":  # a CPU gives the same bits anyway
            yield
            return
        os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")  # cuBLAS reads it at its first product
        before = torch.get_deterministic_debug_mode()
        torch.use_deterministic_algorithms(True, warn_only=True)
        NEW_MEMORY.fill_uninitialized_memory = False  # it takes time, and nothing is read before it is written
        try:
            yield
        finally:
            torch.set_deterministic_debug_mode(before)


def train_steps(network: nn.Module, losses_of: LossesOf, schedule: Schedule, state: State, say: Say) -> Trained:
    """Train a network on its device. `losses_of` a step (from 0) returns the total loss and its parts, (k,).

    The step number seeds PyTorch's generators, which `losses_of` may use. If training is stopped and continued on a CPU
    with the same number of threads, the result has the same bits as without the stop.

    Raises FeaturesError if the loss is not a number, or if the files are damaged or belong to another training.
    """
    training = _Training(network.train(), losses_of, schedule, state)
    training.load()
    saved = time.monotonic()
    with repeatable(training.device):
        while training.steps < schedule.steps:
            say(training.stretch())
            if time.monotonic() - saved > SAVE_SECONDS:
                training.save()
                saved = time.monotonic()
    parameters = {name: value.detach().cpu() for name, value in network.state_dict().items()}
    return Trained(parameters, tuple(map(state.snapshot, schedule.early.values())), training.losses)


class _Training:
    """A training between two steps.

    device  where the network is
    steps   number of steps done
    losses  the mean of every 100 steps: the total, then its parts
    """

    def __init__(self, network: nn.Module, losses_of: LossesOf, schedule: Schedule, state: State) -> None:
        self._network, self._losses_of, self._schedule, self._state = network, losses_of, schedule, state
        self.device = next(network.parameters()).device
        self._optimiser = torch.optim.Adam(
            network.parameters(), lr=schedule.learning_rate, weight_decay=schedule.weight_decay, fused=True
        )
        self.steps = 0
        self.losses: list[list[float]] = []

    def stretch(self) -> str:
        """Train until the next report; returns the report."""
        until, early = min(self._schedule.steps, self.steps + REPORT_STEPS), self._schedule.early
        losses: list[Tensor] = []
        while self.steps < until:
            losses.append(self._step())
            if self.steps in early:
                write_state(self._state.snapshot(early[self.steps]), self._state.identity, self._network.state_dict())
        self.losses.append(torch.stack(losses).double().mean(dim=0).tolist())
        if not np.isfinite(self.losses[-1]).all():
            raise FeaturesError(f"the loss before step {self.steps} is not a number; lower learning_rate")
        return f"step {self.steps} of {self._schedule.steps}: loss {self.losses[-1][0]:.5f}"

    def save(self) -> None:
        """Write the present state."""
        adam, state = moments(self._network, self._optimiser), self._state
        save_training(state.file, state.identity, self._network, adam, steps=self.steps, losses=self.losses)

    def load(self) -> None:
        """Continue from the state that `save` wrote last, if there is one."""
        if saved := saved_training(self._state.file, self._state.identity):
            self._network.load_state_dict(saved.parameters)
            restore_moments(self._network, self._optimiser, saved.moments)
            self.steps, self.losses = saved.facts["steps"], saved.facts["losses"]

    def _step(self) -> Tensor:
        with torch.random.fork_rng(devices=[self.device] if self.device.type == "cuda" else []):
            torch.manual_seed(int(np.random.SeedSequence([self._schedule.seed, self.steps]).generate_state(1)[0]))
            losses = self._losses_of(self.steps)
        self._optimiser.zero_grad(set_to_none=True)
        torch.autograd.backward(losses[0])
        self._optimiser.step()
        self.steps += 1
        return losses.detach()


class Saved(NamedTuple):
    """A training as it was saved: the network's parameters, the optimiser's moments, and facts."""

    parameters: dict[str, Tensor]
    moments: dict[str, Tensor]
    facts: dict[str, Any]


def save_training(path: Path, identity: str, network: nn.Module, moments: Mapping[str, Tensor], **facts: Any) -> None:
    """Replace the training saved at `path`, completely or not at all. `identity` names the training."""
    tensors = {NETWORK + name: value for name, value in network.state_dict().items()}
    write_state(path, identity, tensors | {OPTIMISER + name: value for name, value in moments.items()}, **facts)


def saved_training(path: Path, identity: str) -> Saved | None:
    """What `save_training` wrote; None if there is no file.

    Raises FeaturesError if the file is damaged or belongs to another training.
    """
    state = read_state(path, identity)
    return None if state is None else Saved(_below(state[0], NETWORK), _below(state[0], OPTIMISER), state[1])


def write_state(path: Path, identity: str, tensors: Mapping[str, Tensor], **facts: Any) -> None:
    """Replace the state at `path`, completely or not at all. `identity` names the training that it belongs to."""
    # Copies, because parameters may be views of one vector, and safetensors refuses those.
    packed = {name: value.detach().cpu().clone().contiguous() for name, value in tensors.items()}
    text = {name: json.dumps(value) for name, value in facts.items()}
    with written(path) as partial:
        partial.write_bytes(save(packed, {"identity": identity, **text}))


def read_state(path: Path, identity: str) -> tuple[dict[str, Tensor], dict[str, Any]] | None:
    """The tensors and facts at `path`; None if there is no file.

    Raises FeaturesError if the file is damaged or belongs to another training.
    """
    if not path.exists():
        return None
    try:
        with safe_open(path, "pt") as file:
            metadata, tensors = file.metadata(), {name: file.get_tensor(name) for name in file.keys()}  # noqa: SIM118
    except SafetensorError as error:
        raise FeaturesError(f"checkpoint {path} is damaged ({error}); remove it to train from the start") from None
    if metadata["identity"] != identity:
        raise FeaturesError(f"checkpoint {path} belongs to another training; remove it to train from the start")
    return tensors, {name: json.loads(value) for name, value in metadata.items() if name != "identity"}


def _below(tensors: Mapping[str, Tensor], prefix: str) -> dict[str, Tensor]:
    """The tensors whose names begin with `prefix`, without it."""
    return {name.removeprefix(prefix): value for name, value in tensors.items() if name.startswith(prefix)}


def moments(network: nn.Module, optimiser: torch.optim.Optimizer) -> dict[str, Tensor]:
    """The state of Adam, named by moment and parameter: `exp_avg.classifier.weight`."""
    return {
        f"{kind}.{name}": optimiser.state[parameter][kind]
        for name, parameter in network.named_parameters()
        for kind in ADAM_MOMENTS
    }


def restore_moments(network: nn.Module, optimiser: torch.optim.Optimizer, saved: Mapping[str, Tensor]) -> None:
    """Restore the state of Adam that `moments` returned."""
    for name, parameter in network.named_parameters():
        state: dict[str, Tensor] = {}
        for kind in ADAM_MOMENTS:
            value = saved[f"{kind}.{name}"]
            # The fused optimiser walks through memory, so moments must have the memory layout of their parameter.
            state[kind] = value.to(parameter.device) if value.ndim == 0 else torch.empty_like(parameter).copy_(value)
        optimiser.state[parameter] = state
