"""The LBR-SPR training loop for one block, following yuguangnudt/LBR_SPR @420d334, train.py."""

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


def thresholds(scores: Tensor, step: int, shrink_rate: float) -> tuple[Tensor, Tensor]:
    """Compute the self-paced thresholds l1 = mu + sd and l2 = max(mu + (4 - t r) sd, l1), as scalar tensors.

    mu and sd are the mean and sample standard deviation of the batch's errors, t is `step`, the number of earlier
    weighted batches, and r is `shrink_rate`. Both thresholds are NaN for a batch of one cube. Source:
    yuguangnudt/LBR_SPR @420d334, train.py.
    """
    mean = scores.mean()
    deviation = scores.std() if scores.numel() > 1 else torch.full_like(mean, torch.nan)
    low = mean + deviation
    return low, torch.maximum(mean + (4 - step * shrink_rate) * deviation, low)


def sample_weights(scores: Tensor, step: int, shrink_rate: float, mode: str = "mixture") -> Tensor:
    """Compute each cube's self-paced loss weight, float32 (n,) in 0..1, from its error s in `scores` (n,).

    A batch of one cube gets weight 1: as in the reference code, comparisons with NaN thresholds are false.
    """
    low, high = thresholds(scores, step, shrink_rate)
    return MODES[mode](scores, low, high)


def mixture(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 up to l1, 0 from l2 on, and l1 (l2 - s) / (s (l2 - l1)) in between. If s = l1 = l2, return 0."""
    between = (scores > low) & (scores < high)
    falling = torch.where(between, low * (high - scores) / (scores * (high - low)), 1.0)
    return torch.where(scores >= high, 0.0, falling)


def hard(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 below l2, else 0."""
    return torch.where(scores >= high, 0.0, torch.ones_like(scores))


def linear(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 - s / l2 below l2, else 0."""
    return torch.where(scores < high, 1 - scores / high, hard(scores, low, high))


def huber(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 below l2, else l2 / s."""
    return torch.where(scores >= high, high / scores, torch.ones_like(scores))


MODES: dict[str, Callable[[Tensor, Tensor, Tensor], Tensor]] = {
    "mixture": mixture,
    "hard": hard,
    "linear": linear,
    "huber": huber,
}


@dataclass
class Counters:
    """Training progress. The seed and the epoch determine the batch order, so no generator state is needed.

    epochs   number of completed epochs
    steps    number of weighted batches: t in the self-paced thresholds
    losses   mean frame loss, flow loss and total loss of each epoch
    """

    epochs: int = 0
    steps: int = 0
    losses: list[list[float]] = field(default_factory=list)


SAY_EVERY_SECONDS = 60.0


@dataclass(frozen=True)
class Trained:
    """The result of training one block.

    parameters  the network's state dict, on the CPU
    losses      mean frame loss, flow loss and total loss of each epoch
    raw_scores, of_scores  float32 (cubes,): frame and flow errors in eval mode after training; `of_scores` is None
                           without flow
    """

    parameters: dict[str, Tensor]
    losses: list[list[float]]
    raw_scores: np.ndarray
    of_scores: np.ndarray | None


def new_network(recipe: LbrsprRecipe, block: tuple[int, int]) -> AutoEncoders:
    """Build a network with PyTorch's default initialisation, seeded by the recipe's seed and the block."""
    seed = int(np.random.SeedSequence([recipe.seed, *block]).generate_state(1)[0])
    return seeded(seed, lambda: AutoEncoders(recipe.use_flow))


def batches(rows: np.ndarray, recipe: LbrsprRecipe, block: tuple[int, int], epoch: int) -> Iterator[np.ndarray]:
    """Iterate over the shuffled batches of cube indices for one epoch. The last batch may be smaller."""
    order = np.random.default_rng([recipe.seed, *block, epoch]).permutation(rows)
    return (order[start : start + recipe.batch] for start in range(0, len(order), recipe.batch))


def batch_losses(errors: Errors, weights: Tensor | None, recipe: LbrsprRecipe) -> Tensor:
    """Compute the frame loss, flow loss and total loss of a batch, (3,), as weighted mean squared errors.

    The divisor uses the batch size, not the sum of the weights. Both losses use the weights of the frame error.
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
    """Take one optimisation step. `step` counts the earlier weighted batches; None disables self-paced weights."""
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
    """Train one block's network on the cubes with indices `rows`.

    `checkpoint` is the checkpoint's path and a digest that identifies the run by its recipe, block and cubes. On a CPU
    with the same number of threads, a resumed run is bit-identical to an uninterrupted one.

    Raises FeaturesError if the loss is not finite, or if the checkpoint is damaged or belongs to another run.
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
            losses = _train_epoch(
                engine, optimiser, samples, batches(rows, recipe, block, epoch), counters, recipe, say
            )
            if not np.isfinite(losses).all():
                raise FeaturesError(f"lbrspr: the loss of epoch {epoch + 1} is not finite; lower learning_rate")
            counters.losses.append(losses)
            counters.epochs = epoch + 1
            adam = moments(engine.network, optimiser)
            save_training(path, identity, engine.network, adam, counters=asdict(counters))
            say(_progress_message(block, counters, recipe, time.monotonic() - started))
        raw, flow = evaluate_errors(engine, samples, rows, recipe.batch)
    parameters = {name: value.cpu() for name, value in engine.network.state_dict().items()}
    return Trained(parameters, counters.losses, raw, flow)


def _train_epoch(
    engine: Engine,
    optimiser: torch.optim.Optimizer,
    samples: Samples,
    steps: Iterator[np.ndarray],
    counters: Counters,
    recipe: LbrsprRecipe,
    progress: Say,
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
            progress(f"epoch {counters.epochs + 1}: {len(losses)} steps, loss {losses[-1][2].item():.5f}")
    mean: list[float] = torch.stack(losses).double().mean(dim=0).tolist()
    return mean


def _progress_message(block: tuple[int, int], counters: Counters, recipe: LbrsprRecipe, seconds: float) -> str:
    prefix = "" if recipe.blocks == (1, 1) else f"block {block[0]},{block[1]} "
    loss = counters.losses[-1][2]
    return f"{prefix}epoch {counters.epochs} of {recipe.epochs}: loss {loss:.5f}, {seconds:.0f} s"


def evaluate_errors(
    engine: Engine, samples: Samples, rows: np.ndarray, batch: int
) -> tuple[np.ndarray, np.ndarray | None]:
    """Compute the frame errors and flow errors (or None) of `rows` in eval mode, float32 (len(rows),)."""
    raw = np.empty(len(rows), np.float32)
    of = None if samples.flow is None else np.empty(len(rows), np.float32)
    for start in range(0, len(rows), batch):
        part = slice(start, start + batch)
        errors = engine.eval_errors(*samples.batch(rows[part], engine.device))
        raw[part] = errors[0].cpu().numpy()
        if of is not None and errors[1] is not None:
            of[part] = errors[1].cpu().numpy()
    return raw, of
