"""A training step in each precision, timed from the progress that the model's own training reports."""

import tempfile
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from functools import cache, partial
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import torch

from bench.gpu.networks import precisions
from bench.gpu.plain_training import BAG_SHAPES, PLAIN_STEPS, Step
from bench.gpu.settings import Case, Row, Settings
from bench.gpu.timing import peak_memory, release_memory, synchronise
from bench.stgnf import random_windows
from features.datasets.base import ABNORMAL, NORMAL, Annotation
from features.extract.runtime.devices import configure_machine
from features.models.base import Features
from features.models.lbrspr.network import FLOW_CHANNELS, PATCH_SIZE, RGB_CHANNELS
from features.models.lbrspr.samples import CubeSamples
from features.models.lbrspr.train import train_block
from features.models.progress import reporting_to
from features.models.stgnf.samples import PoseSamples
from features.models.stgnf.train import train_network
from features.registry import find

CLIP_FRAMES = 16
DISTINCT_BATCHES = 16  # of cubes; an epoch repeats them
# Trains with a recipe, and keeps its checkpoints in a folder.
Train = Callable[[Any, Path], Any]


class Timed(Exception):
    """Ends a training that has been timed."""


class StepTimer:
    """Times ever longer stretches of steps, until one is long enough. It waits for the GPU only between stretches."""

    def __init__(self, settings: Settings, seconds: float) -> None:
        self.settings = settings
        self.seconds = seconds
        self.next_step = settings.sizes.warm_steps
        self.mark: tuple[int, float] | None = None
        self.row: Row = {}

    def __call__(self, steps: int) -> None:
        """Note that so many steps have been submitted. Raises Timed at the end."""
        if steps < self.next_step:
            return
        synchronise(self.settings)
        now = time.perf_counter()
        self.next_step = 2 * steps

        if self.mark:
            first, start = self.mark
            self.row = {"ms": 1000 * (now - start) / (steps - first), "per": "step", "steps": steps - first}
            # The end of an epoch writes a checkpoint, which real epochs spread over far more steps.
            if now - start >= self.seconds or self.next_step > self.settings.sizes.epoch_steps:
                raise Timed
        self.mark = steps, now


def ignore(*arguments: Any, **options: Any) -> None:
    pass


def stgnf_training(settings: Settings, recipe: Any) -> tuple[Train, dict[str, int], int]:
    """Return the training, the options that set its length, and its number of steps. So do the next two."""
    steps = settings.sizes.epoch_steps
    distinct = random_windows(recipe.seg_len)
    windows = distinct[np.arange(steps * recipe.batch_size) % len(distinct)]
    samples = PoseSamples(windows, np.ones(len(windows), np.float32))

    def train(recipe: Any, folder: Path) -> None:
        train_network(samples, recipe, torch.device(settings.device), (folder / "checkpoint", "bench"), ignore)

    return train, {"epochs": 1}, steps


def lbrspr_training(settings: Settings, recipe: Any) -> tuple[Train, dict[str, int], int]:
    steps = settings.sizes.epoch_steps
    cubes = DISTINCT_BATCHES * recipe.batch
    rng = np.random.default_rng(0)
    samples = CubeSamples(
        frames=rng.integers(0, 256, (cubes, PATCH_SIZE, PATCH_SIZE, RGB_CHANNELS), np.uint8),
        flow=rng.integers(-99, 99, (cubes, PATCH_SIZE, PATCH_SIZE, FLOW_CHANNELS), np.int16),
        factors=np.full((cubes, 2), 1 / 64, np.float32),
        blocks=np.zeros((cubes, 2), np.int64),
    )
    rows = np.arange(steps * recipe.batch) % cubes

    def train(recipe: Any, folder: Path) -> None:
        checkpoint = (folder / "checkpoint", "bench")
        train_block(samples, rows, recipe, (0, 0), torch.device(settings.device), checkpoint, ignore)

    return train, {"epochs": 1, "warmup": 0}, steps  # most of the schedule's steps are self-paced


class ClipsInMemory(dict):
    """The arrays of a `clips` artifact. Reading a store would take longer than the timed steps."""

    key = "0" * 64


def synthetic_video(number: int, features: np.ndarray) -> Features:
    starts = CLIP_FRAMES * np.arange(len(features))
    frames = CLIP_FRAMES * len(features)
    clips = ClipsInMemory(features=features, start=starts, stop=starts + CLIP_FRAMES, valid=starts * 0 + CLIP_FRAMES)
    annotation = Annotation(ABNORMAL, ((0, frames // 2),)) if number % 2 else Annotation(NORMAL)
    return Features(f"{number:064}", frames, 480, 856, "train", lambda name: nullcontext(clips), annotation)


def bag_training(settings: Settings, recipe: Any) -> tuple[Train, dict[str, int], int]:
    machine = configure_machine(settings.device, torch.get_num_threads())
    rng = np.random.default_rng(0)
    shape = (*BAG_SHAPES[recipe.backend], settings.sizes.channels)
    videos = [synthetic_video(number, rng.random(shape, np.float32)) for number in range(2 * recipe.sample_size)]

    def train(recipe: Any, folder: Path) -> None:
        recipe.load(machine).train(videos, SimpleNamespace(note=ignore), folder, ignore)

    epochs = settings.sizes.epoch_steps  # each has one step per video
    steps = epochs * len(videos)
    lengths = {"arnet": {"epochs": epochs}, "rtfm": {"steps": steps}, "lad": {"max_epoch": epochs, "max_steps": steps}}
    return train, lengths[recipe.backend], steps


TRAININGS = {"stgnf": stgnf_training, "lbrspr": lbrspr_training}


def time_ours(settings: Settings, train: Train, recipe: Any, steps: int, timer: StepTimer) -> None:
    listener = reporting_to(lambda fraction: timer(round(fraction * steps)))
    with tempfile.TemporaryDirectory(dir=settings.folder) as folder, listener:
        train(recipe, Path(folder))


def time_plain(step: Step, timer: StepTimer) -> None:
    for number in count():
        step(number)
        timer(number + 1)


def measure(settings: Settings, run: Callable[[StepTimer], None], seconds: float) -> Row:
    release_memory(settings)
    timer = StepTimer(settings, seconds)
    with suppress(Timed):
        run(timer)
    if not timer.row:
        raise RuntimeError("the training reported too few steps to time them")
    return timer.row | peak_memory(settings)


def prepare(settings: Settings, run: Callable[[StepTimer], None]) -> Callable[[], Row]:
    if settings.on_gpu:
        measure(settings, run, 0)  # loads the libraries and kernels
    # The stretches double, so all of them together take about `network_seconds`.
    return partial(measure, settings, run, settings.sizes.network_seconds / 2)


def cases(settings: Settings, model: str) -> dict[str, Case]:
    recipe_class = find("model", model)
    options = settings.options(model)
    default = recipe_class(**options)
    train, length, steps = TRAININGS.get(model, bag_training)(settings, default)

    found: dict[str, Case] = {}
    for precision in precisions(settings, default):
        recipe = recipe_class(**options, **length, precision=precision)
        found[f"ours {precision}"] = partial(prepare, settings, partial(time_ours, settings, train, recipe, steps))

    plain_step = cache(lambda: PLAIN_STEPS[model](settings, recipe_class(**options, precision="float32")))
    found["plain"] = partial(prepare, settings, lambda timer: time_plain(plain_step(), timer))
    return found
