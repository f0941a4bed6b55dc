"""Training of one block's network as published: yuguangnudt/LBR_SPR @420d334, train.py."""

import time
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from features.errors import FeaturesError
from features.models.base import Say
from features.models.lbrspr.network import FLOW_CHANNELS, PATCH, RGB_CHANNELS, AutoEncoders, Engine, Errors, Samples
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.training import moments, repeatable, restore_moments, save_training, saved_training, seeded

# Self-paced weights: cubes that are rebuilt badly count less, and the more so the longer training lasts.
#
# Formulas of yuguangnudt/LBR_SPR @420d334, train.py. They use the errors s of one batch, their mean mu and standard
# deviation sd (n - 1), and the number t of weighted batches before this one:
#
#     l1 = mu + sd,    l2 = max(mu + (4 - t r) sd, mu + sd)


def thresholds(scores: Tensor, step: int, shrink_rate: float) -> tuple[Tensor, Tensor]:
    """l1 and l2 of a batch, both 0-dimensional. Both are NaN for a batch of one cube: it has no standard deviation."""
    mean = scores.mean()
    deviation = scores.std() if scores.numel() > 1 else torch.full_like(mean, torch.nan)
    low = mean + deviation
    return low, torch.maximum(mean + (4 - step * shrink_rate) * deviation, low)


def sample_weights(scores: Tensor, step: int, shrink_rate: float, mode: str = "mixture") -> Tensor:
    """float32 (n,) in 0..1: the weight of each cube in the loss, from its error in `scores` (n,).

    A cube that is alone in its batch has weight 1. As published, comparisons with NaN are false and change nothing.
    """
    low, high = thresholds(scores, step, shrink_rate)
    return MODES[mode](scores, low, high)


def mixture(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """1 up to l1, 0 from l2 on, l1 (l2 - s) / (s (l2 - l1)) between. If l1 and l2 are equal, 0 wins."""
    between = (scores > low) & (scores < high)
    falling = torch.where(between, low * (high - scores) / (scores * (high - low)), 1.0)
    return torch.where(scores >= high, 0.0, falling)


def hard(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """1 below l2, else 0."""
    return torch.where(scores >= high, 0.0, torch.ones_like(scores))


def linear(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """1 - s / l2 below l2, else 0."""
    return torch.where(scores < high, 1 - scores / high, hard(scores, low, high))


def huber(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """1 below l2, l2 / s above."""
    return torch.where(scores >= high, high / scores, torch.ones_like(scores))


MODES: dict[str, Callable[[Tensor, Tensor, Tensor], Tensor]] = {
    "mixture": mixture,
    "hard": hard,
    "linear": linear,
    "huber": huber,
}


@dataclass
class Counters:
    """The progress of a training. Seed and epoch give the order of cubes, so no generator has to be kept.

    epochs   number of complete epochs
    steps    number of weighted batches: t of the self-paced thresholds
    losses   for each epoch the mean over its batches of raw loss, flow loss, total
    """

    epochs: int = 0
    steps: int = 0
    losses: list[list[float]] = field(default_factory=list)


SAY_EVERY_SECONDS = 60.0


@dataclass(frozen=True)
class Trained:
    """One block's result.

    parameters  the network's state_dict, on the CPU
    losses      for each epoch the mean over its batches of raw loss, flow loss, total
    raw_scores, of_scores   float32 (cubes,): errors in eval mode after training; of_scores None without flow
    """

    parameters: dict[str, Tensor]
    losses: list[list[float]]
    raw_scores: np.ndarray
    of_scores: np.ndarray | None


def new_network(recipe: LbrsprRecipe, block: tuple[int, int]) -> AutoEncoders:
    """A network with PyTorch's default initial parameters. Seed and block determine them on every device."""
    seed = int(np.random.SeedSequence([recipe.seed, *block]).generate_state(1)[0])
    return seeded(seed, lambda: AutoEncoders(recipe.use_flow))


def batches(rows: np.ndarray, recipe: LbrsprRecipe, block: tuple[int, int], epoch: int) -> Iterator[np.ndarray]:
    """The cubes of each step of an epoch: shuffled by seed, block and epoch. The last batch may be short."""
    order = np.random.default_rng([recipe.seed, *block, epoch]).permutation(rows)
    return (order[start : start + recipe.batch] for start in range(0, len(order), recipe.batch))


def batch_losses(errors: Errors, weights: Tensor | None, recipe: LbrsprRecipe) -> Tensor:
    """Raw loss, flow loss and total (3,) of a batch: sums of weighted errors over batch size, channels and pixels.

    The divisor is the batch size, not the sum of the weights. Both losses use the weights of the raw error.
    """
    raw, flow = (None if each is None else each if weights is None else each * weights for each in errors)
    assert raw is not None
    raw_loss = raw.sum() / (len(raw) * RGB_CHANNELS * PATCH**2)
    if flow is None:
        return torch.stack([raw_loss, torch.zeros_like(raw_loss), recipe.lambda_raw * raw_loss])
    flow_loss = flow.sum() / (len(flow) * FLOW_CHANNELS * PATCH**2)
    return torch.stack([raw_loss, flow_loss, recipe.lambda_raw * raw_loss + recipe.lambda_of * flow_loss])


def train_step(
    engine: Engine,
    optimiser: torch.optim.Optimizer,
    frames: Tensor,
    flow: Tensor | None,
    step: int | None,
    recipe: LbrsprRecipe,
) -> Tensor:
    """One step on a batch. `step`, if given, is the number of weighted batches before it, and makes it weighted."""
    weights = None
    if step is not None:
        scores, _ = engine.eval_errors(frames, None)
        weights = sample_weights(scores, step, recipe.shrink_rate, recipe.self_paced)
    losses = batch_losses(engine.train_errors(frames, flow), weights, recipe)
    optimiser.zero_grad(set_to_none=True)
    torch.autograd.backward(losses[2])
    optimiser.step()
    return losses.detach()


def train_block(
    samples: Samples,
    rows: np.ndarray,
    recipe: LbrsprRecipe,
    block: tuple[int, int],
    device: torch.device,
    checkpoint: tuple[Path, str],
    say: Say,
) -> Trained:
    """Train the network of one block on the cubes `rows`.

    `checkpoint` is its file, and the name of this training by recipe, block and cubes.

    If training is stopped and continued on a CPU with the same number of threads, the result has the same bits as
    without the stop.

    Raises FeaturesError if the loss is not a number, or if the file is damaged or belongs to another training.
    """
    engine = Engine(new_network(recipe, block), device, recipe.precision)
    optimiser = torch.optim.Adam(engine.network.parameters(), lr=recipe.learning_rate, fused=True)
    path, identity = checkpoint
    with repeatable(device):
        counters = Counters()
        if saved := saved_training(path, identity):
            engine.network.load_state_dict(saved.parameters)
            restore_moments(engine.network, optimiser, saved.moments)
            counters = Counters(**saved.facts["counters"])
        for epoch in range(counters.epochs, recipe.epochs):
            started = time.monotonic()
            losses = _epoch(engine, optimiser, samples, batches(rows, recipe, block, epoch), counters, recipe, say)
            if not np.isfinite(losses).all():
                raise FeaturesError(f"lbrspr: the loss of epoch {epoch + 1} is not a number; lower learning_rate")
            counters.losses.append(losses)
            counters.epochs = epoch + 1
            adam = moments(engine.network, optimiser)
            save_training(path, identity, engine.network, adam, counters=asdict(counters))
            say(_line(block, counters, recipe, time.monotonic() - started))
        raw, flow = evaluate_errors(engine, samples, rows, recipe.batch)
    parameters = {name: value.cpu() for name, value in engine.network.state_dict().items()}
    return Trained(parameters, counters.losses, raw, flow)


def _epoch(
    engine: Engine,
    optimiser: torch.optim.Optimizer,
    samples: Samples,
    steps: Iterator[np.ndarray],
    counters: Counters,
    recipe: LbrsprRecipe,
    say: Say,
) -> list[float]:
    weighted = counters.epochs >= recipe.warmup
    losses: list[Tensor] = []
    reported = time.monotonic()
    for rows in steps:
        frames, flow = samples.batch(rows, engine.device)
        losses.append(train_step(engine, optimiser, frames, flow, counters.steps if weighted else None, recipe))
        counters.steps += weighted
        if time.monotonic() - reported > SAY_EVERY_SECONDS:
            reported = time.monotonic()
            say(f"epoch {counters.epochs + 1}: {len(losses)} steps, loss {losses[-1][2].item():.5f}")
    mean: list[float] = torch.stack(losses).double().mean(dim=0).tolist()
    return mean


def _line(block: tuple[int, int], counters: Counters, recipe: LbrsprRecipe, seconds: float) -> str:
    where = "" if recipe.blocks == (1, 1) else f"block {block[0]},{block[1]} "
    loss = counters.losses[-1][2]
    return f"{where}epoch {counters.epochs} of {recipe.epochs}: loss {loss:.5f}, {seconds:.0f} s"


def evaluate_errors(
    engine: Engine, samples: Samples, rows: np.ndarray, batch: int
) -> tuple[np.ndarray, np.ndarray | None]:
    """float32 (len(rows),) errors of frames and of flow (or None) in eval mode, in the order of `rows`."""
    raw = np.empty(len(rows), np.float32)
    of = None if samples.flow is None else np.empty(len(rows), np.float32)
    for start in range(0, len(rows), batch):
        part = slice(start, start + batch)
        errors = engine.eval_errors(*samples.batch(rows[part], engine.device))
        raw[part] = errors[0].cpu().numpy()
        if of is not None and errors[1] is not None:
            of[part] = errors[1].cpu().numpy()
    return raw, of
