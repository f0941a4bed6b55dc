"""CPU speed of the pipeline's RAFT backend, against torchvision's model called on one frame pair at a time.

    python -m bench.raft [--weights raft-small.pth] [--model small] [--pairs 16] [--rounds 5] [--threads N]

The two variants are interleaved, so background load affects both. Without --weights the parameters are random, which
does not change the amount of work. Writes bench/results/raft_small.json or raft_large.json.
"""

import argparse
import json
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Any

import cv2
import numpy as np
import torch

from bench._support.machine import restart_with_huge_pages, save
from features.extract.feature import Machine
from features.extract.flow.raft_network import Raft, RaftBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context

HEIGHT, WIDTH = 240, 360
BATCH = 4


def moving_frames(count: int) -> np.ndarray:
    """Return uint8 (count, HEIGHT, WIDTH, 3): a blurred, noisy texture that moves by (2, 1) pixels per frame."""
    rng = np.random.default_rng(0)
    sheet = cv2.GaussianBlur(rng.random((HEIGHT + count, WIDTH + 2 * count, 3), dtype=np.float32), (0, 0), 3)
    sheet = cv2.normalize(sheet, None, 0, 255, cv2.NORM_MINMAX)
    views = [sheet[count - n : count - n + HEIGHT, 2 * (count - n) : 2 * (count - n) + WIDTH] for n in range(count)]
    return np.clip(np.stack(views) + rng.normal(0, 2, (count, HEIGHT, WIDTH, 3)), 0, 255).astype(np.uint8)


def torchvision_flow(model: Any, frames: np.ndarray, iterations: int) -> np.ndarray:
    """Call torchvision's model once per frame pair."""
    images = torch.from_numpy(frames).permute(0, 3, 1, 2).float() / 127.5 - 1
    with torch.inference_mode():
        flows = [model(images[i : i + 1], images[i + 1 : i + 2], iterations)[-1] for i in range(len(images) - 1)]
    return torch.cat(flows).numpy()


def pipeline_flow(backend: RaftBackend, frames: np.ndarray) -> np.ndarray:
    """Process blocks of frames and carry the last encoding over, as `features.extract.flow.backend` does."""
    last: list[Any] = []
    flows = []
    for start in range(0, len(frames), BATCH):
        encoded = [*last, *backend.encode(frames[start : start + BATCH])]
        if len(encoded) > 1:
            flows.append(backend.match(encoded[:-1], encoded[1:]))
        last = encoded[-1:]
    return np.concatenate(flows)


def timed(work: Callable[[], np.ndarray]) -> tuple[float, np.ndarray]:
    start = time.perf_counter()
    result = work()
    return time.perf_counter() - start, result


def measure(backend: RaftBackend, model: Any, frames: np.ndarray, rounds: int) -> dict[str, Any]:
    """Return each variant's median seconds per pair over interleaved rounds, and the largest flow difference."""
    iterations = backend.iterations
    seconds: dict[str, list[float]] = {"torchvision": [], "pipeline": []}
    for _ in range(rounds + 1):
        baseline, expected = timed(lambda: torchvision_flow(model, frames, iterations))
        pipeline, flow = timed(lambda: pipeline_flow(backend, frames))
        seconds["torchvision"].append(baseline / len(expected))
        seconds["pipeline"].append(pipeline / len(expected))
    warm = {name: values[1:] for name, values in seconds.items()}
    ratios = [baseline / pipeline for baseline, pipeline in zip(warm["torchvision"], warm["pipeline"], strict=True)]
    return {
        "seconds_per_pair": {name: round(median(values), 4) for name, values in warm.items()},
        "times_as_fast": round(median(ratios), 3),
        "of_each_round": [round(ratio, 3) for ratio in ratios],
        "largest_difference_px": float(np.abs(flow - expected).max()),
        "largest_component_px": float(np.abs(expected).max()),
    }


def backend_and_model(name: str, weights: Path | None, folder: Path) -> tuple[RaftBackend, Any]:
    """Return the pipeline's backend, and torchvision's model with the same weights in its default memory layout."""
    if weights is None:
        torch.manual_seed(0)
        weights = folder / f"raft-{name}-random.pth"
        torch.save(Raft(name).model.state_dict(), weights)
    context = Context("bench", (weights.parent,), {"frames": FramesRecipe()})
    recipe = FlowRecipe.resolve({"backend": "raft", "model": name, "weights": weights.name}, context)
    reference = Raft(name, recipe.weights)
    return recipe.load(Machine(batch=BATCH)), reference.model.to(memory_format=torch.contiguous_format)


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--weights", type=Path, help="checkpoint from torchvision or from the RAFT authors")
    parser.add_argument("--model", choices=["small", "large"], default="small")
    parser.add_argument("--pairs", type=int, default=16)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--threads", type=int, default=torch.get_num_threads())
    args = parser.parse_args()
    restart_with_huge_pages()
    torch.set_num_threads(args.threads)
    with tempfile.TemporaryDirectory() as folder:
        backend, model = backend_and_model(args.model, args.weights, Path(folder))
    result = {
        "threads": args.threads,
        "model": args.model,
        "weights": args.weights.name if args.weights else "random",
        "frame": [HEIGHT, WIDTH],
        "pairs": args.pairs,
        **measure(backend, model, moving_frames(args.pairs + 1), args.rounds),
    }
    save(f"raft_{args.model}", result)
    print(json.dumps(result, indent=1))


if __name__ == "__main__":
    main()
