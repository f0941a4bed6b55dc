"""Speed and accuracy of the TV-L1 variants `tsn` and `denseflow`, against OpenCV's CPU code.

    python -m bench.tvl1

videos   CPU time on one thread, and the mean endpoint difference, on evenly spaced pairs of real videos in three sizes.
         The variants take turns on each pair, so background load affects all of them
plaza    the mean endpoint error against the ground truth, on three noisy pairs
threads  wall time of the backend on two threads against one. Two processes show what the machine allows
command  wall time of `features run` on one video, including start-up, compiling, decoding and storing, against
         OpenCV's bare calls. Those are timed on every 20th pair

Needs two free cores and external data (docs/development/testing.md). Writes bench/results/tvl1.json.
"""

import json
import multiprocessing
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from importlib.metadata import version
from pathlib import Path
from statistics import median
from typing import Any

import av
import cv2
import numpy as np

from bench.commands import COMMAND
from bench.support.machine import restart_with_huge_pages, save, shared
from features.extract.feature import Machine
from features.extract.flow.tvl1 import Tvl1Backend, Tvl1Recipe
from features.extract.frames.recipe import FramesRecipe
from features.plaza.dataset import Plaza

WHOLE_VIDEO = "events/videos/ucf_robbery3.mp4"
VIDEOS = {
    "UCF-Crime": [
        WHOLE_VIDEO,
        "events/videos/ucf_fighting2.mp4",
        "events/videos/ucf_vandalism2.mp4",
        "ucf_crime/videos/arrest01.mp4",
    ],
    "CDnet highway": ["events/videos/cdnet_highway.mp4"],
    "Avenue": ["avenue_gt/videos/training_12.avi"],
    "ShanghaiTech": ["shanghaitech_video_01_002/01_002.avi"],
}
PAIRS_PER_VIDEO = 4
PLAZA_FRAMES, PLAZA_NOISE, MOVING_PX = (5, 15, 25), 3, 0.5  # as in tests/extract/flow/test_flow_truth.py
Backends = Mapping[str, Tvl1Backend]
Pair = tuple[np.ndarray, np.ndarray]  # RGB, each uint8 (1, height, width, 3)


def read_pairs(path: Path, count: int | None = None) -> list[Pair]:
    """Return the middle pairs of `count` equal parts of a video, or all its pairs."""
    with av.open(str(path)) as video:
        frames = list(video.decode(video=0))
    total = len(frames) - 1
    starts = [int((part + 0.5) * total / count) for part in range(count)] if count else range(total)
    return [tuple(frame.to_ndarray(format="rgb24")[None] for frame in frames[start : start + 2]) for start in starts]


def wall_seconds(work: Callable[[], object]) -> float:
    start = time.perf_counter()
    work()
    return time.perf_counter() - start


def compare(backends: Backends, pairs: Sequence[Pair]) -> dict[str, Any]:
    """Return each variant's speed, and its difference from OpenCV."""
    seconds, differences = dict.fromkeys(backends, 0.0), {name: [] for name in backends}
    for pair in pairs:
        flows = {}
        for name, backend in backends.items():
            start = time.process_time()
            flows[name] = backend.pairs(*pair)[0]
            seconds[name] += time.process_time() - start
            differences[name].append(np.hypot(*(flows[name] - flows["opencv"])))
    _, height, width, _ = pairs[0][0].shape
    variants = {
        name: {
            "seconds_per_megapixel": round(seconds[name] / (len(pairs) * height * width / 1e6), 3),
            "times_as_fast": round(seconds["opencv"] / seconds[name], 1),
            "difference_px": round(float(np.mean(differences[name])), 3),
            "median_difference_px": round(float(np.median(differences[name])), 3),
            "difference_of_each_pair_px": [round(float(each.mean()), 3) for each in differences[name]],
        }
        for name in backends
    }
    return {"size": [width, height], "pairs": len(pairs), **variants}


def plaza_error(backend: Tvl1Backend, truth: Any) -> dict[str, float]:
    """Return the mean endpoint error on all pixels and on moving ones."""

    def noisy(number: int) -> np.ndarray:
        image = truth.image(number)
        noise = np.random.default_rng(number).normal(0, PLAZA_NOISE, image.shape)
        return np.clip(image + noise, 0, 255).astype(np.uint8)[None]

    everywhere, moving = [], []
    for number in PLAZA_FRAMES:
        expected, valid = truth.flow(number)
        error = np.hypot(*(backend.pairs(noisy(number), noisy(number + 1))[0] - expected))
        everywhere.append(error[valid].mean())
        moving.append(error[valid & (np.hypot(*expected) > MOVING_PX)].mean())
    return {"all_px": round(float(np.mean(everywhere)), 3), "moving_px": round(float(np.mean(moving)), 3)}


def thread_gain(backend: Tvl1Backend, pairs: Sequence[Pair]) -> dict[str, Any]:
    """Return how many times as fast the backend's pool is with two threads, in interleaved rounds."""

    def on_threads(threads: int, chosen: Sequence[Pair] = pairs) -> None:
        cv2.setNumThreads(threads)
        for _ in backend.in_order(partial(backend.pairs, *pair) for pair in chosen):
            pass
        cv2.setNumThreads(1)

    def in_two_processes() -> None:
        child = multiprocessing.get_context("fork").Process(target=on_threads, args=(1, pairs[::2]))
        child.start()
        on_threads(1, pairs[1::2])
        child.join()

    ways = partial(on_threads, 1), partial(on_threads, 2), in_two_processes
    rounds = [[wall_seconds(way) for way in ways] for _ in range(5)]
    ratios = [round(one / two, 2) for one, two, _ in rounds]
    limit = round(median(one / processes for one, _, processes in rounds), 2)
    return {"times_as_fast": median(ratios), "of_each_round": ratios, "two_processes": limit}


def command_seconds(video: Path, cores: int) -> float:
    """Time `features run` with `variant: tsn` in a new project."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "videos").mkdir()
        Path(folder, "videos", video.name).symlink_to(video)
        command = [sys.executable, "-c", COMMAND, "run", "videos", "--cores", str(cores)]
        command += ["--config", "flow=tvl1", "flow.variant=tsn"]
        return wall_seconds(partial(subprocess.run, command, cwd=folder, check=True, stdout=subprocess.DEVNULL))


def compare_command(opencv: Tvl1Backend, video: Path) -> dict[str, Any]:
    """Return the seconds of the whole command, and of OpenCV's calls alone."""
    pairs = read_pairs(video)
    sample = pairs[10::20]
    bare = wall_seconds(lambda: [opencv.pairs(*pair) for pair in sample]) * len(pairs) / len(sample)
    one, two = command_seconds(video, 1), command_seconds(video, 2)
    seconds = {"opencv": round(bare), "one_core": round(one, 1), "two_cores": round(two, 1)}
    return {"pairs": len(pairs), "seconds": seconds, "times_as_fast": round(bare / one, 1)}


def main() -> None:
    """Run the benchmark, then print and save the results."""
    data = shared("data", needs=[path for paths in VIDEOS.values() for path in paths])
    restart_with_huge_pages()
    cv2.setNumThreads(1)
    recipes = {name: Tvl1Recipe(frames=FramesRecipe(), variant=name) for name in ("opencv", "tsn", "denseflow")}
    loading = wall_seconds(partial(recipes["tsn"].load, Machine()))
    backends = {name: recipe.load(Machine()) for name, recipe in recipes.items()}
    with tempfile.TemporaryDirectory() as folder:
        truth = Plaza(None, Path(folder), clips=1, frames=40).truth("test/1")
        plaza = {name: plaza_error(backend, truth) for name, backend in backends.items()}
    result = {
        "numba": version("numba"),
        "compile_seconds": round(loading, 1),
        "videos": {
            name: compare(backends, [pair for path in paths for pair in read_pairs(data / path, PAIRS_PER_VIDEO)])
            for name, paths in VIDEOS.items()
        },
        "plaza": plaza,
        "threads": thread_gain(backends["tsn"], read_pairs(data / WHOLE_VIDEO, 60)),
        "command": compare_command(backends["opencv"], data / WHOLE_VIDEO),
    }
    save("tvl1", result)
    print(json.dumps(result, indent=1))


if __name__ == "__main__":
    main()
