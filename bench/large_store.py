"""Time and memory of a loader on a store of UCF-Crime's size: `python -m bench.large_store`.

1,610 videos have the lengths of UCF-Crime's test videos (`long`), or 40 frames each (`short`). They repeat the DIS flow
of one of its clips: whole fields at 240p, or a corner of 8x8, whose decoding hides no overhead. Zarr and HDF5 are
read by `Windows`. The float32 `.npy` files are memory-mapped, and as many stay open. All must return the same values.

Each measurement is a new process that reads from the page cache. The variants take turns; results are medians.

open_s       CPU seconds to create the dataset
window_ms    CPU ms per random window of five fields, after 500 others have filled the cache of open files
sliding_ms   the same for overlapping windows in sequence
memory_mb    growth of the process's private memory, so without mapped files

Needs Linux, external data (docs/development/testing.md), and 8 GB in a `TMPDIR` with sparse files.
Writes bench/results/large_store.json.
"""

import json
import multiprocessing
import tempfile
import time
from collections.abc import Callable, Sequence
from functools import lru_cache
from itertools import cycle, islice, product
from pathlib import Path
from statistics import median
from typing import Any

import av
import numpy as np
import psutil

from bench.support.loading_data import dis
from bench.support.machine import save, shared
from bench.support.sparse_stores import DATASET, STEPS_PER_PIXEL, SparseVideo, write_sparse
from features.extract.rows import MAX_OPEN_FILES
from features.torch import Windows

VIDEOS, SHORT_FRAMES, FIELDS, LENGTH, WARM, TIMED, ROUNDS = 1610, 40, 8, 5, 500, 300, 3
FORMATS = ("zarr", "hdf5", "npy")
# A window is (video, first frame).
SLIDING = [(0, start) for start in range(SHORT_FRAMES - LENGTH)]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    data = shared("data", "ucf_crime", needs=["test_annotation.json", "videos/arrest.mp4"])
    test = [video["frames"] for video in json.loads((data / "test_annotation.json").read_text())]
    lengths = {"long": list(islice(cycle(test), VIDEOS)), "short": [SHORT_FRAMES] * VIDEOS}
    flow = np.rint(dis(grey_frames(data / "videos/arrest.mp4", 100, FIELDS + 1)) * STEPS_PER_PIXEL) / STEPS_PER_PIXEL
    rows = [*compare(flow, lengths), *compare(flow[..., :8, :8], lengths)]
    for line in (rows[0], *(row.values() for row in rows)):
        print(*(f"{cell:>11}" for cell in line))
    print(f"saved {save('large_store', {'videos': VIDEOS, 'frames': sum(lengths['long']), 'rows': rows})}")


def grey_frames(path: Path, first: int, count: int) -> list[np.ndarray]:
    """Read consecutive frames as uint8 (h, w)."""
    with av.open(str(path)) as container:
        frames = islice(container.decode(video=0), first, first + count)
        return [np.ascontiguousarray(frame.to_ndarray(format="gray")) for frame in frames]


def compare(flow: np.ndarray, lengths: dict[str, list[int]]) -> list[dict[str, Any]]:
    """Write and measure each format for each list of lengths."""
    runs: dict[tuple[str, str], list[dict[str, float]]] = {variant: [] for variant in product(FORMATS, lengths)}
    windows = {name: draw_windows(frames) for name, frames in lengths.items()}
    context = multiprocessing.get_context("forkserver")  # a fork of this process would reuse its freed memory
    context.set_forkserver_preload(["bench.support.sparse_stores", "bench.support.loading_data", "features.torch"])
    with tempfile.TemporaryDirectory() as folder, context.Pool(1, maxtasksperchild=1) as pool:
        for form, name in runs:
            write_sparse(Path(folder, form + name), form, flow, sparse_videos(lengths[name], windows[name] + SLIDING))
        for _, (form, name) in product(range(ROUNDS), runs):
            runs[form, name].append(pool.apply(measure, (Path(folder, form + name), form, windows[name], flow)))
    return [
        {"field": f"{flow.shape[3]}x{flow.shape[2]}", "format": form, "videos": name}
        | {metric: round(median(each[metric] for each in rounds), 3) for metric in rounds[0]}
        for (form, name), rounds in runs.items()
    ]


def draw_windows(lengths: Sequence[int]) -> list[tuple[int, int]]:
    """Draw uniformly from all windows, as a shuffled loader does, so that long videos get more."""
    random, counts = np.random.default_rng(0), np.array(lengths) // LENGTH
    videos = random.choice(len(counts), WARM + TIMED, p=counts / counts.sum())
    return list(zip(videos.tolist(), (LENGTH * random.integers(counts[videos])).tolist(), strict=True))


def sparse_videos(lengths: Sequence[int], windows: Sequence[tuple[int, int]]) -> list[SparseVideo]:
    """Return the videos with the rows that these windows read."""
    rows: list[set[int]] = [set() for _ in lengths]
    for video, start in windows:
        rows[video].update(range(start, start + LENGTH))
    return [SparseVideo(number, frames, sorted(rows[number])) for number, frames in enumerate(lengths)]


def open_reader(folder: Path, form: str) -> Callable[[int, int], np.ndarray]:
    """Create the dataset, and return a function that reads a window of a video."""
    if form != "npy":
        dataset = Windows(folder, DATASET, ["flow"], length=LENGTH)
        return lambda video, start: dataset.window(video, start)["flow"].numpy()
    mapped = lru_cache(MAX_OPEN_FILES)(lambda video: np.load(folder / f"{video}.npy", "r"))
    for video in range(VIDEOS):  # a dataset needs each video's length
        len(mapped(video))
    return lambda video, start: np.array(mapped(video)[start : start + LENGTH])


def measure(folder: Path, form: str, windows: Sequence[tuple[int, int]], flow: np.ndarray) -> dict[str, float]:
    """Measure one variant in this process."""
    memory, started = private_bytes(), time.process_time()
    read = open_reader(folder, form)
    result = {"open_s": time.process_time() - started}
    for video, start in windows[:WARM]:
        assert all(np.array_equal(field, flow[row % len(flow)]) for row, field in enumerate(read(video, start), start))
    for metric, timed in (("window_ms", windows[WARM:]), ("sliding_ms", SLIDING)):
        started = time.process_time()
        for window in timed:
            read(*window)
        result[metric] = 1000 * (time.process_time() - started) / len(timed)
    return result | {"memory_mb": (private_bytes() - memory) / 1e6}


def private_bytes() -> int:
    """Return the resident memory of this process that no file backs."""
    memory = psutil.Process().memory_info()
    return int(memory.rss - memory.shared)


if __name__ == "__main__":
    main()
