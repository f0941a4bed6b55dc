"""The CPU time of an item of `Bags` in a later epoch, against loading its `.npy` file and pooling it."""

from collections.abc import Callable
from pathlib import Path
from statistics import median

import numpy as np

from bench.support.scale_clips import cpu_seconds, write_project
from bench.support.scale_runs import run_command
from features.extract.clips.segments import average_segments

VIDEOS, CLIPS, CHANNELS, ROUNDS = 8, 480, 2048, 7  # UCF-Crime's mean length, with ten crops


def measure_bags(folder: Path) -> dict[str, float]:
    """Import ten-crop features into an empty folder. Return the milliseconds per item, and the median `ratio`."""
    from features.torch import Bags

    paths = write_project(folder, CHANNELS, VIDEOS, CLIPS)
    run_command(folder, "run", "--cores", "1")
    bags = Bags(folder / "store", "ucf_crime")

    def from_npy(number: int) -> np.ndarray:
        return average_segments(np.load(paths[number]))

    def epoch(read: Callable[[int], object]) -> float:
        return 1000 * cpu_seconds(lambda: [read(number) is None for number in range(VIDEOS)]) / VIDEOS

    first = epoch(bags.__getitem__)
    assert all(np.array_equal(bags[number]["features"], from_npy(number)) for number in range(VIDEOS))
    rounds = [(epoch(bags.__getitem__), epoch(from_npy)) for _ in range(ROUNDS)]
    later, plain = map(median, zip(*rounds, strict=True))
    ratio = median(ours / theirs for ours, theirs in rounds)
    return {"first_epoch_ms": first, "later_epoch_ms": later, "plain_ms": plain, "ratio": ratio}
