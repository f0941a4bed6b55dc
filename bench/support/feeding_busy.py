"""How busy a GPU is kept: flow of several copies of a video, with a network that sleeps as long as a GPU would compute.

Everything else is done as in a job. Times are wall times, so the machine must be idle.
"""

import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from features.datasets.base import Video
from features.extract.feature import Machine, VideoInput
from features.extract.flow.backend import PairBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import BATCH_SIZES, inference
from features.pipeline.steps.extraction.worker_pool import WorkerPool
from features.recipe import Context
from features.store.store import Store
from features.video.reading import make_index
from features.video.sampling import Sampling

COPIES = 4


class SleepingFlow(PairBackend):
    """A flow backend that sleeps for `seconds` per pair, and returns one smooth field with some noise."""

    def __init__(self, recipe: FlowRecipe, video: VideoInput, seconds: float) -> None:
        super().__init__(recipe, Machine(batch=BATCH_SIZES["cuda"]))
        rng = np.random.default_rng(0)
        smooth = cv2.GaussianBlur(rng.normal(0, 30, (video.height, video.width, 2)), (0, 0), 8)
        self.field = np.moveaxis(smooth + rng.normal(0, 0.02, smooth.shape), -1, 0).astype(np.float32)
        self.seconds, self.busy = seconds, 0.0

    def encode(self, frames: np.ndarray) -> Sequence[Any]:
        """Pass on the uint8 frames, which a network converts on its device."""
        return list(frames)

    def match(self, first: Sequence[Any], second: Sequence[Any]) -> np.ndarray:
        """Return a new float32 array (n, 2, height, width)."""
        with inference("cpu"):  # one thread at a time
            time.sleep(self.seconds * len(first))
            self.busy += self.seconds * len(first)
        return np.repeat(self.field[None], len(first), axis=0)


def measure_busy(path: Path, threads: int, at_once: int, seconds: float) -> dict[str, float]:
    """Return the pairs per second, and the fraction of the time in which the GPU would be busy."""
    recipe = FlowRecipe.resolve("dis", Context("folder", (), {"frames": FramesRecipe()}))
    video = VideoInput(Video(path.stem, path, "test"), make_index(path), Sampling(), {}, None)
    backend = SleepingFlow(recipe, video, seconds)
    with tempfile.TemporaryDirectory() as folder:
        store = Store(folder, create=True)

        def compute(row: int) -> bool:
            with store.create("flow", f"{row:064}", recipe=recipe, inputs={}, threads=threads) as out:
                backend.extract(video, out, lambda frames: None)
            return True

        start = time.perf_counter()
        WorkerPool(at_once).each(compute, range(COPIES))
        elapsed = time.perf_counter() - start
    rate, busy = COPIES * (video.frames - 1) / elapsed, backend.busy / elapsed
    return {"threads": threads, "videos_at_once": at_once, "pairs_per_second": rate, "busy": busy}
