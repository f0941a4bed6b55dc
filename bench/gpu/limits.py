"""Two limits of a job: the time to its first batch with cold caches, and 1080p on a card with 8 GB."""

import gc
import os
import pickle
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path

import torch

from bench.gpu.inputs import footage
from bench.gpu.job import StandingJob, chain_features, new_config, requested_cores, store_boxes
from bench.gpu.settings import Case, Row, Settings
from bench.gpu.timing import peak_memory, release_memory
from features.cluster.resources import FEEDING_CORES
from features.utils.process.system import usable_cores

CACHE_VARIABLES = ("TRITON_CACHE_DIR", "TORCHINDUCTOR_CACHE_DIR", "CUDA_CACHE_PATH")
# A card with 8 GiB has 0.6 GB more, for the CUDA context, which the cap does not count.
CAP_BYTES = 8e9
# Enough frames to fill a batch.
CAPPED_FRAMES = {"flow": 33, "clips": 257, "flow, not scaled down": 17}


class ColdStarts:
    """Jobs that start at once, as many as the machine has cores for."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.requests: dict[str, Path] = {}
        self.started: dict[str, Future[Row]] = {}

    def prepare(self, feature: str) -> Callable[[], Row]:
        settings = self.settings
        config = new_config(settings, chain_features(settings, feature))
        cores = requested_cores(settings, config, feature)
        # A batch of clips spans hundreds of frames, and one of poses needs the boxes of the whole video.
        length = settings.sizes.video_lengths[-1 if feature == "clips" else 0]
        video = footage(settings, "480p", length)
        if feature == "poses":
            store_boxes(config, [video], cores)

        self.requests[feature] = Path(tempfile.mkdtemp(dir=settings.folder), "request")
        self.requests[feature].write_bytes(pickle.dumps((config, feature, cores, video)))
        return partial(self.measure, feature)

    def measure(self, feature: str) -> Row:
        at_once = max(1, usable_cores() // (self.settings.cores or FEEDING_CORES))
        if not self.started:
            with ThreadPoolExecutor(at_once) as pool:
                self.started = {name: pool.submit(time_start, request) for name, request in self.requests.items()}
        return self.started[feature].result() | {"jobs_at_once": min(at_once, len(self.requests))}


def time_start(request: Path) -> Row:
    caches = {name: str(request.with_name(name)) for name in CACHE_VARIABLES}
    command = [sys.executable, "-m", "bench.gpu.first_batch", str(request)]
    start = time.time()
    done = subprocess.run(command, env=os.environ | caches, stdout=subprocess.PIPE, text=True, check=True)
    return {"seconds": float(done.stdout.split()[-1]) - start}


def cold_start_cases(settings: Settings) -> dict[str, Case]:
    starts = ColdStarts(settings)
    features = ("flow", "clips", "boxes", "poses") if settings.on_gpu else ("poses",)  # each start takes seconds
    return {feature: partial(starts.prepare, feature) for feature in features}


def run_capped(settings: Settings, name: str) -> Callable[[], Row]:
    """Run a stage on 1080p. Nothing is timed, so this needs no turn."""
    feature, _, unscaled = name.partition(",")
    features = chain_features(settings, feature)
    if unscaled:
        del features["frames"]
    config = new_config(settings, features)
    video = footage(settings, "1080p", CAPPED_FRAMES[name] if settings.on_gpu else settings.sizes.video_lengths[0])

    gc.collect()  # the previous case's network
    release_memory(settings)
    job = StandingJob(config, feature, requested_cores(settings, config, feature))
    try:
        job.write_all([video] * job.workers.at_once, Path(tempfile.mkdtemp(dir=settings.folder)))
    finally:
        job.close()

    row = {"runs": True, "batch": job.work.machine.batch, **peak_memory(settings)}
    return lambda: row


def memory_cap_cases(settings: Settings) -> dict[str, Case]:
    if settings.on_gpu:
        total = torch.cuda.get_device_properties(settings.device).total_memory
        torch.cuda.set_per_process_memory_fraction(min(1.0, CAP_BYTES / total), torch.device(settings.device))
    return {name: partial(run_capped, settings, name) for name in CAPPED_FRAMES}
