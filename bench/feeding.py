"""How busy a GPU is kept: flow of real videos, with a network that only sleeps as long as a GPU would compute.

    python -m bench.feeding VIDEO [--seconds 0.002] [--threads 1 2]

Everything else is done as in a job, with several copies of the video at once: decoding, preparing, quantising,
compressing, writing. Writes bench/results/feeding.json.
"""

import argparse
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from bench.machine import save
from features.datasets.base import Video
from features.extract.feature import Machine, VideoInput
from features.extract.flow.backend import PairBackend
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import inference
from features.pipeline.steps.worker_pool import WorkerPool
from features.recipe import Context
from features.store.store import Store
from features.video.reading import make_index
from features.video.sampling import Sampling

VIDEOS = 4


class Sleeping(PairBackend):
    """Gives the same smooth flow with some noise for every pair, after the time that a GPU would need."""

    def __init__(self, recipe: Any, machine: Machine, seconds: float) -> None:
        super().__init__(recipe, machine)
        self.seconds, self.busy, self._flow = seconds, 0.0, np.empty(0)

    def encode(self, frames: np.ndarray) -> Sequence[Any]:
        """The frames as float32, as a GPU gets them."""
        if not self._flow.size:
            rng = np.random.default_rng(0)
            smooth = cv2.GaussianBlur(rng.normal(0, 30, (*frames.shape[1:3], 2)).astype(np.float32), (0, 0), 8)
            self._flow = np.moveaxis(smooth + rng.normal(0, 0.02, smooth.shape), -1, 0).astype(np.float32)
        return list(frames.astype(np.float32))

    def match(self, first: Sequence[Any], second: Sequence[Any]) -> np.ndarray:
        """float32 (n, 2, height, width)."""
        with inference("cpu"):  # one thread at a time
            time.sleep(self.seconds * len(first))
            self.busy += self.seconds * len(first)
        return np.repeat(self._flow[None], len(first), axis=0)


def measured(path: Path, threads: int, at_once: int, seconds: float) -> dict[str, float]:
    """Pairs per second, and the share of the time in which the GPU would be busy."""
    recipe = DisRecipe.resolve("dis", Context("folder", (), {"frames": FramesRecipe()}))
    backend = Sleeping(recipe, Machine(batch=16), seconds)
    video = VideoInput(Video("v", path, "test"), make_index(path), Sampling(), {}, None)
    with tempfile.TemporaryDirectory() as folder:
        store = Store(folder, create=True)

        def compute(row: int) -> bool:
            with store.create("flow", f"{row:064}", recipe=recipe, inputs={}, threads=threads) as out:
                backend.extract(video, out, lambda frames: None)
            return True

        start = time.perf_counter()
        WorkerPool(at_once).each(compute, range(VIDEOS))
        whole = time.perf_counter() - start
    pairs = VIDEOS * (video.frames - 1)
    return {
        "threads": threads,
        "videos_at_once": at_once,
        "pairs_per_second": pairs / whole,
        "busy": backend.busy / whole,
    }


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("video", type=Path)
    parser.add_argument(
        "--seconds", type=float, default=0.002, help="of a GPU for a pair (RAFT small on an H200: 0.002)"
    )
    parser.add_argument("--threads", type=int, nargs="+", default=[1, 2])
    args = parser.parse_args()
    ways = [(threads, at_once) for threads in args.threads for at_once in sorted({1, threads})]
    found = [measured(args.video, *way, args.seconds) for way in ways]
    for row in found:
        print(
            f"{row['threads']} cores, {row['videos_at_once']} videos at once: "
            f"{row['pairs_per_second']:.0f} pairs/s, the GPU is busy {row['busy']:.0%}"
        )
    save("feeding", {"seconds_per_pair": args.seconds, "found": found})


if __name__ == "__main__":
    main()
