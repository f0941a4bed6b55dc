"""The description of a model's own temporal smoothing, which the evaluation also applies to its baselines."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from features.models.base import Features


@dataclass(frozen=True)
class Smoothing:
    """A filter over time that a model applies before it stores its scores.

    Attributes:
        name: Suffix for the names of the smoothed baselines, such as "5-clip mean". Equal names mean equal filters.
        apply: Maps frame scores (frames,) and their video to smoothed scores (frames,).
    """

    name: str
    apply: "Callable[[np.ndarray, Features], np.ndarray]"
