"""CPU speed of the pipeline's clip networks, against the unoptimized architecture run on one clip at a time.

    python -m bench.clips [--network i3d] [--side 224] [--frames 16] [--clips 8] [--rounds 5] [--threads 1 2]

The two variants are interleaved, so background load affects both. The weights are random, which does not change the
amount of work. Writes bench/results/clips_<network>_<side>.json.
"""

import argparse
import json
import time
from collections.abc import Callable
from statistics import median
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from bench.support.machine import restart_with_huge_pages, save
from features.extract.clips.networks.base import NetworkBackend, NetworkRecipe
from features.extract.clips.networks.inception import InceptionI3d
from features.extract.clips.networks.resnet3d import ResNet3d
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import BATCH_SIZES
from features.extract.runtime.networks import init_random
from features.recipe import Context

SEED = 0
# Network -> a config entry that average-pools the last feature map at any input size, and the unoptimized network.
CHOICES: dict[str, tuple[dict[str, str], Callable[[], nn.Module]]] = {
    "i3d": ({"preset": "urdmu", "variant": "slash", "pooling": "mean"}, lambda: InceptionI3d(3, "slash")),
    "resnet50-i3d": ({"preset": "rtfm"}, ResNet3d),
}
Embed = Callable[[np.ndarray], np.ndarray]


def random_clips(count: int, frames: int, side: int) -> np.ndarray:
    """Return random input, float32 (count, 3, frames, side, side). The values do not affect the timing."""
    return np.random.default_rng(0).normal(size=(count, 3, frames, side, side)).astype(np.float32)


def reference_embedder(network: nn.Module) -> Embed:
    """Wrap the unoptimized network, called on one clip at a time."""

    def embed(clips: np.ndarray) -> np.ndarray:
        with torch.inference_mode():
            maps: list[Tensor] = [network(clip) for clip in torch.split(torch.from_numpy(clips), 1)]
            return torch.cat([each.mean((2, 3, 4)) for each in maps]).numpy()

    return embed


def pipeline_embedder(backend: NetworkBackend) -> Embed:
    """Wrap the backend, called with the pipeline's batch size."""

    def embed(clips: np.ndarray) -> np.ndarray:
        size = backend.together(clips.shape[2])
        return np.concatenate(
            [backend.networks["rgb"](clips[first : first + size]) for first in range(0, len(clips), size)]
        )

    return embed


def measure(published: Embed, pipeline: Embed, clips: np.ndarray, rounds: int) -> dict[str, Any]:
    """Return each variant's median seconds per clip over interleaved rounds, and the largest output difference."""
    seconds: dict[str, list[float]] = {"published": [], "pipeline": []}
    for _ in range(rounds + 1):
        for name, embed in (("published", published), ("pipeline", pipeline)):
            start = time.perf_counter()
            vectors = embed(clips)
            seconds[name].append((time.perf_counter() - start) / len(clips))
            if name == "published":
                expected = vectors
    warm = {name: values[1:] for name, values in seconds.items()}
    ratios = [plain / fast for plain, fast in zip(warm["published"], warm["pipeline"], strict=True)]
    return {
        "seconds_per_clip": {name: round(median(values), 4) for name, values in warm.items()},
        "times_as_fast": round(median(ratios), 2),
        "of_each_round": [round(ratio, 2) for ratio in ratios],
        "largest_relative_difference": float(np.abs(vectors - expected).max() / np.abs(expected).max()),
    }


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--network", choices=list(CHOICES), default="i3d")
    parser.add_argument("--side", type=int, default=224, help="side of the square frames, in pixels")
    parser.add_argument("--frames", type=int, default=16, help="frames per clip")
    parser.add_argument("--clips", type=int, default=8)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--threads", type=int, nargs="+", default=[1, 2])
    args = parser.parse_args()
    restart_with_huge_pages()
    choice, make = CHOICES[args.network]
    context = Context("bench", (), {"frames": FramesRecipe()})
    recipe = ClipsRecipe.resolve({**choice, "weights": "random", "seed": SEED}, context)
    assert isinstance(recipe.source, NetworkRecipe)
    backend = recipe.source.load(Machine("cpu", BATCH_SIZES["cpu"]))
    variants = reference_embedder(init_random(make, SEED)), pipeline_embedder(backend)
    clips = random_clips(args.clips, args.frames, args.side)
    result: dict[str, Any] = {
        "network": args.network,
        "clip": [args.frames, args.side, args.side],
        "clips": args.clips,
    }
    for threads in args.threads:
        torch.set_num_threads(threads)
        result[f"threads_{threads}"] = measure(*variants, clips, args.rounds)
    save(f"clips_{args.network}_{args.side}", result)
    print(json.dumps(result, indent=1))


if __name__ == "__main__":
    main()
