"""CPU time and peak memory of the pipeline's RAFT backend, against torchvision's model, from 240p to 4K.

    python -m bench.raft [--model small] [--weights raft-small.pth] [--video FILE] [--start 0] [--rounds 3]
                         [--compared 240 480 720 1080] [--alone 2160]

Each measurement is one pair of frames on one thread, in a new process. The two sides take turns, so background load
affects both. torchvision needs 9 GB at 1080p, and its volume alone would take 90 GB at 4K. For the scene cut, the
second frame is turned upside down.

`seconds` includes the encoding of both frames. `seconds_in_video` leaves out that of the first, which a job has from
the previous pair. The work on large frames depends on the flow, so pass trained weights and real footage, which is
resized. The defaults are random weights and a moving texture. Writes bench/results/raft_small.json or raft_large.json.
"""

import argparse
import json
import multiprocessing
import resource
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from itertools import islice
from pathlib import Path
from statistics import median
from typing import Any

import av
import cv2
import numpy as np
import torch

from bench.support.machine import restart_with_huge_pages, save
from features.extract.feature import Machine
from features.extract.flow.raft import RaftRecipe
from features.extract.flow.raft_network import MIN_SIDE, Raft
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import set_num_threads
from features.recipe import Context

FULL_HD = (1920, 1080)
SIZES = {240: (360, 240), 480: (856, 480), 720: (1280, 720), 1080: FULL_HD, 2160: (3840, 2160)}
Costs = dict[str, float]
Measurement = tuple[Costs, np.ndarray]  # with the flow


def frame_pair(video: Path | None, start: int, size: tuple[int, int]) -> np.ndarray:
    """Return two frames of a video, or of a texture that moves by (2, 1) pixels, uint8 (2, height, width, 3)."""
    if video is None:
        width, height = size
        noise = np.random.default_rng(0).integers(256, size=(height // 10, width // 10, 3), dtype=np.uint8)
        texture = cv2.resize(noise, size, interpolation=cv2.INTER_CUBIC)
        return np.stack([texture, np.roll(texture, (1, 2), (0, 1))])

    with av.open(str(video)) as container:
        frames = [frame.to_ndarray(format="rgb24") for frame in islice(container.decode(video=0), start, start + 2)]
    if len(frames) < 2:
        raise SystemExit(f"{video} has no frame {start + 1}; pass a lower --start")
    return np.stack([cv2.resize(frame, size) for frame in frames])


def run_torchvision(recipe: RaftRecipe, frames: np.ndarray) -> Measurement:
    """Call torchvision's model, in its default memory layout."""
    model = Raft(recipe.model, recipe.weights).model.to(memory_format=torch.contiguous_format)
    images = torch.from_numpy(frames).permute(0, 3, 1, 2).float() / 127.5 - 1
    with torch.inference_mode():
        model(*images[..., :MIN_SIDE, :MIN_SIDE].split(1), 1)  # warm-up
        start = time.process_time()
        flow = model(*images.split(1), recipe.iterations)[-1]
    return {"seconds": time.process_time() - start, "peak_gb": peak_gb()}, flow.numpy()


def run_pipeline(recipe: RaftRecipe, frames: np.ndarray) -> Measurement:
    """Encode each frame and match the two, as a job does."""
    backend = recipe.load(Machine())
    backend.pairs(*np.split(frames[:, :MIN_SIDE, :MIN_SIDE], 2))  # warm-up
    start = time.process_time()
    first = backend.encode(frames[:1])
    encoded = time.process_time()
    flow = backend.match(first, backend.encode(frames[1:]))
    end = time.process_time()
    return {"seconds": end - start, "seconds_in_video": end - encoded, "peak_gb": peak_gb()}, flow


def peak_gb() -> float:
    """Return the peak resident memory of this process."""
    unit = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit / 1e9


def in_new_process(run: Callable[..., Measurement], recipe: RaftRecipe, frames: np.ndarray) -> Measurement:
    """Measure in a child of an empty server. A child of this process would inherit its peak memory."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload([])
    with ProcessPoolExecutor(1, context) as pool:
        return pool.submit(run, recipe, frames).result()


def medians(rounds: list[Costs]) -> Costs:
    return {name: round(median(costs[name] for costs in rounds), 3) for name in rounds[0]}


def compare(recipe: RaftRecipe, frames: np.ndarray, rounds: int) -> dict[str, Any]:
    """Return both sides' median costs, the median ratios of their times, and the difference of their flow."""
    theirs, ours, ratios = [], [], []
    for _ in range(rounds):
        baseline, expected = in_new_process(run_torchvision, recipe, frames)
        costs, flow = in_new_process(run_pipeline, recipe, frames)
        theirs.append(baseline)
        ours.append(costs)
        ratios.append(
            {
                "times_as_fast": round(baseline["seconds"] / costs["seconds"], 3),
                "times_as_fast_in_video": round(baseline["seconds"] / costs["seconds_in_video"], 3),
            }
        )

    difference = np.linalg.norm(flow - expected, axis=1)
    return {
        "torchvision": medians(theirs),
        "pipeline": medians(ours),
        **medians(ratios),
        "of_each_round": ratios,
        "mean_difference_px": float(difference.mean()),
        "largest_difference_px": float(difference.max()),
        "largest_component_px": float(np.abs(expected).max()),
    }


def measure_alone(recipe: RaftRecipe, frames: np.ndarray, rounds: int) -> dict[str, Any]:
    return {"pipeline": medians([in_new_process(run_pipeline, recipe, frames)[0] for _ in range(rounds)])}


def resolve_recipe(model: str, weights: Path | None, folder: Path) -> Any:
    """Return the recipe for a checkpoint, or for random weights that are saved in `folder`."""
    if weights is None:
        torch.manual_seed(0)
        weights = folder / f"raft-{model}-random.pth"
        torch.save(Raft(model).model.state_dict(), weights)
    context = Context("bench", (weights.parent,), {"frames": FramesRecipe()})
    return FlowRecipe.resolve({"backend": "raft", "model": model, "weights": weights.name}, context)


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--weights", type=Path, help="checkpoint from torchvision or from the RAFT authors")
    parser.add_argument("--model", choices=["small", "large"], default="small")
    parser.add_argument("--video", type=Path, help="footage to take the pair from")
    parser.add_argument("--start", type=int, default=0, help="index of the pair's first frame")
    parser.add_argument("--rounds", type=int, default=3)
    heights: dict[str, Any] = {"type": int, "nargs": "*", "choices": SIZES}
    parser.add_argument("--compared", **heights, default=[240, 480, 720, 1080], help="heights with torchvision")
    parser.add_argument("--alone", **heights, default=[2160], help="heights to run once, without torchvision")
    args = parser.parse_args()
    restart_with_huge_pages()
    set_num_threads(1)

    rows = []
    with tempfile.TemporaryDirectory() as folder:
        recipe = resolve_recipe(args.model, args.weights, Path(folder))
        for size in (SIZES[height] for height in args.compared):
            rows.append({"size": size, **compare(recipe, frame_pair(args.video, args.start, size), args.rounds)})

        first, second = frame_pair(args.video, args.start, FULL_HD)
        cut = np.stack([first, second[::-1, ::-1]])
        rows.append({"size": FULL_HD, "scene_cut": True, **measure_alone(recipe, cut, args.rounds)})
        for size in (SIZES[height] for height in args.alone):
            rows.append({"size": size, **measure_alone(recipe, frame_pair(args.video, args.start, size), 1)})

    result = {
        "model": args.model,
        "weights": args.weights.name if args.weights else "random",
        "footage": f"{args.video.name}, from frame {args.start}" if args.video else "synthetic",
        "rounds": args.rounds,
        "rows": rows,
    }
    save(f"raft_{args.model}", result)
    print(json.dumps(result, indent=1))


if __name__ == "__main__":
    main()
