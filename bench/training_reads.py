"""Throughput of random flow windows for training, against other storage formats with the same values.

    python -m bench.training_reads STORE DATASET [--workers 0 2 4]

A window is 5 frames of float32. Each variant reads every window once, in batches of 8 and in its own order. The whole
epoch counts, with the start of workers and the filling of shuffle buffers. Results are windows per CPU second, workers
included. The variants are interleaved and the best round counts. LitData and WebDataset, which are measured if they are
installed, store precut windows; the store and the memory maps can read any window. "unpacked" is the store with
`Windows(unpacked=FOLDER)` after unpacking, which is timed separately. "raw" returns 16-bit integers, as with
`raw=True`, so it moves half the bytes of the others.

Writes bench/results/training_reads.json.
"""

import argparse
import resource
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch.utils.data import DataLoader, Dataset

from bench.machine import save
from features.torch import Shuffled, Windows

LENGTH, BATCH = 5, 8
ROUNDS, WORKERS = 3, (0, 2, 4)
Loader = Callable[[int], Iterator[Any]]


class Flow(Dataset[torch.Tensor]):
    """Only the flow of each window, so that all variants return the same data."""

    def __init__(self, windows: Windows) -> None:
        self.windows = windows

    def __len__(self) -> int:
        return len(self.windows)

    def __getitem__(self, number: int) -> torch.Tensor:
        return self.windows[number]["flow"]


class MemoryMaps(Dataset[torch.Tensor]):
    """Memory-mapped `.npy` files, one per video."""

    def __init__(self, files: list[Path]) -> None:
        self.files = files
        self.opened: dict[int, np.ndarray] = {}
        self.places = [
            (row, start)
            for row, file in enumerate(files)
            for start in range(0, len(np.load(file, "r")) - LENGTH + 1, LENGTH)
        ]

    def __len__(self) -> int:
        return len(self.places)

    def __getitem__(self, number: int) -> torch.Tensor:
        row, start = self.places[number]
        if row not in self.opened:
            self.opened[row] = np.load(self.files[row], "r")
        return torch.from_numpy(np.array(self.opened[row][start : start + LENGTH]))


def shuffled_batches(dataset: Any, workers: int) -> Iterator[Any]:
    """Return an iterator over shuffled batches."""
    return iter(DataLoader(dataset, BATCH, sampler=Shuffled(len(dataset)), num_workers=workers))


def litdata_sample(windows: Flow, number: int) -> dict[str, np.ndarray]:
    """Return a window as a LitData sample."""
    return {"flow": windows[number].numpy()}


def unpack(windows: Windows) -> dict[str, float]:
    """Unpack all videos and return the time and disk space used."""
    start = cpu_seconds()
    for row in range(len(windows.videos)):
        windows.window(row, 0)
    size = sum(file.stat().st_size for file in Path(windows.unpacked or "").rglob("*.npy"))
    return {"seconds": cpu_seconds() - start, "megabytes": size / 1e6}


def prepare_loaders(windows: Windows, plain: Windows, raw: Windows, folder: Path) -> dict[str, Loader]:
    """Write the files of every variant and return their loaders."""
    flow = Flow(windows)
    files = []
    for row, video in enumerate(windows.videos):
        files.append(folder / f"{row}.npy")
        parts = [windows.window(row, start)["flow"] for start in range(0, video.frames - LENGTH + 1, LENGTH)]
        np.save(files[-1], np.concatenate(parts))
    loaders: dict[str, Loader] = {
        "store": partial(shuffled_batches, flow),
        "store, unpacked": partial(shuffled_batches, Flow(plain)),
        "store, unpacked and raw": partial(shuffled_batches, Flow(raw)),
        ".npy memory maps": partial(shuffled_batches, MemoryMaps(files)),
    }
    for name, prepare in {"LitData": litdata_loader, "WebDataset": webdataset_loader}.items():
        if find_spec(name.lower()):
            loaders[name] = prepare(flow, folder)
        else:
            print(f"{name} is not measured; pip install {name.lower()}")
    return loaders


def litdata_loader(flow: Flow, folder: Path) -> Loader:
    """Write the windows as LitData chunks and return their loader."""
    litdata = import_module("litdata")
    litdata.optimize(
        partial(litdata_sample, flow), list(range(len(flow))), str(folder / "lit"), chunk_bytes="64MB", num_workers=1
    )

    def batches(workers: int) -> Iterator[Any]:
        dataset = litdata.StreamingDataset(str(folder / "lit"), shuffle=True)
        return (batch["flow"] for batch in litdata.StreamingDataLoader(dataset, batch_size=BATCH, num_workers=workers))

    return batches


def webdataset_loader(flow: Flow, folder: Path) -> Loader:
    """Write the windows as WebDataset shards and return their loader."""
    webdataset = import_module("webdataset")
    with webdataset.ShardWriter(str(folder / "%03d.tar"), maxcount=20, verbose=0) as shards:
        for number in range(len(flow)):
            shards.write({"__key__": f"{number:06}", "flow.npy": flow[number].numpy()})
    tars = sorted(map(str, folder.glob("*.tar")))

    def batches(workers: int) -> Iterator[Any]:
        dataset = webdataset.WebDataset(tars, shardshuffle=len(tars), seed=0).shuffle(20).decode().to_tuple("flow.npy")
        return (batch for (batch,) in DataLoader(dataset, BATCH, num_workers=workers))

    return batches


def cpu_seconds() -> float:
    """Return the CPU time of this process and of the workers that have ended."""
    return float(time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]))


def measure_rate(loader: Loader, workers: int, windows: int) -> float:
    """Return the windows per CPU second of one epoch. Exits unless it has `windows` windows."""
    start = cpu_seconds()
    count = sum(map(len, loader(workers)))
    if count != windows:
        raise SystemExit(f"a loader returned {count} of {windows} windows")
    return count / (cpu_seconds() - start)


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("store")
    parser.add_argument("dataset")
    parser.add_argument("--workers", type=int, nargs="+", default=WORKERS)
    args = parser.parse_args()
    results: dict[str, dict[str, float]] = {}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        plain = Windows(args.store, args.dataset, ["flow"], length=LENGTH, unpacked=folder / "unpacked")
        unpacking = unpack(plain)
        raw = Windows(args.store, args.dataset, ["flow"], length=LENGTH, unpacked=folder / "unpacked", raw=True)
        unpack(raw)
        variants = prepare_loaders(Windows(args.store, args.dataset, ["flow"], length=LENGTH), plain, raw, folder)
        for workers in args.workers:
            rounds = [
                {variant: measure_rate(loader, workers, len(plain)) for variant, loader in variants.items()}
                for _ in range(ROUNDS)
            ]
            best = results[f"{workers} workers"] = {
                variant: max(each[variant] for each in rounds) for variant in variants
            }
            print(workers, "workers:", ", ".join(f"{variant} {speed:.0f}/s" for variant, speed in best.items()))
    save("training_reads", {"windows_per_cpu_second": results, "unpacking": unpacking})


if __name__ == "__main__":
    main()
