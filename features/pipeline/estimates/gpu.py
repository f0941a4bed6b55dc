"""The cost model of jobs on a GPU, and the cores that feed one.

A recipe declares its cost in CPU seconds. The constants here convert that to an NVIDIA H200, from the measurements of
`bench.gpu`. No other card has been measured, so a job's time limit allows for a much slower one.
"""

import math
from typing import Any

import numpy as np

from features.cluster.resources import FEEDING_CORES, MAX_BATCH_CORES
from features.extract.clips.i3d import I3dRecipe
from features.extract.feature import FeatureRecipe
from features.extract.flow.raft import RaftRecipe
from features.models.base import ModelRecipe, Workload
from features.recipe import Recipe

# How many times faster than one core the card runs a network.
KERNEL_SPEEDUP = 2700.0  # RAFT and Inception I3D in half precision, which have their own kernels
TF32_SPEEDUP = 600.0  # those two, and trainings
FLOAT32_SPEEDUP = 200.0  # the same, and in any precision the features' other networks
ASSUMED_SPEEDUP = 20.0  # work of which nothing was measured, such as users' own networks and scoring

STEP_SECONDS = 0.003  # that a training step takes however small it is
# CPU seconds per frame to launch these features' networks and decode their outputs.
_LAUNCH_SECONDS = {"boxes": 0.005, "poses": 0.005}
# A job gets cores for at most this many frames per second. Beyond that, its threads mostly wait for each other.
MAX_FED_RATE = 400.0


def network_speedup(recipe: Recipe) -> float:
    """Return how many times faster than one core a GPU runs a feature's network. Built-in ones have a `precision`."""
    if isinstance(recipe, RaftRecipe | I3dRecipe):
        return {"float32": FLOAT32_SPEEDUP, "tf32": TF32_SPEEDUP}.get(recipe.precision, KERNEL_SPEEDUP)
    return FLOAT32_SPEEDUP if "precision" in vars(recipe) else ASSUMED_SPEEDUP


def feature_speedup(recipe: FeatureRecipe) -> float:
    """Return the speed-up of a feature: that of its slowest backend on the GPU, or else its own."""
    networks: list[Recipe] = [backend for backend in recipe.backends if backend.uses_gpu]
    return min(map(network_speedup, networks or [recipe]))


def host_seconds(recipe: FeatureRecipe, height: int, width: int) -> float:
    """Estimate the CPU seconds per frame of a feature on a GPU, excluding decoding."""
    without_networks = recipe.estimated_frame_seconds(height, width, math.inf)
    on_cpu = sum(backend.estimated_seconds(height, width) for backend in recipe.backends if not backend.uses_gpu)
    return without_networks + on_cpu + _LAUNCH_SECONDS.get(recipe.kind, 0.0)


def network_seconds(recipe: FeatureRecipe, height: int, width: int) -> float:
    """Estimate the seconds per frame for which a feature keeps the GPU busy."""
    on_one_core = recipe.estimated_frame_seconds(height, width)
    without_networks = recipe.estimated_frame_seconds(height, width, math.inf)
    return (on_one_core - without_networks) / feature_speedup(recipe)


def feeding_cores(host: Any, network: Any, frames: Any = 1) -> Any:
    """Return the cores that do `host` CPU seconds of work while a GPU needs `network` seconds for `frames`.

    The arguments may be arrays.
    """
    elapsed = np.maximum(network, np.maximum(frames, 1) / MAX_FED_RATE)
    return np.clip(np.ceil(host / elapsed), FEEDING_CORES, MAX_BATCH_CORES)


def training_seconds(recipe: ModelRecipe, workload: Workload, cpu_seconds: float) -> float:
    """Estimate the time of a training on a GPU, from its time on one core."""
    steps = recipe._training_steps(workload)
    if steps is None:
        return cpu_seconds / ASSUMED_SPEEDUP
    is_float32 = vars(recipe._unwrapped)["precision"] == "float32"
    return steps * STEP_SECONDS + cpu_seconds / (FLOAT32_SPEEDUP if is_float32 else TF32_SPEEDUP)
