"""The LBR-SPR training loop for one block, following yuguangnudt/LBR_SPR @420d334, train.py."""

import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from features.errors import FeaturesError
from features.models._progress import report_fraction, report_values
from features.models.base import ProgressCallback
from features.models.lbrspr.network import (
    FLOW_CHANNELS,
    PATCH_SIZE,
    RGB_CHANNELS,
    AutoEncoderRunner,
    AutoEncoders,
    CubeErrors,
)
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.samples import CubeSamples
from features.models.lbrspr.self_paced import self_paced_weights
from features.models.training import (
    adam_state,
    build_seeded,
    deterministic_mode,
    load_checkpoint,
    restore_adam_state,
    save_checkpoint,
)


@dataclass
class TrainingCounters:
    """Training progress. The seed and the epoch determine the batch order, so no generator state is needed.

    epochs   number of completed epochs
    steps    number of weighted batches: t in the self-paced thresholds
    losses   mean frame loss, flow loss and total loss of each epoch
    """

    epochs: int = 0
    steps: int = 0
    losses: list[list[float]] = field(default_factory=list)


PROGRESS_SECONDS = 60.0


@dataclass(frozen=True)
class BlockResult:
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


def init_random(recipe: LbrsprRecipe, block: tuple[int, int]) -> AutoEncoders:
    """Build a network with PyTorch's default initialisation, seeded by the recipe's seed and the block."""
    seed = int(np.random.SeedSequence([recipe.seed, *block]).generate_state(1)[0])
    return build_seeded(seed, lambda: AutoEncoders(recipe.use_flow))


def iter_batches(rows: np.ndarray, recipe: LbrsprRecipe, block: tuple[int, int], epoch: int) -> Iterator[np.ndarray]:
    """Iterate over the shuffled batches of cube indices for one epoch. The last batch may be smaller."""
    order = np.random.default_rng([recipe.seed, *block, epoch]).permutation(rows)
    return (order[start : start + recipe.batch] for start in range(0, len(order), recipe.batch))


def batch_losses(errors: CubeErrors, weights: Tensor | None, recipe: LbrsprRecipe) -> Tensor:
    """Compute the frame loss, flow loss and total loss of a batch, (3,), as weighted mean squared errors.

    The divisor uses the batch size, not the sum of the weights. Both losses use the weights of the frame error.
    """
    raw, flow = (None if each is None else each if weights is None else each * weights for each in errors)
    assert raw is not None
    raw_loss = raw.sum() / (len(raw) * RGB_CHANNELS * PATCH_SIZE**2)
    if flow is None:
        return torch.stack([raw_loss, torch.zeros_like(raw_loss), recipe.lambda_raw * raw_loss])
    flow_loss = flow.sum() / (len(flow) * FLOW_CHANNELS * PATCH_SIZE**2)
    return torch.stack([raw_loss, flow_loss, recipe.lambda_raw * raw_loss + recipe.lambda_of * flow_loss])


def train_step(
    engine: AutoEncoderRunner,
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
        weights = self_paced_weights(scores, step, recipe.shrink_rate, recipe.self_paced)
    losses = batch_losses(engine.train_errors(frames, flow), weights, recipe)
    optimiser.zero_grad(set_to_none=True)
    torch.autograd.backward(losses[2])
    optimiser.step()
    return losses.detach()


def train_block(
    samples: CubeSamples,
    rows: np.ndarray,
    recipe: LbrsprRecipe,
    block: tuple[int, int],
    device: torch.device,
    checkpoint: tuple[Path, str],
    say: ProgressCallback,
) -> BlockResult:
    """Train one block's network on the cubes with indices `rows`.

    `checkpoint` is the checkpoint's path and a digest that identifies the run by its recipe, block and cubes. On a CPU
    with the same number of threads, a resumed run is bit-identical to an uninterrupted one.

    Raises FeaturesError if the loss is not finite, or if the checkpoint is damaged or belongs to another run.
    """
    engine = AutoEncoderRunner(init_random(recipe, block), device, recipe.precision)
    optimiser = torch.optim.Adam(engine.network.parameters(), lr=recipe.learning_rate, fused=True)
    path, identity = checkpoint
    with deterministic_mode(device, recipe.precision):
        counters = TrainingCounters()
        if saved := load_checkpoint(path, identity):
            engine.network.load_state_dict(saved.parameters)
            restore_adam_state(engine.network, optimiser, saved.moments)
            counters = TrainingCounters(**saved.facts["counters"])
        for epoch in range(counters.epochs, recipe.epochs):
            started = time.monotonic()
            batches = list(iter_batches(rows, recipe, block, epoch))
            losses = _train_epoch(engine, optimiser, samples, batches, counters, recipe, say)
            if not np.isfinite(losses).all():
                raise FeaturesError(f"lbrspr: the loss of epoch {epoch + 1} is not finite; lower learning_rate")
            counters.losses.append(losses)
            counters.epochs = epoch + 1
            adam = adam_state(engine.network, optimiser)
            save_checkpoint(path, identity, engine.network, adam, counters=asdict(counters))
            report_values({"epoch": counters.epochs, "loss": losses[2]})
            say(_progress_message(block, counters, recipe, time.monotonic() - started))
        raw, flow = evaluate_errors(engine, samples, rows, recipe.batch)
    parameters = {name: value.cpu() for name, value in engine.network.state_dict().items()}
    return BlockResult(parameters, counters.losses, raw, flow)


def _train_epoch(
    engine: AutoEncoderRunner,
    optimiser: torch.optim.Optimizer,
    samples: CubeSamples,
    steps: list[np.ndarray],
    counters: TrainingCounters,
    recipe: LbrsprRecipe,
    progress: ProgressCallback,
) -> list[float]:
    """Train for one epoch, with self-paced weights after the warm-up, and return the mean losses."""
    weighted = counters.epochs >= recipe.warmup
    losses: list[Tensor] = []
    reported = time.monotonic()
    for frames, flow in samples._batches(steps, engine.device):
        losses.append(train_step(engine, optimiser, frames, flow, counters.steps if weighted else None, recipe))
        counters.steps += weighted
        report_fraction((counters.epochs + len(losses) / len(steps)) / recipe.epochs)
        if time.monotonic() - reported > PROGRESS_SECONDS:
            reported = time.monotonic()
            progress(f"epoch {counters.epochs + 1}: {len(losses)} steps, loss {losses[-1][2].item():.5f}")
    mean: list[float] = torch.stack(losses).cpu().double().mean(dim=0).tolist()
    return mean


def _progress_message(block: tuple[int, int], counters: TrainingCounters, recipe: LbrsprRecipe, seconds: float) -> str:
    prefix = "" if recipe.blocks == (1, 1) else f"block {block[0]},{block[1]} "
    loss = counters.losses[-1][2]
    return f"{prefix}epoch {counters.epochs} of {recipe.epochs}: loss {loss:.5f}, {seconds:.0f} s"


def evaluate_errors(
    engine: AutoEncoderRunner, samples: CubeSamples, rows: np.ndarray, batch: int
) -> tuple[np.ndarray, np.ndarray | None]:
    """Compute the frame errors and flow errors (or None) of `rows` in eval mode, float32 (len(rows),)."""
    raw = np.empty(len(rows), np.float32)
    of = None if samples.flow is None else np.empty(len(rows), np.float32)
    parts = [slice(start, start + batch) for start in range(0, len(rows), batch)]
    for part, cubes in zip(parts, samples._batches((rows[part] for part in parts), engine.device), strict=True):
        errors = engine.eval_errors(*cubes)
        raw[part] = errors[0].cpu().numpy()
        if of is not None and errors[1] is not None:
            of[part] = errors[1].cpu().numpy()
    return raw, of
