"""CPU time of a shuffled training sample in each storage format: `python -m bench.window_reads`.

Each kind of sample is read from 330 videos (`support/loading_data.py`), by a shuffling `DataLoader` without workers
or batches, from the page cache. `zarr`, `hdf5` and `unpacked` use `features.torch`. `npy` and `h5py` are plain datasets
that keep every file open: memory maps of the physical values, and the HDF5 files without a chunk cache. All must return
the same values. Each variant has its own process and caches; they take turns, and results are medians of the rounds.

first_ms    CPU ms for a video's first sample in a process: opening its files, and pooling a bag, but not unpacking
sample_ms   CPU ms per sample once the caches are full. `Bags` then has its segments; the plain datasets pool again
over_npy    that time / the time of `npy` in the same round; `over_zarr` likewise
workers_mb  growth of the private memory of the larger of two loader workers, after each quarter of an epoch of objects
bag_memory  peak traced memory of a `Bags` item / the size of its video's 2,000 clips

Needs Linux, external data (docs/development/testing.md), and 3 GB in `TMPDIR`.
Writes bench/results/window_reads.json.
"""

import multiprocessing
import resource
import tempfile
import time
import tracemalloc
import zlib
from contextlib import ExitStack
from functools import cache, partial
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import h5py
import numpy as np
import torch
from torch.utils.data import DataLoader, Dataset, RandomSampler

from bench.large_store import private_bytes
from bench.support.loading_data import DISTINCT_VIDEOS, FILES, VIDEOS, artifact_path, write_videos
from bench.support.machine import save, shared
from features.extract.clips.segments import average_segments
from features.extract.clips.table import ClipRows, ClipsWriter
from features.models.base import Features
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.artifact import Artifact, open_writer
from features.torch import Bags, Windows

VARIANTS = ("npy", "zarr", "hdf5", "unpacked", "h5py")
WARM_ROUNDS, ROUNDS = 4, 5


class Sample(NamedTuple):
    """A window of `length` frames, or a bag if that is None. A round reads `count` of them."""

    kinds: tuple[str, ...]
    length: int | None
    count: int


SAMPLES = {
    "poses": Sample(("poses", "tracks"), 24, 1500),
    "objects": Sample(("objects",), 16, 400),
    "cubes": Sample(("cubes",), 1, 300),
    "flow": Sample(("flow",), 5, 50),
    "clips": Sample(("clips",), 16, 900),
    "bags": Sample(("clips",), None, 20),
}


class Corpus(NamedTuple):
    """The files of one kind of sample, with each video's number of frames."""

    folder: Path
    sample: Sample
    frames: tuple[int, ...]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    shared("data", needs=FILES)
    rows = []
    workers = {}
    for name, sample in SAMPLES.items():
        with tempfile.TemporaryDirectory() as folder:
            corpus = write_corpus(Path(folder), sample)
            for variant, result in compare(corpus).items():
                rows.append({"sample": name, "variant": variant, **result})
                print(rows[-1], flush=True)
            if name == "objects":
                workers = {variant: worker_memory(corpus, variant) for variant in ("zarr", "hdf5", "unpacked")}

    memory = {"workers_mb": workers, "bag_memory": bag_memory()}
    print(memory)
    print(f"saved {save('window_reads', {'videos': VIDEOS, 'rows': rows, **memory})}")


def write_corpus(folder: Path, sample: Sample) -> Corpus:
    """Write and unpack the files of every variant."""
    for kind in sample.kinds:
        frames = write_videos(folder, kind)
    for video, kind in product(range(DISTINCT_VIDEOS), sample.kinds):
        with UnpackedArtifact(artifact_path(folder, video, kind, "zarr"), folder / "unpacked") as artifact:
            for name in artifact.names:
                artifact[name][:0]
    return Corpus(folder, sample, tuple(frames))


def compare(corpus: Corpus) -> dict[str, dict[str, float]]:
    """Measure all variants on the same samples."""
    context = multiprocessing.get_context("fork")
    with ExitStack() as stack:
        pools = {variant: stack.enter_context(context.Pool(1, prepare_process)) for variant in VARIANTS}

        def in_turn(function: Any, *arguments: Any) -> dict[str, Any]:
            return {variant: pool.apply(function, (corpus, variant, *arguments)) for variant, pool in pools.items()}

        first = in_turn(time_first_samples)
        rounds = [in_turn(time_round, seed) for seed in range(WARM_ROUNDS + ROUNDS)][WARM_ROUNDS:]
        checksums = in_turn(checksum)
    assert len(set(checksums.values())) == 1, checksums

    times = {variant: np.array([each[variant] for each in rounds]) for variant in VARIANTS}
    return {
        variant: {
            "first_ms": round(first[variant], 2),
            "sample_ms": round(float(np.median(times[variant])), 3),
            "over_npy": round(float(np.median(times[variant] / times["npy"])), 2),
            "over_zarr": round(float(np.median(times[variant] / times["zarr"])), 2),
        }
        for variant in VARIANTS
    }


def prepare_process() -> None:
    """Use one thread, and let the plain datasets keep all their files open."""
    torch.set_num_threads(1)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


class PlainDataset(Dataset[dict[str, Any]]):
    """The same features from `.npy` memory maps or with h5py, without labels, timestamps or frame numbers."""

    def __init__(self, corpus: Corpus, variant: str) -> None:
        self.folder = corpus.folder
        self.sample = corpus.sample
        self.starts = sample_starts(corpus)
        self.names = {
            kind: [path.suffixes[1][1:] for path in self.folder.glob(f"0.{kind}.*.npy")] for kind in self.sample.kinds
        }
        self.open = cache(self._open_npy if variant == "npy" else self._open_h5py)

    def _open_npy(self, video: int, kind: str) -> dict[str, Any]:
        # Slices of a plain view are cheaper than those of `np.memmap`.
        return {name: np.asarray(np.load(self.folder / f"{video}.{kind}.{name}.npy", "r")) for name in self.names[kind]}

    def _open_h5py(self, video: int, kind: str) -> dict[str, Any]:
        file = h5py.File(artifact_path(self.folder, video, kind, "hdf5"), "r", locking=False, rdcc_nbytes=0)
        return {name: file[name] for name in self.names[kind]}

    def __len__(self) -> int:
        return len(self.starts)

    def __getitem__(self, number: int) -> dict[str, Any]:
        video, start = self.starts[number]
        if self.sample.length is None:
            return {"features": torch.from_numpy(average_segments(self.open(video, "clips")["features"]))}
        stop = start + self.sample.length
        return {kind: read_window(self.open(video, kind), start, stop) for kind in self.sample.kinds}


def read_window(arrays: dict[str, Any], start: int, stop: int) -> Any:
    """Read the rows of a range of frames."""
    if "flow" in arrays:
        return read_tensor(arrays["flow"], start, stop)
    if "frame_offsets" in arrays:
        rows = arrays["frame_offsets"][start : stop + 1]
    else:
        rows = np.searchsorted(arrays["start"][:], (start, stop))
    return {name: read_tensor(array, rows[0], rows[-1]) for name, array in arrays.items() if name != "frame_offsets"}


def read_tensor(array: Any, start: int, stop: int) -> torch.Tensor:
    """Read rows into new memory, in physical units."""
    values = array[start:stop]
    if values.dtype == np.int16:
        values = values * np.float32(array.attrs["scale_factor"])
    return torch.from_numpy(values if values.flags.writeable else values.copy())


def sample_starts(corpus: Corpus) -> list[tuple[int, int]]:
    """Return the video and the first frame of each sample."""
    starts = []
    for video, frames in enumerate(corpus.frames):
        length = corpus.sample.length or frames
        starts += [(video, start) for start in range(0, frames - length + 1, length)]
    return starts


@cache
def open_dataset(corpus: Corpus, variant: str) -> Any:
    """Create a variant's dataset, once in each process."""
    if variant in ("npy", "h5py"):
        return PlainDataset(corpus, variant)

    file_format = "hdf5" if variant == "hdf5" else "zarr"
    videos = [
        Features(str(video), frames, 480, 856, "train", partial(open_artifact, corpus.folder, file_format, video))
        for video, frames in enumerate(corpus.frames)
    ]
    unpacked = corpus.folder / "unpacked" if variant == "unpacked" else None
    if corpus.sample.length is None:
        return Bags(videos, "clips", unpacked=unpacked)
    return Windows(videos, corpus.sample.kinds, length=corpus.sample.length, unpacked=unpacked)


def open_artifact(folder: Path, file_format: str, video: int, kind: str) -> Artifact:
    """Open one feature of a video."""
    return Artifact(artifact_path(folder, video, kind, file_format))


def shuffled_loader(dataset: Any, count: int, seed: int) -> DataLoader[Any]:
    """Return a loader of `count` samples. They are not collated, since that shared cost would hide differences."""
    sampler = RandomSampler(dataset, num_samples=count, generator=torch.Generator().manual_seed(seed))
    return DataLoader(dataset, batch_size=None, sampler=list(sampler), collate_fn=lambda item: item)


def time_first_samples(corpus: Corpus, variant: str) -> float:
    """Return the CPU ms per video of reading its first sample."""
    dataset = open_dataset(corpus, variant)
    numbers = [number for number, (_, start) in enumerate(sample_starts(corpus)) if start == 0]
    started = time.process_time()
    for number in numbers:
        dataset[number]
    return 1000 * (time.process_time() - started) / len(numbers)


def time_round(corpus: Corpus, variant: str, seed: int) -> float:
    """Return the CPU ms per shuffled sample."""
    loader = shuffled_loader(open_dataset(corpus, variant), corpus.sample.count, seed)
    started = time.process_time()
    count = sum(1 for _ in loader)
    return 1000 * (time.process_time() - started) / count


def checksum(corpus: Corpus, variant: str) -> int:
    """Return the CRC-32 of the features of some samples."""
    crc = 0
    for item in shuffled_loader(open_dataset(corpus, variant), 50, seed=0):
        for kind in corpus.sample.kinds if corpus.sample.length else ["features"]:
            columns = item[kind] if isinstance(item[kind], dict) else {kind: item[kind]}
            for name in sorted(columns.keys() - {"frame"}):
                crc = zlib.crc32(columns[name].numpy().tobytes(), crc)
    return crc


def worker_memory(corpus: Corpus, variant: str) -> list[int]:
    """Return the growth of the larger of two workers in MB, after each quarter of an epoch."""
    context = multiprocessing.get_context("forkserver")  # a fork of this process would reuse its freed memory
    loader = DataLoader(
        open_dataset(corpus, variant),
        batch_size=8,
        shuffle=True,
        num_workers=2,
        collate_fn=measure_worker,
        multiprocessing_context=context,
    )
    sizes = np.array(list(loader))
    return [round((quarter.max() - sizes[0]) / 1e6) for quarter in np.array_split(sizes, 4)]


def measure_worker(batch: list[Any]) -> int:
    """Replace a batch with the private memory of its worker."""
    return private_bytes()


def bag_memory() -> float:
    """Return the peak memory of a `Bags` item, as a fraction of its video's clips."""
    values = np.ones((2000, 10, 2048), np.float32)
    starts = 16 * np.arange(len(values))
    with tempfile.TemporaryDirectory() as folder:
        with artifact_path(Path(folder), 0, "clips", "zarr").open("wb") as file:
            out = open_writer(file, "zarr", "", "clips", {})
            ClipsWriter(out, *values.shape[1:]).add(ClipRows(values, starts, starts + 16, np.full(len(values), 16)))
            out.close()
        bags = open_dataset(Corpus(Path(folder), SAMPLES["bags"], (16 * len(values),)), "zarr")

        tracemalloc.start()
        bags[0]
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
    return round(peak / values.nbytes, 3)


if __name__ == "__main__":
    main()
