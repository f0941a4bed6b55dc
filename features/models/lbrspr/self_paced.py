"""Self-paced sample weights: poorly reconstructed cubes are increasingly down-weighted as training progresses."""

from collections.abc import Callable

import torch
from torch import Tensor


def self_paced_thresholds(scores: Tensor, step: int | Tensor, shrink_rate: float) -> tuple[Tensor, Tensor]:
    """Compute the self-paced thresholds l1 = mu + sd and l2 = max(mu + (4 - t r) sd, l1), as scalar tensors.

    mu and sd are the mean and sample standard deviation of the batch's errors, t is `step`, the number of earlier
    weighted batches, and r is `shrink_rate`. Both thresholds are NaN for a batch of one cube. Source:
    yuguangnudt/LBR_SPR @420d334, train.py.
    """
    mean = scores.mean()
    deviation = scores.std() if scores.numel() > 1 else torch.full_like(mean, torch.nan)

    low = mean + deviation
    high = mean + (4 - step * shrink_rate) * deviation
    return low, torch.maximum(high, low)


def self_paced_weights(scores: Tensor, step: int | Tensor, shrink_rate: float, mode: str = "mixture") -> Tensor:
    """Compute each cube's self-paced loss weight, float32 (n,) in 0..1, from its error s in `scores` (n,).

    A batch of one cube gets weight 1: as in the reference code, comparisons with NaN thresholds are false.
    """
    low, high = self_paced_thresholds(scores, step, shrink_rate)
    return WEIGHT_FUNCTIONS[mode](scores, low, high)


def mixture_weights(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 up to l1, 0 from l2 on, and l1 (l2 - s) / (s (l2 - l1)) in between. If s = l1 = l2, return 0."""
    between = (scores > low) & (scores < high)
    falling = low * (high - scores) / (scores * (high - low))
    return torch.where(between, falling, hard_weights(scores, low, high))


def hard_weights(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 below l2, else 0."""
    return torch.where(scores >= high, 0.0, torch.ones_like(scores))


def linear_weights(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 - s / l2 below l2, else 0."""
    return torch.where(scores < high, 1 - scores / high, hard_weights(scores, low, high))


def huber_weights(scores: Tensor, low: Tensor, high: Tensor) -> Tensor:
    """Return 1 below l2, else l2 / s."""
    return torch.where(scores >= high, high / scores, torch.ones_like(scores))


WEIGHT_FUNCTIONS: dict[str, Callable[[Tensor, Tensor, Tensor], Tensor]] = {
    "mixture": mixture_weights,
    "hard": hard_weights,
    "linear": linear_weights,
    "huber": huber_weights,
}
