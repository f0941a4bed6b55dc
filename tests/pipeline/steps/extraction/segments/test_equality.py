"""Segments join into the artifact of a single pass, whatever the container, GOP structure, rate, damage or recipe."""

import random
from collections import Counter
from collections.abc import Iterable
from itertools import accumulate
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features import registry
from features.config.resolve import resolve
from features.config.schema import read_config
from features.datasets.base import Video
from features.extract import cuts
from features.extract.boxes.recipe import BoxExtractor
from features.extract.flow.backend import GrayBackend
from features.extract.motion import recipe as motion
from features.extract.poses.network import PoseNetwork
from features.pipeline.steps.extraction.segments import SegmentedExtraction
from features.pipeline.steps.extraction.video import Extraction
from features.store.store import Store
from tests.extract.clips.tiny import VIEW, Tiny
from tests.extract.poses.nets import heatmap_net
from tests.support.segments import contents
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

X264 = {"preset": "veryfast", "crf": "30"}
OPEN_GOP = X264 | {"x264-params": "open-gop=1:scenecut=0:b-adapt=0"}
X265 = {"preset": "ultrafast", "x265-params": "log-level=none:pools=none:keyint=12:open-gop=1"}
ENCODINGS: dict[str, dict[str, Any]] = {
    "h264.mp4": {"options": X264, "bframes": 2},
    "open_gop.ts": {"options": OPEN_GOP, "bframes": 3},
    "variable_rate.mkv": {"options": X264},
    "variable_rate_open_gop.mp4": {"options": OPEN_GOP, "bframes": 3},
    "damaged.ts": {"options": X264, "bframes": 2},
    "truncated.mkv": {"options": X264},
    "h265.mov": {"codec": "libx265", "options": X265, "bframes": 3},
    "mpeg4.avi": {"codec": "mpeg4", "bframes": 2},
    "mjpeg.avi": {"codec": "mjpeg", "pixels": "yuvj420p"},
    "raw.h264": {"options": X264},
}


def write_footage(path: Path, rng: random.Random) -> None:
    """Encode about 100 frames with motion, repeated frames and still stretches, and damage them if the name says so."""
    numbers = [shot for shot in range(100) for _ in range(rng.choice([1, 1, 1, 1, 2, 3, 25]))][: rng.randint(80, 120)]
    steps = rng.choices([20, 40, 130, 3000], [5, 20, 5, 1], k=len(numbers))
    stamps = list(accumulate(steps)) if "variable_rate" in path.name else None
    write_video(path, numbers, size=(64, 48), gop=rng.choice([7, 12, 30]), stamps=stamps, **ENCODINGS[path.name])
    data = path.read_bytes()
    at = int(len(data) * rng.uniform(0.5, 0.9))
    if path.stem == "damaged":
        path.write_bytes(data[: at - at % 188] + data[at - at % 188 + 376 :])
    elif path.stem == "truncated":
        path.write_bytes(data[:at])


def random_features(rng: random.Random) -> dict[str, Any]:
    """Choose a recipe for every feature that can be cut."""
    frames = rng.choice([{}, {}, {"every": 2}, {"fps": 17}, {"fps": 30, "max_side": 48}])
    pairing = rng.choice(["forward", "forward", "lbrspr", "hf2vad"])
    flow_size = rng.choice([{}, {"size": 32}, {"size": 32, "stored_size": "working"}])
    clips = {"length": rng.choice([4, 6]), "stride": rng.choice([1, 4, 7]), "fps": rng.choice([None, 12, 40])}
    clips["tail"] = rng.choice(["drop", "repeat", "repeat-extra", "drop-last", "half"])
    clips |= rng.choice([{}, {"crops": "torchvision", "side": 16}, {"pooling": "steps", "tail": "drop"}])
    return {
        "frames": frames | {"codec": rng.choice(["none", "none", "lossless", "jpeg"])},
        "flow": {"backend": "dis", "quality": "ultrafast", "pairing": pairing, **flow_size},
        "motion": {"quality": "ultrafast", "size": 32, "thumbnails": 24, "noise_gate": pairing == "forward"},
        "boxes": {
            "motion": rng.choice([{"backend": "flow"}, {"backend": "gradient", "threshold": 9}]) | {"min_area": 4}
        },
        "poses": {"backend": "onnx", "weights": "net.onnx", "origins": "motion", "mean": (0, 0, 0), "std": (1, 1, 1)},
        "cubes": {"context": rng.choice([1, 4]), "border": rng.choice(["hard", "elastic", "predict"]), "patch": 4},
        "clips": {"backend": "tiny", "weights": "random", **VIEW, **clips}
        | ({"stream": "both", "flow": {}, "fps": None} if pairing == "forward" and rng.random() < 0.5 else {}),
    }


@pytest.fixture(autouse=True)
def batch_dependent_backends(monkeypatch: pytest.MonkeyPatch) -> None:
    """Exaggerate how a network's output depends on its batch, and make some flow too large to store."""
    match, embed, find, run = GrayBackend.match, Tiny.embed, BoxExtractor.find, PoseNetwork.run

    def bias(rows: np.ndarray) -> np.ndarray:
        return rows + (np.arange(len(rows), dtype=np.float32) + len(rows)).reshape(-1, *[1] * (rows.ndim - 1)) / 16

    def extreme_flow(*arguments: Any) -> np.ndarray:
        flow = bias(match(*arguments))
        flow[:, 0, 0, 0] *= 3000
        return flow

    def shifted_boxes(*arguments: Any) -> list[np.ndarray]:
        tables = find(*arguments)
        return [rows + np.float32([(row + len(tables)) / 64, *[0] * 6]) for row, rows in enumerate(tables)]

    monkeypatch.setattr(GrayBackend, "match", extreme_flow)
    monkeypatch.setattr(Tiny, "embed", lambda *arguments: bias(embed(*arguments)))
    monkeypatch.setattr(BoxExtractor, "find", shifted_boxes)
    monkeypatch.setattr(PoseNetwork, "run", lambda *arguments: [bias(each) for each in run(*arguments)])
    monkeypatch.setitem(registry.BUILTIN["clips"], "tiny", "tests.extract.clips.tiny:TinyRecipe")
    monkeypatch.setattr(motion, "WARM_UP_FRAMES", 5)
    monkeypatch.setattr(cuts, "FIRST_CHECKPOINT", 3)


def compare(path: Path, rng: random.Random) -> Counter[str]:
    """Compute every feature in a single pass and in shuffled parts, and count the special cases that occurred."""
    write_footage(path, rng)
    folder, seen = path.parent, Counter[str]()
    heatmap_net(folder / "net.onnx", size=(16, 12))
    settings = {"device": "cpu", "format": rng.choice(["zarr", "zarr", "hdf5"]), "features": random_features(rng)}
    config = read_config({"root": folder, "store": folder / "store", "weights": folder, **settings})
    stages, video = resolve(config, "folder"), Video("video", path, "test")
    sequential = Store(folder / "sequential", config.format, create=True)
    for name in stages.features:
        work = Extraction(config, stages, name, threads=1)
        index = work.scans.index(path) or work.scans.make_index(path)
        work.write(video, index, sequential)
        with work.open(video, index) as opened:
            segmented = SegmentedExtraction(work, opened, rng.randint(2, 5), lambda frames: None)
            parts = len(segmented.segments)
            for part in rng.sample(range(parts), rng.choice([parts, parts, parts - 1])):
                segmented.compute_part(part, parts)
            segmented.write()
            seen.update({name: parts > 1, "corrected": segmented.computed > opened.source.frames})
    joined = contents(work.store)
    assert joined == contents(sequential), settings
    assert len(joined) == len(stages.features) and not any((work.store.path / "segments").iterdir())
    seen["clipped"] = any(each["statistics"]["arrays"].get("flow", {}).get("clipped") for each in joined.values())
    seen["persons"] = any(each["statistics"].get("persons") for each in joined.values())
    return seen


def compare_all(folder: Path, seed: int, names: Iterable[str] = ENCODINGS) -> Counter[str]:
    seen = Counter[str]()
    for name in names:
        (folder / name).mkdir()
        seen += compare(folder / name / name, random.Random(f"{seed} {name}"))
    return seen


def test_segments_equal_a_single_pass(tmp_path: Path) -> None:
    features = {"frames", "flow", "motion", "boxes", "poses", "cubes", "clips"}
    seen = compare_all(tmp_path, 0, ["variable_rate_open_gop.mp4", "damaged.ts", "h265.mov"])
    assert set(seen) == {*features, "corrected", "clipped", "persons"}


def test_flow_stored_at_its_working_size(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def with_working_size(rng: random.Random, choose: Any = random_features) -> dict[str, Any]:
        features = choose(rng)
        flow = features["flow"] | {"size": 20, "stored_size": "working"}
        return {name: features[name] for name in ("frames", "boxes", "cubes", "clips")} | {"flow": flow}

    monkeypatch.setattr(f"{__name__}.random_features", with_working_size)
    seen = compare_all(tmp_path, 0, ["h264.mp4"])
    assert seen["flow"] and seen["cubes"]


@pytest.mark.parametrize("variant", ["tsn", "denseflow"])
def test_compiled_tvl1(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variant: str) -> None:
    monkeypatch.setattr(f"{__name__}.random_features", lambda rng: {"flow": {"backend": "tvl1", "variant": variant}})
    assert compare_all(tmp_path, 0, ["h264.mp4"])["flow"]


@pytest.mark.parametrize("seed", range(3))
def test_motion_with_lossy_repeats(tmp_path, monkeypatch, seed):
    features = {"motion": {"quality": "ultrafast", "size": 32, "noise_gate": bool(seed % 2)}}
    monkeypatch.setattr(f"{__name__}.random_features", lambda rng: features)
    monkeypatch.setattr(motion, "WARM_UP_FRAMES", 5 + 20 * seed)
    assert compare_all(tmp_path, seed, ["h264.mp4", "variable_rate.mkv", "mpeg4.avi"])["motion"]


def test_stabilised_flow(tmp_path, monkeypatch):
    monkeypatch.setattr(f"{__name__}.random_features", lambda rng: {"flow": {"backend": "dis", "stabilise": True}})
    assert compare_all(tmp_path, 0, ["h264.mp4"])["flow"]


def test_elastic_cubes_in_segments_shorter_than_their_context(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class ManySegments(random.Random):
        def randint(self, a: int, b: int) -> int:
            return {(2, 5): 8, (80, 120): 24}.get((a, b)) or super().randint(a, b)

    def cubes_only(rng: random.Random) -> dict[str, Any]:
        return {"flow": "dis", "boxes": "motion", "cubes": {"context": 4, "border": "elastic", "patch": 4}}

    monkeypatch.setattr(f"{__name__}.random_features", cubes_only)
    assert compare(tmp_path / "mjpeg.avi", ManySegments(0))["cubes"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_segments_equal_a_single_pass_for_more_seeds(tmp_path: Path, seed: int) -> None:
    compare_all(tmp_path, seed)
