"""Ten-crop features for `bench.scale`: importing them, and reading random clips beyond the cache of `Windows`."""

import hashlib
import json
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

import numpy as np
from numcodecs import Zstd

from bench.commands import UNDER_SNAKEMAKE
from bench.support.machine import shared
from bench.support.scale_runs import CLIP_FRAMES, Results, run_command

VIDEOS, CLIPS = 64, 190  # 1 GB, four times the cache
READS, ROUNDS = 1500, 5
CONFIG = "dataset: ucf_crime\nroot: data\nfeatures: {clips: {backend: import, crop_axis: second}}\n"


def write_project(folder: Path, channels: int, videos: int = VIDEOS, clips: int = CLIPS) -> list[Path]:
    """Write a project whose clips are RTFM's I3D features, each with its own scale so that none is repeated."""
    with np.load(shared("data", "shanghaitech_i3d", "rtfm_tencrop_sample.npz")) as sample:
        real = np.concatenate([array for array in sample.values() if array.shape[1:] == (10, 2048)])[..., :channels]
    random, names = np.random.default_rng(0), [f"Normal_Videos_{number:03}_x264" for number in range(videos)]
    (folder / "data" / "clips").mkdir(parents=True)
    (folder / "config.yaml").write_text(CONFIG)
    listed = [{"name": name, "intervals": [], "frames": clips * CLIP_FRAMES} for name in names]
    (folder / "data" / "test_annotation.json").write_text(json.dumps(listed))
    paths = [folder / "data" / "clips" / f"{name}.npy" for name in names]
    for path in paths:
        scales = random.uniform(0.8, 1.25, (clips, 1, 1)).astype(np.float32)
        np.save(path, real[random.integers(len(real), size=clips)].astype(np.float32) * scales)
    return paths


def cpu_seconds(work: Callable[[], object]) -> float:
    """Return the CPU time of a call in this process."""
    start = time.process_time()
    work()
    return time.process_time() - start


def hash_and_compress(paths: list[Path]) -> None:
    """Do the least that an import must do."""
    for path in paths:
        data = path.read_bytes()
        hashlib.sha256(data).digest()
        Zstd(level=1).encode(data)


def measure_reads(store: Path, paths: list[Path]) -> Results:
    """Return the milliseconds per random clip through `Windows` and from memory-mapped `.npy` files."""
    import torch

    from features.torch import Windows

    windows, random = Windows(store, "ucf_crime", ["clips"], length=CLIP_FRAMES), np.random.default_rng(0)

    def from_npy(number: int) -> torch.Tensor:
        return torch.from_numpy(np.array(np.load(paths[number // CLIPS], mmap_mode="r")[number % CLIPS]))

    def from_store(number: int) -> torch.Tensor:
        return windows[number]["clips"]["features"][0]

    def milliseconds(read: Callable[[int], torch.Tensor]) -> float:
        numbers = random.integers(len(windows), size=READS).tolist()
        return 1000 * cpu_seconds(lambda: [read(number).shape for number in numbers]) / READS

    assert all(torch.equal(from_store(number), from_npy(number)) for number in range(0, len(windows), 97))
    store_ms, npy_ms = zip(*((milliseconds(from_store), milliseconds(from_npy)) for _ in range(ROUNDS)), strict=True)
    return {"ms per clip, Windows": median(store_ms), "ms per clip, np.load": median(npy_ms)}


def measure_clips(folder: Path) -> dict[str, Results]:
    """Measure the import, less that of the same videos with one channel, and then random reads."""
    write_project(folder / "tiny", 1)
    paths = write_project(folder / "full", 2048)
    command = ("run", "--cores", "1")
    fixed, whole = (run_command(folder / name, *command, **UNDER_SNAKEMAKE).seconds for name in ("tiny", "full"))
    floor = cpu_seconds(lambda: hash_and_compress(paths))
    stored = sum(path.stat().st_size for path in (folder / "full" / "store").rglob("*.clips.*"))
    size, reads = sum(path.stat().st_size for path in paths), measure_reads(folder / "full" / "store", paths)
    ratios = {
        "import / hashing and zstd": (whole - fixed) / floor,
        "store / npy bytes": stored / size,
        "random clip, Windows / np.load": reads["ms per clip, Windows"] / reads["ms per clip, np.load"],
    }
    seconds = {"CPU seconds of the import": whole - fixed, "CPU seconds of hashing and zstd": floor}
    return {"ten-crop features": {"GB": size / 1e9, **seconds, **reads}, "ratios": ratios}
