"""A resumable, deterministic training loop and its checkpoints.

A checkpoint is one safetensors file, with the training progress as JSON in its metadata.
"""

import json
import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save
from torch import Tensor, nn
from torch.utils import deterministic

from features.errors import ConfigError, FeaturesError
from features.extract.runtime.devices import deterministic_float32
from features.models.base import ProgressCallback
from features.models.cuda_graphs import GraphedBackward
from features.models.history import loss_history
from features.models.progress import report_fraction, report_values
from features.utils.files.atomic import atomic_write

REPORT_STEPS = 100
SAVE_SECONDS = 60.0
ADAM_MOMENTS = ("exp_avg", "exp_avg_sq", "step")
NETWORK_PREFIX = "network."
OPTIMISER_PREFIX = "optimiser."

DETERMINISTIC_SETTINGS: Any = deterministic  # typed as Any because mypy cannot see its attribute

StepLossFn = Callable[[int], Tensor]


@dataclass(frozen=True)
class FixedShapeLosses:
    """A `StepLossFn` in two parts, for batches of one shape. A GPU replays the second part from a CUDA graph.

    sample   maps a 0-based step to the arrays of its batch
    compute  maps these, as tensors on the network's device, to the losses; see `GraphedBackward` for its limits
    """

    sample: Callable[[int], Sequence[np.ndarray]]
    compute: Callable[..., Tensor]


@dataclass(frozen=True)
class TrainingSchedule:
    """Hyperparameters of a training run with Adam.

    steps      number of training steps
    snapshots  number of evenly spaced snapshots to keep; the last one is the final model
    precision  the recipe's precision; only TF32, which `auto` allows too, affects the loop

    Raises ConfigError if there are more snapshots than steps.
    """

    steps: int
    learning_rate: float
    weight_decay: float
    seed: int
    snapshots: int
    precision: str = "float32"

    def __post_init__(self) -> None:
        if self.snapshots > self.steps:
            raise ConfigError(
                f"cannot take {self.snapshots} snapshots in {self.steps} training steps; lower 'snapshots'"
            )

    @property
    def early(self) -> dict[int, int]:
        """The intermediate snapshots, as step count -> snapshot number. Excludes the final model."""
        return {self.steps * number // self.snapshots: number for number in range(1, self.snapshots)}


@dataclass(frozen=True)
class CheckpointPaths:
    """The checkpoint files of one training run.

    folder    directory that is private to this run
    identity  digest that identifies the run
    """

    folder: Path
    identity: str

    @property
    def file(self) -> Path:
        """Path of the latest checkpoint."""
        return self.folder / "training.safetensors"

    def snapshot(self, number: int) -> Path:
        """Return the path of a snapshot's parameters."""
        return self.folder / f"snapshot-{number}.safetensors"


@dataclass(frozen=True)
class TrainingResult:
    """The result of a training run.

    parameters  the network's state dict, on the CPU
    snapshots   paths of the intermediate snapshots
    losses      mean loss per 100 steps: the total, then its terms
    """

    parameters: dict[str, Tensor]
    snapshots: tuple[Path, ...]
    losses: list[list[float]]

    def history(self, steps: int, terms: Sequence[str]) -> list[dict[str, Any]]:
        """Return the losses of a training of so many steps as a history. `terms` name those after the total."""
        counts = [*range(REPORT_STEPS, steps, REPORT_STEPS), steps]
        return loss_history("step", counts, self.losses, ("loss", *terms))


def build_seeded[NetworkT: nn.Module](seed: int, build: Callable[[], NetworkT]) -> NetworkT:
    """Call `build` with a seeded generator, so that the initial weights are the same for every device."""
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        return build()


@contextmanager
def deterministic_mode(device: torch.device, precision: str = "float32") -> Iterator[None]:
    """Enable deterministic algorithms and, unless `precision` allows TF32, full float32 within the context.

    If a GPU operation has no deterministic implementation, PyTorch warns and training continues.
    """
    with deterministic_float32(precision):
        if device.type != "cuda":  # CPU kernels are already deterministic
            yield
            return
        os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")  # cuBLAS reads it on first use
        before = torch.get_deterministic_debug_mode()
        torch.use_deterministic_algorithms(True, warn_only=True)
        DETERMINISTIC_SETTINGS.fill_uninitialized_memory = False  # costs time, and no uninitialised memory is read
        try:
            yield
        finally:
            torch.set_deterministic_debug_mode(before)


def train_steps(
    network: nn.Module,
    losses_of: StepLossFn | FixedShapeLosses,
    schedule: TrainingSchedule,
    state: CheckpointPaths,
    say: ProgressCallback,
) -> TrainingResult:
    """Train a network on its device with Adam, resuming from the checkpoint if there is one.

    `losses_of` maps a 0-based step to the total loss followed by its terms, (k,). PyTorch's generators are reseeded for
    each step, so `losses_of` may use them. On a CPU with the same number of threads, a resumed run is bit-identical to
    an uninterrupted one.

    Raises FeaturesError if the loss is not finite, or if the checkpoint is damaged or belongs to another run.
    """
    trainer = _Trainer(network.train(), losses_of, schedule, state)
    trainer.load()

    last_save = time.monotonic()
    with deterministic_mode(trainer.device, schedule.precision):
        while trainer.steps < schedule.steps:
            say(trainer.stretch())
            if time.monotonic() - last_save > SAVE_SECONDS:
                trainer.save()
                last_save = time.monotonic()

    return TrainingResult(
        parameters={name: value.detach().cpu() for name, value in network.state_dict().items()},
        snapshots=tuple(state.snapshot(number) for number in schedule.early.values()),
        losses=trainer.losses,
    )


class _Trainer:
    """The mutable state of a training run.

    device  the network's device
    steps   number of completed steps
    losses  mean loss per 100 steps: the total, then its terms
    """

    def __init__(
        self,
        network: nn.Module,
        losses_of: StepLossFn | FixedShapeLosses,
        schedule: TrainingSchedule,
        state: CheckpointPaths,
    ) -> None:
        self._network = network
        self._backward = _with_gradients(network, losses_of)
        self._schedule = schedule
        self._state = state

        self.device = next(network.parameters()).device
        self._optimiser = torch.optim.Adam(
            network.parameters(), lr=schedule.learning_rate, weight_decay=schedule.weight_decay, fused=True
        )
        self.steps = 0
        self.losses: list[list[float]] = []

    def stretch(self) -> str:
        """Train for up to `REPORT_STEPS` steps and return a progress message."""
        until = min(self._schedule.steps, self.steps + REPORT_STEPS)
        snapshot_numbers = self._schedule.early
        losses: list[Tensor] = []
        while self.steps < until:
            losses.append(self._train_step())
            report_fraction(self.steps / self._schedule.steps)
            if self.steps in snapshot_numbers:
                path = self._state.snapshot(snapshot_numbers[self.steps])
                write_state(path, self._state.identity, self._network.state_dict())

        means = torch.stack(losses).cpu().double().mean(dim=0).tolist()
        if not np.isfinite(means).all():
            raise FeaturesError(f"the loss before step {self.steps} is not finite; lower learning_rate")
        self.losses.append(means)

        total = means[0]
        report_values({"step": self.steps, "loss": total})
        return f"step {self.steps} of {self._schedule.steps}: loss {total:.5f}"

    def save(self) -> None:
        """Write a checkpoint."""
        save_checkpoint(
            self._state.file,
            self._state.identity,
            self._network,
            moments=adam_state(self._network, self._optimiser),
            steps=self.steps,
            losses=self.losses,
        )

    def load(self) -> None:
        """Resume from the latest checkpoint, if there is one."""
        if saved := load_checkpoint(self._state.file, self._state.identity):
            self._network.load_state_dict(saved.parameters)
            restore_adam_state(self._network, self._optimiser, saved.moments)
            self.steps = saved.facts["steps"]
            self.losses = saved.facts["losses"]

    def _train_step(self) -> Tensor:
        """Take one optimiser step, seeded by its index so that resuming is reproducible; return the losses."""
        seed = np.random.SeedSequence([self._schedule.seed, self.steps]).generate_state(1)[0]
        with _seeded(int(seed), self.device):
            losses = self._backward(self.steps)

        self._optimiser.step()
        self.steps += 1
        return losses


def _with_gradients(network: nn.Module, losses_of: StepLossFn | FixedShapeLosses) -> StepLossFn:
    """Return a function that also sets the network's gradients to those of the total loss."""

    def backward(losses: Tensor) -> Tensor:
        network.zero_grad(set_to_none=True)
        torch.autograd.backward(losses[0])
        return losses.detach()

    if not isinstance(losses_of, FixedShapeLosses):
        return lambda step: backward(losses_of(step))

    graphed = GraphedBackward(lambda *batch: backward(losses_of.compute(*batch)), network.parameters())
    return lambda step: graphed(*losses_of.sample(step))


@contextmanager
def _seeded(seed: int, device: torch.device) -> Iterator[None]:
    """Seed the generators of the CPU and of `device` within the context.

    `torch.manual_seed` would also record a traceback for each unused backend, which takes as long as a GPU's step.
    """
    gpus = [device] if device.type == "cuda" else []
    with torch.random.fork_rng(devices=gpus):
        torch.default_generator.manual_seed(seed)
        if gpus:
            with torch.cuda.device(device):
                torch.cuda.manual_seed(seed)
        yield


class TrainingCheckpoint(NamedTuple):
    """A loaded checkpoint: the network's parameters, the optimiser state, and metadata (`facts`)."""

    parameters: dict[str, Tensor]
    moments: dict[str, Tensor]
    facts: dict[str, Any]


def save_checkpoint(path: Path, identity: str, network: nn.Module, moments: Mapping[str, Tensor], **facts: Any) -> None:
    """Atomically write the network and optimiser state to `path`. `identity` identifies the run."""
    tensors = {NETWORK_PREFIX + name: value for name, value in network.state_dict().items()}
    tensors |= {OPTIMISER_PREFIX + name: value for name, value in moments.items()}
    write_state(path, identity, tensors, **facts)


def load_checkpoint(path: Path, identity: str) -> TrainingCheckpoint | None:
    """Load a checkpoint written by `save_checkpoint`, or return None if the file does not exist.

    Raises FeaturesError if the file is damaged or belongs to another run.
    """
    state = read_state(path, identity)
    if state is None:
        return None

    tensors, facts = state
    return TrainingCheckpoint(
        parameters=_strip_prefix(tensors, NETWORK_PREFIX),
        moments=_strip_prefix(tensors, OPTIMISER_PREFIX),
        facts=facts,
    )


def write_state(path: Path, identity: str, tensors: Mapping[str, Tensor], **facts: Any) -> None:
    """Atomically write tensors and JSON metadata to `path`. `identity` identifies the run."""
    # Clone, because parameters may be views of one vector, which safetensors rejects.
    packed = {name: value.detach().cpu().clone().contiguous() for name, value in tensors.items()}
    text = {name: json.dumps(value) for name, value in facts.items()}
    with atomic_write(path) as partial:
        partial.write_bytes(save(packed, {"identity": identity, **text}))


def read_state(path: Path, identity: str) -> tuple[dict[str, Tensor], dict[str, Any]] | None:
    """Read the tensors and metadata at `path`, or return None if the file does not exist.

    Raises FeaturesError if the file is damaged or belongs to another run.
    """
    if not path.exists():
        return None
    try:
        with safe_open(path, "pt") as file:
            metadata = file.metadata()
            tensors = {name: file.get_tensor(name) for name in file.keys()}  # noqa: SIM118
    except SafetensorError as error:
        raise FeaturesError(f"checkpoint {path} is damaged ({error}); delete it to train from scratch") from None
    if metadata["identity"] != identity:
        raise FeaturesError(f"checkpoint {path} belongs to another training run; delete it to train from scratch")
    return tensors, {name: json.loads(value) for name, value in metadata.items() if name != "identity"}


def _strip_prefix(tensors: Mapping[str, Tensor], prefix: str) -> dict[str, Tensor]:
    """Return the tensors whose names start with `prefix`, with the prefix removed."""
    return {name.removeprefix(prefix): value for name, value in tensors.items() if name.startswith(prefix)}


def adam_state(network: nn.Module, optimiser: torch.optim.Optimizer) -> dict[str, Tensor]:
    """Return Adam's state, keyed by state name and parameter, as in `exp_avg.classifier.weight`.

    A parameter that has had no gradient has no state.
    """
    return {
        f"{kind}.{name}": optimiser.state[parameter][kind]
        for name, parameter in network.named_parameters()
        if parameter in optimiser.state
        for kind in ADAM_MOMENTS
    }


def restore_adam_state(network: nn.Module, optimiser: torch.optim.Optimizer, saved: Mapping[str, Tensor]) -> None:
    """Restore Adam's state from the result of `adam_state`."""
    for name, parameter in network.named_parameters():
        if f"step.{name}" not in saved:
            continue

        state: dict[str, Tensor] = {}
        for kind in ADAM_MOMENTS:
            value = saved[f"{kind}.{name}"]
            # The fused optimiser requires each moment to have the same memory layout as its parameter.
            state[kind] = value.to(parameter.device) if value.ndim == 0 else torch.empty_like(parameter).copy_(value)
        optimiser.state[parameter] = state
