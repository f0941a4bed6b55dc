"""The LBR-SPR training loop for one block, following yuguangnudt/LBR_SPR @420d334, train.py."""

import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from features.errors import FeaturesError
from features.models.base import ProgressCallback
from features.models.cuda_graphs import GraphedBackward, run_concurrently
from features.models.lbrspr.network import (
    FLOW_CHANNELS,
    PATCH_SIZE,
    RGB_CHANNELS,
    AutoEncoderRunner,
    AutoEncoders,
    CubeErrors,
)
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.samples import CubeSamples, scale_cubes
from features.models.lbrspr.self_paced import self_paced_weights
from features.models.progress import report_fraction, report_values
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
    frame_errors, flow_errors = errors
    frame_loss = _weighted_mse(frame_errors, weights, RGB_CHANNELS)
    if flow_errors is None:
        flow_loss = torch.zeros_like(frame_loss)
    else:
        flow_loss = _weighted_mse(flow_errors, weights, FLOW_CHANNELS)

    total = recipe.lambda_raw * frame_loss + recipe.lambda_of * flow_loss
    return torch.stack([frame_loss, flow_loss, total])


def _weighted_mse(errors: Tensor, weights: Tensor | None, channels: int) -> Tensor:
    """Reduce the cubes' sums of squared errors (n,) to the weighted mean over all their values."""
    if weights is not None:
        errors = errors * weights
    return errors.sum() / (len(errors) * channels * PATCH_SIZE**2)


def compute_gradients(
    engine: AutoEncoderRunner, frames: Tensor, flow: Tensor | None, step: int | Tensor | None, recipe: LbrsprRecipe
) -> Tensor:
    """Return the `batch_losses`, and set the network's gradients.

    `step` counts the earlier weighted batches; None disables self-paced weights.
    """
    flow_errors, weighted = run_concurrently(
        lambda: engine.flow_errors(frames, flow),
        lambda: _frame_errors_and_weights(engine, frames, step, recipe),
        engine.device,
    )
    frame_errors, weights = weighted

    losses = batch_losses((frame_errors, flow_errors), weights, recipe)
    total = losses[2]

    engine.network.zero_grad(set_to_none=True)
    torch.autograd.backward(total)
    return losses.detach()


def _frame_errors_and_weights(
    engine: AutoEncoderRunner, frames: Tensor, step: int | Tensor | None, recipe: LbrsprRecipe
) -> tuple[Tensor, Tensor | None]:
    """Compute the frame errors (n,) with gradients, and the self-paced weights (n,) unless `step` is None."""
    weights = None
    if step is not None:
        scores, _ = engine.eval_errors(frames, None)
        weights = self_paced_weights(scores, step, recipe.shrink_rate, recipe.self_paced)
    return engine.frame_errors(frames), weights


def build_backward(engine: AutoEncoderRunner, recipe: LbrsprRecipe) -> GraphedBackward:
    """Return `compute_gradients` as a function of the stored frames, flow and factors, and the self-paced step."""

    def backward(frames: Tensor, flow: Tensor | None, factors: Tensor, step: int | Tensor | None) -> Tensor:
        frames, flow = scale_cubes(frames, flow, factors)
        return compute_gradients(engine, frames, flow, step, recipe)

    return GraphedBackward(backward, engine.network.parameters())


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
    backward = build_backward(engine, recipe)
    path, identity = checkpoint

    with deterministic_mode(device, recipe.precision):
        counters = _resume(engine.network, optimiser, path, identity)
        for epoch in range(counters.epochs, recipe.epochs):
            started = time.monotonic()
            batches = list(iter_batches(rows, recipe, block, epoch))
            losses = _train_epoch(backward, optimiser, samples, batches, counters, recipe, say)
            if not np.isfinite(losses).all():
                raise FeaturesError(f"lbrspr: the loss of epoch {epoch + 1} is not finite; lower learning_rate")

            counters.losses.append(losses)
            counters.epochs = epoch + 1
            adam = adam_state(engine.network, optimiser)
            save_checkpoint(path, identity, engine.network, adam, counters=asdict(counters))

            report_values({"epoch": counters.epochs, "loss": losses[2]})
            say(_progress_message(block, counters, recipe, seconds=time.monotonic() - started))

        frame_errors, flow_errors = evaluate_errors(engine, samples, rows, recipe.batch)

    parameters = {name: value.cpu() for name, value in engine.network.state_dict().items()}
    return BlockResult(parameters, counters.losses, raw_scores=frame_errors, of_scores=flow_errors)


def _resume(network: AutoEncoders, optimiser: torch.optim.Optimizer, path: Path, identity: str) -> TrainingCounters:
    """Restore the network and the optimiser from the checkpoint, if there is one, and return the progress so far."""
    saved = load_checkpoint(path, identity)
    if saved is None:
        return TrainingCounters()

    network.load_state_dict(saved.parameters)
    restore_adam_state(network, optimiser, saved.moments)
    return TrainingCounters(**saved.facts["counters"])


def _train_epoch(
    backward: GraphedBackward,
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
    for cubes in samples.parts(steps):
        self_paced_step = counters.steps if weighted else None
        losses.append(backward(cubes.frames, cubes.flow, cubes.factors, self_paced_step))
        optimiser.step()
        if weighted:
            counters.steps += 1

        epoch_fraction = len(losses) / len(steps)
        report_fraction((counters.epochs + epoch_fraction) / recipe.epochs)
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
    frame_errors = np.empty(len(rows), np.float32)
    flow_errors = None if samples.flow is None else np.empty(len(rows), np.float32)

    parts = [slice(start, start + batch) for start in range(0, len(rows), batch)]
    batches = samples.batches((rows[part] for part in parts), engine.device)
    for part, (frames, flow) in zip(parts, batches, strict=True):
        batch_frame_errors, batch_flow_errors = engine.eval_errors(frames, flow)
        frame_errors[part] = batch_frame_errors.cpu().numpy()
        if flow_errors is not None and batch_flow_errors is not None:
            flow_errors[part] = batch_flow_errors.cpu().numpy()
    return frame_errors, flow_errors
