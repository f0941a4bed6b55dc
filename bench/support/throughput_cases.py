"""The measurements of `bench.throughput`. Each runs in a new process."""

import json
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from statistics import median
from threading import Lock
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import av
import cv2
import numpy as np
import psutil

import features
from bench.support import scale_chain
from bench.support.machine import shared
from features.config.schema import read_config
from features.extract.clips.networks.base import NetworkBackend
from features.extract.clips.preprocessing.streams import FlowStream
from features.extract.clips.preprocessing.view import View
from features.extract.clips.presets import PRESETS
from features.extract.feature import Machine
from features.extract.frames.stored import StoredFrames
from features.pipeline.jobs.job import Job
from features.pipeline.planning.planner import make_plan
from features.pipeline.steps.extract import ExtractionJob
from features.pipeline.steps.extraction import video as extract_video
from features.pipeline.steps.extraction.worker_pool import process_videos
from features.pipeline.steps.index import index_batch
from features.pipeline.steps.prepare import survey

GPU = Machine("cuda:0", 16)
ROUNDS, WINDOW, WINDOWS = 5, 5, 200
Result = dict[str, Any]
OWN_FUNCTION = """
import sys

def embed(clips, device):
    return sys.modules["mock_gpu"].run(len(clips), lambda: clips[:, :, 0, 0, 0])
"""


class MockGpu:
    """Serves one call at a time, and sleeps for `seconds` per image.

    busy  seconds that it has slept
    own   CPU seconds of making up the outputs, which are not the host's work
    """

    def __init__(self, seconds: float = 0.0) -> None:
        self.seconds = seconds
        self._lock = Lock()
        self.own = 0.0
        self.busy = 0.0

    def run(self, images: int, outputs: Callable[[], Any]) -> Any:
        with self._lock:
            thread = time.thread_time()
            time.sleep(self.seconds * images)
            self.busy += self.seconds * images
            result = outputs()
            self.own += time.thread_time() - thread
        return result


class MockRaft(scale_chain.ReplayedRaft):
    """Replays a field that depends on the pixels, and so not on the order in which threads call."""

    def __init__(self, recipe: Any, fields: np.ndarray, gpu: MockGpu) -> None:
        super().__init__(recipe, fields)
        self.machine, self.gpu = GPU, gpu

    def encode(self, frames: np.ndarray) -> Sequence[int]:
        return [checksum(frame) % len(self.fields) for frame in frames]

    def match(self, first: Sequence[int], second: Sequence[int]) -> np.ndarray:
        return self.gpu.run(len(first), lambda: self.fields[list(first)])


def checksum(pixels: np.ndarray) -> int:
    return int(pixels.flat[::997].sum())


def load_mock(recipe: Any, gpu: MockGpu) -> Any:
    """Return a feature's extractor, whose network replays recorded outputs on the mock GPU."""
    if recipe.kind == "flow":
        return MockRaft(recipe, np.load("outputs.npz")["flow"], gpu)
    if recipe.kind == "clips":

        def embed(clips: Any) -> np.ndarray:
            return np.full((clips.shape[0], 512), checksum(clips.pixels), np.float32)

        embed.accepts_packed = True  # type: ignore[attr-defined]
        return NetworkBackend(recipe.source, GPU, {"rgb": embed})

    def session(shape: list[Any], outputs: Callable[[int], Any], make: Any = scale_chain.mock_session) -> Any:
        return make(shape, lambda images: gpu.run(images, lambda: outputs(images)))

    # Every frame gets the same boxes, since threads call in any order.
    heads = np.load("outputs.npz")["heads"][[0] * scale_chain.DISTINCT_FRAMES]
    with patch.object(scale_chain, "mock_session", session):
        return scale_chain.load_mock(recipe, {"heads": heads})


def decoder_seconds() -> float:
    return sum(sum(child.cpu_times()[:2]) for child in psutil.Process().children())


def run_job(job: Job) -> Result:
    """Run the extraction job of one video. Times are per frame."""
    gpu = MockGpu()
    with patch.object(extract_video, "configure_machine", lambda *_: GPU):
        batch = ExtractionJob(job, job.rule)
    vars(batch.work)["extractor"] = load_mock(batch.work.recipe, gpu)
    gpu.own = 0.0  # loading has called the network
    decoders, process, start = decoder_seconds(), time.process_time(), time.perf_counter()
    process_videos(["video"], batch.work_on, batch.reject, batch.workers)
    elapsed, host = time.perf_counter() - start, time.process_time() - process - gpu.own
    to_ms = 1000 / int(batch.run.videos.frames[0])
    cpu = host + decoder_seconds() - decoders
    return {"wall ms": to_ms * elapsed, "CPU ms": to_ms * cpu}


def jobs(video: str, chosen: Result, threads: int = 4, segment: int = 0) -> Result:
    """Compute the `chosen` features into an empty store, and measure each.

    With a `segment` length, one job computes their segments, and another joins them.
    """
    results = {}
    with tempfile.TemporaryDirectory(dir=".") as name:
        paths = {"root": Path(video).absolute(), "store": Path(name, "store"), "work": Path(name, "work")}
        weights = [shared("weights"), shared("weights", "onnx")]
        config = read_config({**paths, "weights": weights, "features": chosen, "models": [], "index": "decode"})
        plan = make_plan(config, 1)
        for rule, step in (("index", index_batch), ("survey", survey)):
            step(Job(plan, rule, plan.batches[rule][0].id, 1))
        for rule in plan.stages.features:
            (batch,) = plan.batches[rule]
            cut = config.model_copy(update={"segment_frames": segment})
            for label, part in ({rule: (0, 1), f"joining {rule}": None} if segment else {rule: None}).items():
                own = replace(plan, config=cut, batches={**plan.batches, rule: [replace(batch, part=part)]})
                measured = run_job(Job(own, rule, batch.id, threads))
                results |= {f"{label}, {name}": value for name, value in measured.items()}
    return results


def own_clips(video: str, copies: int, seconds: float, options: Result) -> Result:
    """Measure a job with four threads whose own function takes `seconds` per clip, on copies of an MP4 file."""
    with tempfile.TemporaryDirectory(dir=".") as name:
        folder = Path(name).absolute()
        (folder / "videos").mkdir()
        for copy in range(copies):  # an unused box gives each copy a key of its own
            Path(folder, "videos", f"{copy}.mp4").write_bytes(Path(video).read_bytes() + b"\0\0\0\x0cfree%4d" % copy)
        (folder / "idea.py").write_text(OWN_FUNCTION)
        gpu = sys.modules["mock_gpu"] = MockGpu(seconds)  # type: ignore[assignment]
        paths = {"root": folder / "videos", "store": folder / "store", "work": folder / "work"}
        chosen = {"clips": {"backend": f"{folder}/idea.py:embed", **options}}
        plan = make_plan(read_config({**paths, "features": chosen, "models": [], "index": "decode"}), 1)
        for rule, step in (("index", index_batch), ("survey", survey)):
            for each in plan.batches[rule]:
                step(Job(plan, rule, each.id, 1))
        (batch,) = plan.batches["clips"]
        with patch.object(extract_video, "configure_machine", lambda *_: GPU):
            job = ExtractionJob(Job(plan, "clips", batch.id, 4), "clips")
        return time_own_function(job, gpu)


def time_own_function(job: ExtractionJob, gpu: MockGpu) -> Result:
    """Run a job, and return the fraction of its elapsed time in which the mock had no work."""
    import torch

    start = time.perf_counter()
    with patch.object(torch.cuda, "device", nullcontext):
        process_videos([video.id for video in job.run.videos], job.work_on, job.reject, job.workers)
    elapsed = time.perf_counter() - start
    return {"wall idle": 1 - gpu.busy / elapsed, "wall ms": 1000 * elapsed / job.receipt.frames}


def decoding_ms(video: str) -> float:
    """Return the CPU time per frame of decoding with PyAV on one thread, without conversion to RGB."""
    with av.open(video) as container:
        container.streams.video[0].codec_context.thread_count = 1
        start = time.process_time()
        frames = sum(1 for _ in container.decode(video=0))
        return 1000 * (time.process_time() - start) / frames


def vadclip(video: str) -> Result:
    """Compare the CPU time of a job around a free network with that of plain decoding."""
    ratios = []
    for _ in range(ROUNDS):
        job = jobs(video, {"clips": {"preset": "vadclip", "weights": "random"}}, threads=1)
        ratios.append(job["clips, CPU ms"] / decoding_ms(video))
    return {"job / decoding": median(ratios)}


def jpeg_windows(video: str) -> Result:
    """Count the bytes that random windows of stored JPEG frames read."""
    with (
        tempfile.TemporaryDirectory() as store,
        features.compute(video, frames="jpeg", store=store)["frames"] as stored,
    ):
        frames, offsets = StoredFrames(stored), stored["offsets"][:]
        starts = np.random.default_rng(0).integers(0, len(frames) - WINDOW, WINDOWS)
        before = psutil.Process().io_counters().read_chars
        for start in starts.tolist():
            frames.rows(start, start + WINDOW)
        read = psutil.Process().io_counters().read_chars - before
        needed, size = (offsets[starts + WINDOW] - offsets[starts]).sum(), Path(stored.address).stat().st_size
        return {"bytes read / needed": read / needed, "stored MB": size / 1e6}


def lad_input(video: str) -> Result:
    """Time the preparation of stored flow for I3D, with the sizes of `config/lad.yaml`."""
    preset = PRESETS["arnet-released"].view
    view = View.model_validate({**preset, "stream": "flow", "flow": {**preset["flow"], "at": "resized", "bound": 14}})
    flow, times = {"backend": "dis", "size": [320, 240], "stored_size": "working"}, []
    with tempfile.TemporaryDirectory() as store:
        source: Any = SimpleNamespace(upstream=features.compute(video, flow=flow, store=store))
        stream, numbers = FlowStream(view, source), np.arange(16)
        cv2.setNumThreads(1)
        for _ in range(ROUNDS):
            start = time.process_time()
            stream.take(numbers, np.empty(0))
            stream.clip(numbers, 0, stream.empty(1, len(numbers))[0])
            times.append(1000 * (time.process_time() - start) / len(numbers))
    return {"CPU ms": median(times)}


if __name__ == "__main__":
    cv2.setNumThreads(1)  # OpenCV's idle threads spin, which would count as work
    Path("result.json").write_text(json.dumps(globals()[sys.argv[1]](**json.loads(sys.argv[2]))))
