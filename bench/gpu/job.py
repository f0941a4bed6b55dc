"""A feature's job without a plan: the product's extraction, slots, threads and retries, on given videos."""

import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Lock
from typing import Any

from bench.gpu.inputs import Footage, shipped_entry, untrained_entry
from bench.gpu.settings import Settings
from features.config.corrections import Timing
from features.config.keys import video_keys
from features.config.resolve import resolve
from features.config.schema import Config, read_config
from features.datasets.base import Video
from features.pipeline.estimates import costs, gpu
from features.pipeline.steps.extract import ExtractionJob
from features.pipeline.steps.extraction.video import Extraction
from features.pipeline.steps.extraction.worker_pool import WorkerPool
from features.store.store import Store
from features.utils.process.system import usable_cores


def chain_features(settings: Settings, feature: str, **options: Any) -> dict[str, Any]:
    """Return the `features` of a config for one stage of `chain`. It stores no frames, so the stage decodes."""
    features = {"frames": {"max_side": shipped_entry("frames").get("max_side")}}
    if feature == "poses":
        features["boxes"] = untrained_entry(settings, "boxes")
    return features | {feature: untrained_entry(settings, feature) | options}


def new_config(settings: Settings, features: dict[str, Any]) -> Config:
    """Return a config with an empty store."""
    folder = Path(tempfile.mkdtemp(dir=settings.folder))
    paths = {"root": settings.folder, "store": folder / "store", "work": folder / "work"}
    return read_config({**paths, "device": settings.device, "features": features})


def requested_cores(settings: Settings, config: Config, feature: str) -> int:
    """Return the cores that a first run's job requests on a cluster, as far as this machine has them."""
    if settings.cores:
        return settings.cores
    if not settings.on_gpu:
        return 1
    recipe = resolve(config, "folder").feature(feature)
    width, height = settings.sizes.frames["480p"]
    megapixels = width * height / 1e6
    decoding = costs.decoding_seconds("h264", megapixels) + costs.TO_RGB * megapixels
    host = decoding + gpu.host_seconds(recipe, height, width)
    return min(int(gpu.feeding_cores(host, gpu.network_seconds(recipe, height, width))), usable_cores())


class StandingJob(ExtractionJob):
    """A job with one video per core, whose threads outlive a batch.

    cuDNN plans its convolutions once per thread. A real job spreads that over minutes, and a timing has only seconds.
    """

    def __init__(self, config: Config, feature: str, cores: int) -> None:
        self.work = Extraction(config, resolve(config, "folder"), feature, threads=cores)
        slots = 1 if self.work.machine.device == "cpu" else cores
        self.workers = WorkerPool(slots)
        self.work.decoding = cores // slots

        self._kind = self.work.recipe.kind
        self._lock = Lock()
        self._threads = ThreadPoolExecutor(slots)

    def write(self, video: Footage, store: Store, progress: Callable[[int], None] = lambda frames: None) -> None:
        """Compute a video. If the GPU runs out of memory, the batch is halved."""
        source = Video(video.path.stem, video.path, "train")

        def attempt() -> int:
            with self.workers.slot():
                return self.work.write(source, video.index, store, progress)

        self._retry_on_oom(attempt)

    def write_all(self, videos: Sequence[Footage], folder: Path) -> None:
        """Compute each video into a store of its own in `folder`, since copies of a video have the same key."""

        def write_row(row: int) -> None:
            self.write(videos[row], Store(folder / str(row), create=True))

        list(self._threads.map(write_row, range(len(videos))))

    def key(self, video: Footage) -> str:
        return video_keys(self.work.stages, video.index.digest, {}, Timing.of(video.index))[self.work.name]

    def close(self) -> None:
        """Unload the network."""
        self._threads.shutdown()
        vars(self.work).pop("extractor", None)


def store_boxes(config: Config, videos: Sequence[Footage], cores: int) -> dict[Path, list[Any]]:
    """Store the boxes that `poses` reads. Return them too: for each video's path, the corners (k, 4) in each frame."""
    job = StandingJob(config, "boxes", cores)
    boxes = {}
    for video in videos:
        job.write(video, job.work.store)
        with job.work.store.open("boxes", job.key(video)) as artifact:
            table = artifact.table("boxes")
            boxes[video.path] = [table.frame(number)[:, :4].copy() for number in range(table.frames)]
    job.close()
    return boxes
