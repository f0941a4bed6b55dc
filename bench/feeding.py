"""The CPU cost of feeding a network: decoding, preprocessing, quantising, compressing and writing, as in a job.

    python -m bench.feeding [VIDEO] [--rounds 5] [--only clips flow]
    python -m bench.feeding [VIDEO] [--seconds 0.002] [--threads 1 2]

The networks cost nothing, so no result is a GPU throughput. All figures are per frame. Costs are CPU time, including
the decoder process. The variants run in turn on the same file, and the median of the rounds is reported.

clips  ten-crop I3D on VIDEO at 320 x 240, in a GPU's batches: the presets `rtfm` (bilinear resizing) and `urdmu`
       (Lanczos). Before: crops are cut and normalised by NumPy as float32. After: clips are sent as uint8. The host's
       part is measured with torch's `meta` device, which computes nothing. Copies to pinned memory are not counted on
       either side.
flow   VIDEO at 1920 x 1080, with flow computed at 480p. Before: stored at the frame size. After: `stored_size:
       working`. The network replays fields that RAFT-small computed from the video, so that the bytes are realistic.

VIDEO defaults to ShanghaiTech's 01_002 in the shared data, which also holds RAFT's weights. Writes
bench/results/feeding.json.

With --seconds or --threads, it instead reports how busy a GPU of that speed would be kept by flow of VIDEO, in wall
time, and writes bench/results/feeding_busy.json.
"""

import argparse
import os
import resource
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from itertools import cycle, islice
from pathlib import Path
from typing import Any
from unittest.mock import patch

import av
import numpy as np
import psutil
import torch

from bench.support.feeding_busy import measure_busy
from bench.support.machine import restart_with_huge_pages, save, shared
from features.datasets.base import Video
from features.extract.clips.networks.base import NetworkBackend, NetworkRecipe
from features.extract.clips.preprocessing.transforms import resize_image
from features.extract.clips.preprocessing.view import Resize
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import Extractor, FeatureRecipe, Machine, Progress, VideoInput
from features.extract.flow.backend import PairBackend, flow_geometry
from features.extract.flow.raft_backend import RaftBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import BATCH_SIZES, set_num_threads
from features.extract.runtime.networks import NumpyRunner
from features.recipe import Context
from features.store.artifact import ArtifactWriter
from features.store.store import Store
from features.video.reading import make_index
from features.video.sampling import Sampling

CLIP_PRESETS = ("rtfm", "urdmu")
CLIP_FRAMES, FLOW_FRAMES = 320, 33
REPLAYED_PAIRS = 3  # spread over the video; each takes RAFT-small a few seconds
MACHINE = Machine(batch=BATCH_SIZES["cuda"])
KEY = "0" * 64
PAIR_SECONDS, THREADS = 0.002, (1, 2)

Variant = tuple[FeatureRecipe, Extractor]
Results = dict[str, dict[str, float]]


class ReplayedFlow(PairBackend):
    """A flow backend with RAFT's padding that returns the given fields in turn."""

    min_side, multiple = RaftBackend.min_side, RaftBackend.multiple

    def __init__(self, recipe: FlowRecipe, fields: np.ndarray) -> None:
        super().__init__(recipe, MACHINE)
        self.fields = fields

    def encode(self, frames: np.ndarray) -> Sequence[Any]:
        """Pass on the uint8 frames, which RAFT converts on its device."""
        return list(frames)

    def match(self, first: Sequence[Any], second: Sequence[Any]) -> np.ndarray:
        """Return a new float32 array (n, 2, height, width), like a copy from the device."""
        return np.stack(list(islice(cycle(self.fields), len(first))))


def transcode(source: Path, path: Path, width: int, height: int, frames: int) -> VideoInput:
    """Encode up to `frames` frames of a video as H.264 of this size, and index the result."""
    with av.open(str(source)) as original, av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, options={"preset": "veryfast", "bf": "0", "g": "50"})
        stream.width, stream.height, stream.bit_rate = width, height, width * height * 2
        for frame in islice(original.decode(video=0), frames):
            pixels = frame.to_ndarray(width=width, height=height, format="rgb24")
            container.mux(stream.encode(av.VideoFrame.from_ndarray(pixels, format="rgb24")))
        container.mux(stream.encode())
    return VideoInput(Video(path.stem, path, "test"), make_index(path), Sampling(), {}, None)


def cpu_seconds() -> float:
    """Return the CPU time of this process and its children, including a decoder that is still running."""
    running = sum(sum(child.cpu_times()[:2]) for child in psutil.Process(os.getpid()).children(recursive=True))
    return float(time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + running)


def run_variant(recipe: FeatureRecipe, extractor: Extractor, video: VideoInput) -> tuple[float, float]:
    """Extract a video into a temporary store. Return the CPU milliseconds and the stored bytes, both per frame."""
    with tempfile.TemporaryDirectory() as folder:
        store, start = Store(folder, create=True), cpu_seconds()
        with store.create(recipe.kind, KEY, recipe=recipe, inputs={}) as out:
            extractor.extract(video, out, lambda frames: None)
        seconds, path = cpu_seconds() - start, store.find(recipe.kind, KEY)
        assert path is not None
        return 1000 * seconds / video.frames, path.stat().st_size / video.frames


def medians(variants: Sequence[Variant], video: VideoInput, rounds: int) -> np.ndarray:
    """Run the variants in turn, and return the median CPU milliseconds and bytes of each, float64 (variants, 2)."""
    return np.asarray(np.median([[run_variant(*variant, video) for variant in variants] for _ in range(rounds)], 0))


def ratio(before: float, after: float) -> dict[str, float]:
    """Return a row of the results."""
    return {"before": float(before), "after": float(after), "ratio": float(after / before)}


def free_clip_network(device: str, width: int) -> NumpyRunner:
    """Return a network that receives its input on `device`, and returns zeros."""
    return NumpyRunner(lambda clips: torch.zeros(len(clips), width), device)


def float32_only(network: NumpyRunner) -> Callable[[np.ndarray], np.ndarray]:
    """Hide that a network accepts packed batches, so that its clips are prepared on the host."""
    return lambda clips: network(clips)


class ResizeOnly(Extractor):
    """Decodes, resizes and batches frames, and nothing else: the floor of the host's cost for the same bits."""

    def __init__(self, resize: Resize) -> None:
        self.resize = resize

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Resize every frame, copy it into a batch and discard that."""
        for block in video.blocks(MACHINE.batch):
            np.stack([resize_image(frame, self.resize) for frame in block])


def measure_preset(preset: str, video: VideoInput, rounds: int) -> Results:
    """Compare a ten-crop preset's input prepared on the host and on the device."""
    context = Context("folder", (), {"frames": FramesRecipe()})
    recipe = ClipsRecipe.resolve({"preset": preset, "weights": "random"}, context)
    source = recipe.source
    assert isinstance(source, NetworkRecipe) and source.crops == 10 and source.width
    meta, cpu = (free_clip_network(device, source.width) for device in ("meta", "cpu"))
    networks = {"before": float32_only(cpu), "host's part": meta, "with the crops on the CPU": cpu}
    extractors: dict[str, Extractor] = {
        name: NetworkBackend(source, MACHINE, {"rgb": network}) for name, network in networks.items()
    }
    extractors["floor"] = ResizeOnly(source.view.resize)
    with patch("torch.autocast", lambda *_, **__: nullcontext()):  # it rejects `meta`, even when disabled
        run_variant(recipe, extractors["host's part"], video)  # torch imports modules on the first use of a device
        before, *others = medians([(recipe, extractor) for extractor in extractors.values()], video, rounds)[:, 0]
    names = list(extractors)[1:]
    return {f"{preset}: CPU ms, {name}": ratio(before, after) for name, after in zip(names, others, strict=True)}


def measure_clips(source: Path, folder: Path, rounds: int) -> Results:
    """Measure each of `CLIP_PRESETS` on the video at 240p."""
    video = transcode(source, folder / "240p.mp4", 320, 240, CLIP_FRAMES)
    return {name: row for preset in CLIP_PRESETS for name, row in measure_preset(preset, video, rounds).items()}


def raft_fields(recipe: FlowRecipe, video: VideoInput) -> np.ndarray:
    """Compute some of a video's flow fields at the padded working size, float32 (n, 2, height, width)."""
    raft = recipe.load(Machine())
    size = recipe.seen(video.height, video.width)
    geometry = flow_geometry(video.height, video.width, size, raft.min_side, raft.multiple)
    frames = np.concatenate([geometry.frames(block) for block in video.blocks(4)])
    starts = np.linspace(1, len(frames) - 2, REPLAYED_PAIRS).astype(int)
    return np.ascontiguousarray(raft.pairs(frames[starts], frames[starts + 1]))


def measure_flow(source: Path, folder: Path, rounds: int) -> Results:
    """Compare flow stored at the frame size and at the working size."""
    context = Context("folder", (shared("weights", "raft-small.pth").parent,), {"frames": FramesRecipe()})
    video = transcode(source, folder / "1080p.mp4", 1920, 1080, FLOW_FRAMES)
    recipes = [
        FlowRecipe.resolve({"preset": "raft-small", "size": 480, "stored_size": size}, context)
        for size in ("frame", "working")
    ]
    fields = raft_fields(recipes[0], video)
    cost, size = medians([(recipe, ReplayedFlow(recipe, fields)) for recipe in recipes], video, rounds).T
    return {"flow: CPU ms": ratio(*cost), "flow: stored bytes": ratio(*size)}


MEASUREMENTS = {"clips": measure_clips, "flow": measure_flow}


def report_busy(source: Path, cores: Sequence[int], seconds: float) -> None:
    """Measure each number of cores with one video at a time and with one per core, then print and save."""
    rows = [measure_busy(source, count, at_once, seconds) for count in cores for at_once in sorted({1, count})]
    for row in rows:
        print(
            f"{row['threads']} cores, {row['videos_at_once']} videos at once: "
            f"{row['pairs_per_second']:.0f} pairs/s, the GPU is busy {row['busy']:.0%}"
        )
    save("feeding_busy", {"seconds_per_pair": seconds, "found": rows})


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("video", type=Path, nargs="?", help="the video to transcode")
    parser.add_argument("--rounds", type=int, default=5, help="runs of each variant")
    parser.add_argument("--only", nargs="+", choices=MEASUREMENTS, help="run only these, and do not save the results")
    parser.add_argument("--seconds", type=float, help=f"assumed GPU time per frame pair (default: {PAIR_SECONDS})")
    parser.add_argument("--threads", type=int, nargs="+", help="numbers of cores that feed the GPU (default: 1 2)")
    args = parser.parse_args()
    source = args.video or shared("data", "shanghaitech_video_01_002", "01_002.avi")
    if not source.is_file():
        parser.error(f"{source} does not exist; pass a video file")
    restart_with_huge_pages()
    set_num_threads(1)
    if args.seconds is not None or args.threads:
        report_busy(source, args.threads or THREADS, PAIR_SECONDS if args.seconds is None else args.seconds)
        return
    results: Results = {}
    with tempfile.TemporaryDirectory() as folder:
        for name in args.only or MEASUREMENTS:
            results |= MEASUREMENTS[name](source, Path(folder), args.rounds)
    for name, row in results.items():
        print(f"{name:44} before {row['before']:10,.2f}  after {row['after']:10,.2f}  ratio {row['ratio']:.2f}")
    if not args.only:
        save("feeding", {"video": source.name, "rounds": args.rounds, "results": results})


if __name__ == "__main__":
    main()
