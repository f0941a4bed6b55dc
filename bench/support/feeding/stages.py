"""The process that measures: `python -m bench.support.feeding.stages FOLDER ROUNDS STAGE...`, with the meter preloaded.

It reads the inputs in FOLDER, and writes `results.json` there.
"""

import json
import sys
import tempfile
from collections.abc import Callable, Sequence
from functools import partial
from itertools import count
from pathlib import Path
from typing import IO, Any

import cv2
import numpy as np

from bench.support.feeding.inputs import open_on_cpu
from bench.support.feeding.meter import COSTS, Meter
from bench.support.feeding.mocks import GPU, FreeClipNetwork, ReplayedFlow, claimed_gpu
from bench.support.feeding.plain import PlainScripts
from features.datasets.base import Video
from features.evaluate.baselines.flow import measure_flow
from features.extract.checked_writer import CheckedWriter
from features.extract.clips.networks.base import NetworkBackend
from features.extract.feature import Extractor, Machine, VideoInput
from features.extract.runtime.devices import set_num_threads
from features.recipe import Context
from features.registry import find
from features.store.artifact import Artifact
from features.store.store import Store
from features.video.reading import make_index
from features.video.sampling import Sampling

GPU_JOB_THREADS = 12
_DETECTOR = {"backend": "onnx", "input": "plain", "per_class": True, "best_class": True}
# Stage -> its feature and config entry. A stage reads the stored results of those that are named after a feature.
ENTRIES: dict[str, tuple[str, Any]] = {
    "frames": ("frames", {"codec": "jpeg"}),
    "flow": ("flow", "dis"),
    "flow-at-480p": ("flow", {"backend": "dis", "size": 480}),
    "flow-working-size": ("flow", {"backend": "dis", "size": 480, "stored_size": "working"}),
    "boxes": ("boxes", {**_DETECTOR, "weights": "yolox-416.onnx"}),
    "boxes-yolox-s": ("boxes", {**_DETECTOR, "weights": "yolox-640.onnx"}),
    "poses": ("poses", {"backend": "onnx", "weights": "heatmaps.onnx"}),
    "poses-rtmpose": ("poses", {"backend": "onnx", "weights": "simcc.onnx"}),
    "clips": ("clips", {"preset": "i3d", "weights": "random"}),
    "clips-ten-crops": ("clips", {"preset": "rtfm", "weights": "random"}),
    "cubes": ("cubes", "lbrspr"),
}
UPSTREAM = ("frames", "flow", "boxes")


class Product:
    """Runs the product's stages on the video of a folder, from stored frames to a store."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.video = Video("video", folder / "video.mp4", "train")
        self.index = make_index(self.video.path)
        self.fields = np.load(folder / "fields.npy")
        self.store = Store(tempfile.mkdtemp(dir=folder), create=True)
        self.stored: dict[str, Artifact] = {}
        self.last_bytes = 0  # of the latest artifact
        self._keys = count(1)

        self.recipes: dict[str, Any] = {}
        for stage, (kind, entry) in ENTRIES.items():
            upstream = {name: recipe for name, recipe in self.recipes.items() if name in UPSTREAM}
            self.recipes[stage] = find("feature", kind).resolve(entry, Context("folder", (folder,), upstream))
        for stage in UPSTREAM:
            self.stored[stage] = self.store.open(stage, self.prepare(stage)())

    def prepare(self, stage: str) -> Callable[[], Any]:
        """Load a stage, and return a function that runs it."""
        if stage == "baselines":
            flow, boxes = self.stored["flow"], self.stored["boxes"]
            return lambda: measure_flow(flow["flow"], self.index.frames, boxes.table("boxes"))
        return partial(self._extract, self.recipes[stage], self._load(self.recipes[stage]))

    def _load(self, recipe: Any) -> Extractor:
        if recipe.kind == "flow":
            return ReplayedFlow(recipe, resize_fields(self.fields, recipe.seen(self.index.height, self.index.width)))
        if recipe.kind == "clips":
            return NetworkBackend(recipe.source, GPU, {"rgb": FreeClipNetwork(recipe.source.width)})
        extractor: Extractor = recipe.load(GPU if recipe.uses_gpu else Machine())
        return extractor

    def _extract(self, recipe: Any, extractor: Extractor) -> str:
        """Compute a feature, and return its new key. Inputs are opened anew, as in a job."""
        key = f"{next(self._keys):064x}"
        opened = {name: self.store.open(name, artifact.key) for name, artifact in self.stored.items()}
        upstream = {name: opened[name] for name in recipe.reads}
        video = VideoInput(self.video, self.index, Sampling(), upstream, opened.get("frames"))

        threads = 1 if recipe.kind in ("frames", "cubes") else GPU_JOB_THREADS
        with self.store.create(recipe.kind, key, recipe=recipe, inputs={}, threads=threads) as out:
            extractor.extract(video, CheckedWriter(out, recipe.invariants, video.width), lambda done: None)
        for artifact in opened.values():
            artifact.close()

        path = self.store.find(recipe.kind, key)
        assert path is not None
        self.last_bytes = path.stat().st_size
        return key


def resize_fields(fields: np.ndarray, size: tuple[int, int] | None) -> np.ndarray:
    """Return fields (n, 2, height, width) as if they had been computed at another (width, height)."""
    if size is None:
        return fields
    scale = np.float32(size[0] / fields.shape[3])
    return np.array([[cv2.resize(plane, size) for plane in field] for field in fields]) * scale


def plain_scripts(scripts: PlainScripts, folder: Path) -> dict[str, Callable[[], None]]:
    """Return the plain script of each stage that has one."""
    return {
        "flow": scripts.flow,
        "boxes": partial(scripts.boxes, open_on_cpu(folder / "yolox-416.onnx")),
        "boxes-yolox-s": partial(scripts.boxes, open_on_cpu(folder / "yolox-640.onnx")),
        "poses": partial(scripts.heatmaps, open_on_cpu(folder / "heatmaps.onnx")),
        "poses-rtmpose": partial(scripts.simcc, open_on_cpu(folder / "simcc.onnx")),
        "clips": scripts.clips,
        "clips-ten-crops": scripts.clips,
        "cubes": scripts.cubes,
        "baselines": scripts.baselines,
    }


def measure(folder: Path, rounds: int, stages: Sequence[str], file: IO[bytes]) -> dict[str, Any]:
    """Run the product and the plain script of each stage in turn, and return the lowest costs per frame."""
    meter = Meter()
    product = Product(folder)
    scripts = PlainScripts(product.stored, product.fields, file)
    plain = plain_scripts(scripts, folder)

    results: dict[str, dict[str, Any]] = {}
    for stage in stages:
        sides = {"ours": product.prepare(stage)}
        if stage in plain:
            sides["plain"] = plain[stage]
        costs = np.min([[meter.measure(side) for side in sides.values()] for _ in range(rounds)], axis=0)
        per_frame = (costs / product.index.frames).round(3).tolist()
        results[stage] = {side: dict(zip(COSTS, row, strict=True)) for side, row in zip(sides, per_frame, strict=True)}
        if stage.startswith("flow"):
            results[stage]["stored kB"] = round(product.last_bytes / product.index.frames / 1000)
    return {"people_per_frame": round(float(np.mean([len(rows) for rows in scripts.people])), 1), "stages": results}


def main() -> None:
    """Measure and save."""
    folder = Path(sys.argv[1])
    set_num_threads(1)
    with claimed_gpu(), tempfile.TemporaryFile(dir=folder) as file:
        results = measure(folder, int(sys.argv[2]), sys.argv[3:], file)
    (folder / "results.json").write_text(json.dumps(results), encoding="utf-8")


if __name__ == "__main__":
    main()
