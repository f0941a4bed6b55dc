"""The features of `chain` with networks that cost nothing, for `bench.scale`: the host's time and the stored bytes.

The video repeats a few consecutive frames of real footage. RAFT-small and YOLOX-nano process those once, and mocks
replay their outputs in the shapes of the chain's networks.
"""

import json
import sys
import tempfile
from collections.abc import Callable, Sequence
from itertools import count, islice
from pathlib import Path
from statistics import median
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import av
import numpy as np

from bench.commands import PROJECT, python_cpu_seconds
from bench.support.machine import shared
from bench.support.scale_runs import Results
from features.config.corrections import Timing
from features.config.keys import video_keys
from features.config.resolve import resolve
from features.config.schema import Config, open_store, read_config
from features.datasets.base import Video
from features.extract.boxes.decode import letterbox, to_bgr_input, yolox_grid
from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend, flow_geometry
from features.pipeline.steps.extraction.video import Extraction

SOURCES = {
    "480p": ("shanghaitech_video_01_002", "01_002.avi"),
    "240p, few people": ("ucf_crime", "videos", "arrest.mp4"),
    "240p, more people": ("ucf_crime", "videos", "arrest01.mp4"),
}
FIRST_FRAME, DISTINCT_FRAMES, FRAMES = 100, 6, 96
NANO_SIDE, SIDE = 416, 640  # of the inputs of YOLOX-nano and YOLOX-s
MACHINE = Machine(batch=16)  # as on a GPU
FEATURES = {
    "frames": {"codec": "jpeg", "max_side": 856},
    "flow": "raft-small",
    "boxes": {"preset": "yolo-nano", "per_class": True, "best_class": False},
    "poses": {"backend": "onnx", "weights": "ultralight_simplepose_256x192.onnx"},
    "tracks": "bytetrack",
    "cubes": "lbrspr",
    "clips": {"preset": "i3d", "weights": "random"},
}


def chain_config(store: Path) -> Config:
    """Return the chain's config, with the weights of the shared data."""
    weights = [shared("weights"), shared("weights", "onnx")]
    return read_config({"root": store, "store": store, "weights": weights, "device": "cpu", "features": FEATURES})


def record(source: Path, folder: Path) -> None:
    """Write the looping video into a folder, with the networks' outputs for its distinct frames."""
    import onnxruntime

    with av.open(str(source)) as video:
        chosen = islice(video.decode(video=0), FIRST_FRAME, FIRST_FRAME + DISTINCT_FRAMES + 1)
        frames = np.stack([frame.to_ndarray(format="rgb24") for frame in chosen])
    frames = np.ascontiguousarray(frames[:, :, : frames.shape[2] // 2 * 2])  # H.264 needs an even width
    with av.open(str(folder / "video.mp4"), "w") as out:
        stream = out.add_stream("libx264", 25, options={"crf": "18", "preset": "veryfast", "refs": "1"})
        stream.height, stream.width = frames.shape[1:3]
        for number in range(FRAMES):
            out.mux(stream.encode(av.VideoFrame.from_ndarray(frames[number % DISTINCT_FRAMES], format="rgb24")))
        out.mux(stream.encode())
    raft = resolve(chain_config(folder), "folder").feature("flow").load(Machine())
    padded = flow_geometry(*frames.shape[1:3], None, raft.min_side, raft.multiple).frames(frames)
    session = onnxruntime.InferenceSession(shared("weights", "onnx", "yolox_nano.onnx"))
    inputs = (to_bgr_input(letterbox([frame], NANO_SIDE, NANO_SIDE).canvases, None, None) for frame in frames[:-1])
    heads = [_enlarge(session.run(None, {session.get_inputs()[0].name: image})[0][0]) for image in inputs]
    np.savez(folder / "outputs.npz", flow=np.ascontiguousarray(raft.pairs(padded[:-1], padded[1:])), heads=heads)


def _enlarge(head: np.ndarray) -> np.ndarray:
    """Return the output of a YOLOX for the larger input that decodes to the same boxes."""
    (grid, strides), (large_grid, large_strides) = yolox_grid(NANO_SIDE, NANO_SIDE), yolox_grid(SIDE, SIDE)
    large, rows = np.zeros((len(large_grid), head.shape[1]), np.float32), len(head)
    scale = strides * SIDE / NANO_SIDE / large_strides[:rows]
    large[:rows] = np.hstack(
        [(head[:, :2] + grid) * scale - large_grid[:rows], head[:, 2:4] + np.log(scale), head[:, 4:]]
    )
    return large


class ReplayedRaft(PairBackend):
    """Returns each frame's recorded flow as a new array, like a copy from the device."""

    min_side, multiple = 128, 8

    def __init__(self, recipe: Any, fields: np.ndarray) -> None:
        super().__init__(recipe, MACHINE)
        self.fields, self.numbers = fields, count()

    def encode(self, frames: np.ndarray) -> Sequence[int]:
        return [next(self.numbers) % DISTINCT_FRAMES for _ in frames]

    def match(self, first: Sequence[int], second: Sequence[int]) -> np.ndarray:
        return self.fields[list(first)]


def mock_session(shape: list[Any], outputs: Callable[[int], list[np.ndarray]]) -> Any:
    """Return an onnxruntime session that takes images of this shape, and maps their number to its outputs."""
    return SimpleNamespace(
        get_inputs=lambda: [SimpleNamespace(name="input", type="tensor(float)", shape=shape)],
        get_outputs=lambda: [SimpleNamespace(name="output", type="tensor(float)", shape=None)],
        get_modelmeta=lambda: SimpleNamespace(custom_metadata_map={}),
        get_providers=lambda: ["CPUExecutionProvider"],
        disable_fallback=lambda: None,
        run=lambda _, inputs: outputs(len(inputs["input"])),
    )


def load_mock(recipe: Any, recorded: dict[str, np.ndarray]) -> Any:
    """Return a feature's extractor with a network that costs nothing."""
    if recipe.kind == "flow":
        return ReplayedRaft(recipe, recorded["flow"])
    if recipe.kind == "clips":
        import torch

        from features.extract.clips.networks.base import NetworkBackend
        from features.extract.runtime.networks import NumpyRunner

        network = NumpyRunner(lambda clips: torch.zeros(len(clips), recipe.source.width), "meta")
        return NetworkBackend(recipe.source, MACHINE, {"rgb": network})
    numbers = count(-1)  # the first call is a test
    simcc = [np.random.default_rng(0).random((64, 17, 2 * side), np.float32) for side in (192, 256)]
    sessions = {
        "boxes": mock_session([1, 3, SIDE, SIDE], lambda _: [recorded["heads"][next(numbers) % DISTINCT_FRAMES, None]]),
        "poses": mock_session(["batch", 3, 256, 192], lambda rows: [axis[:rows] for axis in simcc]),
    }
    with patch("onnxruntime.InferenceSession", lambda *_, **__: sessions[recipe.kind]):
        return recipe.load(MACHINE)


def extract_all(folder: Path) -> dict[str, dict[str, Any]]:
    """Compute each feature into an empty store. Return its CPU ms and bytes per frame."""
    from bench.support.machine import cpu_seconds

    results, recorded = {}, dict(np.load(folder / "outputs.npz"))
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        config, video = chain_config(Path(scratch)), Video("test/video", folder / "video.mp4", "test")
        stages, store, index = resolve(config, "folder"), open_store(config), None
        for name, recipe in stages.features.items():
            extraction = Extraction(config, stages, name, threads=1)
            index = index or extraction.scans.make_index(video.path)
            vars(extraction)["extractor"] = load_mock(recipe, recorded)
            start = cpu_seconds()
            extraction.write(video, index, store)
            seconds, key = cpu_seconds() - start, video_keys(stages, index.digest, {}, Timing.of(index))[name]
            results[name] = {
                "ms": 1000 * seconds / FRAMES,
                "bytes": store.size(name, key) / FRAMES,
                "forecast": recipe.estimated_bytes(FRAMES, index.height, index.width) / FRAMES,
            }
    return results


def extract_in_subprocess(folder: Path) -> dict[str, dict[str, Any]]:
    """Run `extract_all` in a new process, on one thread."""
    variables = {"PYTHONPATH": str(PROJECT), "OMP_NUM_THREADS": "1"}
    python_cpu_seconds(folder, None, "-m", "bench.support.scale_chain", str(folder), **variables)
    return json.loads((folder / "result.json").read_text())


def measure_chain(folder: Path, rounds: int = 5) -> dict[str, Results]:
    """Measure the host's time at 480p, and compare the forecast with the stored size."""
    results = {}
    ratios = {}
    for name, parts in SOURCES.items():
        (folder / name).mkdir()
        record(shared("data", *parts), folder / name)
        stored = extract_in_subprocess(folder / name)
        sizes = results[f"chain at {name}, bytes per frame"] = {kind: row["bytes"] for kind, row in stored.items()}
        forecast = sum(row["forecast"] for row in stored.values())
        ratios[f"forecast / actual size of chain, {name}"] = forecast / sum(sizes.values())
    runs = [extract_in_subprocess(folder / "480p") for _ in range(rounds)]
    results["chain at 480p, CPU ms per frame"] = {kind: median(run[kind]["ms"] for run in runs) for kind in FEATURES}
    return {**results, "ratios": ratios}


if __name__ == "__main__":
    from contextlib import nullcontext

    from bench.support.machine import restart_with_huge_pages

    restart_with_huge_pages()
    with patch("torch.autocast", lambda *_, **__: nullcontext()):  # it rejects `meta`, even when disabled
        extract_all(Path(sys.argv[1]))  # imports modules on first use
        Path(sys.argv[1], "result.json").write_text(json.dumps(extract_all(Path(sys.argv[1]))))
