"""Training steps per second of the weakly supervised models.

    python -m bench.weak --threads 1 --rounds 5

Uses the papers' training settings on random data. A batch has 60 or 64 single-crop videos of 32 segments with 2048
dimensions, or the same number of 5-clip windows.
"""

import argparse
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from bench.support.machine import save
from features.datasets.base import ABNORMAL, NORMAL, Annotation
from features.models.arnet import model
from features.models.arnet.network import init_random as init_arnet
from features.models.arnet.recipe import ArNetRecipe
from features.models.arnet.sampling import ArNetSampler
from features.models.bags import Bags, split_by_label
from features.models.lad import model as lad
from features.models.lad.network import LadNetwork
from features.models.lad.recipe import LadRecipe
from features.models.lad.sampling import LadSampler
from features.models.networks import Precision
from features.models.rtfm import model as rtfm
from features.models.rtfm.network import init_random
from features.models.rtfm.recipe import RtfmRecipe
from features.models.training import CheckpointPaths, TrainingSchedule, train_steps

VIDEOS, SEGMENTS, CHANNELS = 80, 32, 2048
Step = Callable[[int], Tensor]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    arguments = parser().parse_args()
    torch.set_num_threads(arguments.threads)
    precisions: tuple[Precision, ...] = ("float32", "bfloat16")
    rows = [measure_training(name, precision, arguments.rounds) for name in STEPS for precision in precisions]
    for row in rows:
        print(f"{row['model']:6} {row['precision']:9} {row['steps_per_second']:6.2f} steps/s")
    save("weak", {"threads": arguments.threads, "device": "cpu", "rows": rows})


def parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=5)
    return parser


def random_bags(*row: int) -> Bags:
    """Return random bags, half of them anomalous."""
    rows = np.random.default_rng(0).random((VIDEOS * SEGMENTS, *row), np.float32)
    annotations = tuple(Annotation(ABNORMAL if video % 2 else NORMAL) for video in range(VIDEOS))
    return Bags(rows, np.arange(VIDEOS + 1) * SEGMENTS, annotations, ())


def arnet_step(precision: Precision) -> tuple[nn.Module, Step]:
    recipe = ArNetRecipe(precision=precision)
    network = init_arnet(recipe, CHANNELS)
    return network, partial(model.step_losses, network, ArNetSampler(random_bags(CHANNELS), recipe), recipe)


def rtfm_step(precision: Precision) -> tuple[nn.Module, Step]:
    recipe, bags = RtfmRecipe(precision=precision), random_bags(1, CHANNELS)
    network = init_random(CHANNELS, recipe)
    return network, partial(rtfm.step_losses, network, bags, split_by_label(bags, recipe.sample_size), recipe)


def lad_step(precision: Precision) -> tuple[nn.Module, Step]:
    recipe, bags = LadRecipe(precision=precision), random_bags(CHANNELS)
    labels = np.repeat(bags.abnormal, SEGMENTS)[:, None].repeat(16, axis=1).astype(np.int8)
    network = LadNetwork(CHANNELS, 2, recipe)
    return network, partial(lad.step_losses, network, LadSampler(bags, labels, recipe), recipe)


STEPS = {"arnet": arnet_step, "rtfm": rtfm_step, "lad": lad_step}


def measure_training(name: str, precision: Precision, rounds: int) -> dict[str, Any]:
    """Measure the training speed from the median time between steps."""
    network, step = STEPS[name](precision)
    start_times: list[float] = []

    def timed(number: int) -> Tensor:
        start_times.append(time.perf_counter())
        return step(number)

    with tempfile.TemporaryDirectory() as folder:
        state = CheckpointPaths(Path(folder), name)
        train_steps(network, timed, TrainingSchedule(rounds + 2, 1e-4, 5e-4, 0, 0), state, lambda line: None)
    seconds = float(np.median(np.diff(start_times)[1:]))
    return {"model": name, "precision": precision, "steps_per_second": 1 / seconds}


if __name__ == "__main__":
    main()
