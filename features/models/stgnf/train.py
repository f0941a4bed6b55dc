"""The STG-NF training loop, following orhir/STG-NF @edb5f32, models/training.py and utils/optim_init.py."""

import time
from collections.abc import Iterator, Mapping
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor, nn

from features.errors import FeaturesError
from features.models.base import ProgressCallback
from features.models.cuda_graphs import GraphedBackward
from features.models.progress import report_fraction, report_values
from features.models.stgnf.network import NormalisingFlow, bits_per_dim
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.samples import PoseSamples
from features.models.training import build_seeded, deterministic_mode, load_checkpoint, save_checkpoint

PROGRESS_SECONDS = 60.0
MAX_GRAD_NORM = 100.0
ADAMAX_STATE_KEYS = ("exp_avg", "exp_inf", "step")


class FlatAdamax:
    """Adamax with the reference settings: betas 0.9 and 0.999, no weight decay, gradient norm clipped at 100.

    The network's parameters become views of one flat vector. The updates equal those of `torch.optim.Adamax`.
    """

    def __init__(self, network: nn.Module) -> None:
        self._parameters = list(network.parameters())
        self.vector = torch.cat([parameter.detach().flatten() for parameter in self._parameters])
        parts = torch.split(self.vector, [parameter.numel() for parameter in self._parameters])
        for parameter, part in zip(self._parameters, parts, strict=True):
            parameter.data = part.view_as(parameter)
        self._adamax = torch.optim.Adamax([self.vector])

    def step(self, loss: Tensor, learning_rate: float) -> None:
        """Take one optimisation step on `loss`."""
        self.backward(loss)
        self.update(learning_rate)

    def backward(self, loss: Tensor) -> None:
        """Set the vector's gradient to the clipped gradient of `loss`."""
        gradients = torch.autograd.grad(loss, self._parameters, allow_unused=True, materialize_grads=True)
        self.vector.grad = torch.cat([gradient.flatten() for gradient in gradients])
        torch.nn.utils.clip_grad_norm_([self.vector], MAX_GRAD_NORM)

    def update(self, learning_rate: float) -> None:
        """Update the parameters with the vector's gradient."""
        self._adamax.param_groups[0]["lr"] = learning_rate
        self._adamax.step()

    def moments(self) -> dict[str, Tensor]:
        """Return the optimiser state, by name."""
        return {name: self._adamax.state[self.vector][name] for name in ADAMAX_STATE_KEYS}

    def restore(self, moments: Mapping[str, Tensor]) -> None:
        """Restore the state that `moments` returned."""
        device = self.vector.device
        # Adamax keeps the step count on the CPU.
        self._adamax.state[self.vector] = {
            name: moments[name] if name == "step" else moments[name].to(device) for name in ADAMAX_STATE_KEYS
        }


def iter_batches(count: int, recipe: StgnfRecipe, epoch: int) -> Iterator[np.ndarray]:
    """Iterate over the shuffled batches of window indices for one epoch. The last batch may be smaller."""
    order = np.random.default_rng([recipe.seed, epoch]).permutation(count)
    return (order[start : start + recipe.batch_size] for start in range(0, count, recipe.batch_size))


def learning_rate(recipe: StgnfRecipe, epoch: int) -> float:
    """Return the learning rate of a 0-based epoch. As in the reference code, decay starts at epoch 2."""
    return recipe.learning_rate * recipe.lr_decay ** max(0, epoch - 1)


def train_network(
    samples: PoseSamples,
    recipe: StgnfRecipe,
    device: torch.device,
    checkpoint: tuple[Path, str],
    say: ProgressCallback,
) -> tuple[NormalisingFlow, list[float]]:
    """Train the flow, and return it with the mean loss of each epoch in bits per dimension.

    `checkpoint` is the checkpoint's path and a digest that identifies the run by its recipe and poses. On a CPU with
    the same number of threads, a resumed run is bit-identical to an uninterrupted one.

    Raises FeaturesError if the loss is not finite, or if the checkpoint is damaged or belongs to another run.
    """
    network = build_seeded(recipe.seed, lambda: NormalisingFlow(recipe.seg_len, recipe.K))
    network.to(device).train()
    optimiser = FlatAdamax(network)
    backward = GraphedBackward(partial(compute_gradients, network, optimiser), [optimiser.vector])

    path, identity = checkpoint
    with deterministic_mode(device, recipe.precision):
        losses: list[float] = []
        if saved := load_checkpoint(path, identity):
            network.load(saved.parameters)
            optimiser.restore(saved.moments)
            losses = saved.facts["losses"]

        for epoch in range(len(losses), recipe.epochs):
            started = time.monotonic()
            loss = _train_epoch(backward, optimiser, samples, recipe, epoch, say)
            losses.append(loss)
            save_checkpoint(path, identity, network, optimiser.moments(), losses=losses)

            seconds = time.monotonic() - started
            report_values({"epoch": epoch + 1, "loss": loss})
            say(f"epoch {epoch + 1} of {recipe.epochs}: loss {loss:.4f}, {seconds:.0f} s")
    return network.eval(), losses


def compute_gradients(network: NormalisingFlow, optimiser: FlatAdamax, windows: Tensor, centres: Tensor) -> Tensor:
    """Return a batch's loss, and give its gradient to the optimiser. `centres` (n,) are the means of the priors."""
    loss = bits_per_dim(network(windows), centres).mean()
    optimiser.backward(loss)
    return loss


def _train_epoch(
    backward: GraphedBackward,
    optimiser: FlatAdamax,
    samples: PoseSamples,
    recipe: StgnfRecipe,
    epoch: int,
    progress: ProgressCallback,
) -> float:
    """Train for one epoch and return the mean negative log-likelihood, in bits per dimension."""
    rate = learning_rate(recipe, epoch)
    reported = time.monotonic()

    losses: list[Tensor] = []
    for rows in iter_batches(len(samples), recipe, epoch):
        centres = samples.labels[rows] * np.float32(recipe.R)
        losses.append(backward(samples.windows[rows], centres))
        optimiser.update(rate)

        epoch_fraction = min(1.0, len(losses) * recipe.batch_size / len(samples))
        report_fraction((epoch + epoch_fraction) / recipe.epochs)
        if time.monotonic() - reported > PROGRESS_SECONDS:
            reported = time.monotonic()
            progress(f"epoch {epoch + 1}: {len(losses)} steps, loss {losses[-1].item():.4f}")

    mean = torch.stack(losses).cpu().double().mean().item()
    if not np.isfinite(mean):
        raise FeaturesError(f"stgnf: the loss of epoch {epoch + 1} is not finite; lower learning_rate")
    return mean
