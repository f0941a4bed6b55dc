"""Top-down pose estimation: batched crops against one box at a time, as in the reference scripts.

    python -m bench.poses --clip one-by-one-person-detection.mp4 --frames 60

The network, `ultralight_simplepose_256x192.onnx` (see docs/development/testing.md), has a fixed batch size of 1, so the
benchmark makes a copy with a dynamic batch axis. The variants must give equal keypoints:

    one      crop, infer and decode one box at a time
    shipped  blocks of 16 frames, with the original file
    batched  blocks of 16 frames, `--batch` crops per forward pass

Each frame has `--persons` person-sized boxes. Without --clip, the frames come from the plaza dataset. The variants are
interleaved, on one thread unless OMP_NUM_THREADS is set, and the best of `--repeat` runs counts. The stages of
`batched` are also timed separately. Writes bench/results/poses.json.
"""

import argparse
import os
import tempfile
import time
from collections.abc import Callable
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from bench.support.machine import save, shared
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.decode import decode_msra
from features.extract.poses.onnx import OnnxPoseRecipe, OnnxTopDown
from features.extract.poses.top_down import CROPS_PER_FRAME, crop_regions, crop_to_frame, warp_crop
from features.extract.pretrained.weights import find_weights

WEIGHTS = "ultralight_simplepose_256x192.onnx"
BLOCK = 16
STRIDE = (4.0, 4.0)


def main() -> None:
    """Run the benchmark, then print and save the results."""
    arguments = parser().parse_args()
    os.environ.setdefault("OMP_NUM_THREADS", "1")
    weights = shared("weights", "onnx", WEIGHTS)
    frames = read_frames(arguments.clip, arguments.frames) if arguments.clip else plaza_frames(arguments.frames)
    boxes = [grid_boxes(frames.shape[1:3], arguments.persons)] * len(frames)
    with tempfile.TemporaryDirectory() as folder:
        dynamic = with_dynamic_batch(weights, Path(folder) / WEIGHTS)
        rows = measure(frames, boxes, estimator(dynamic, arguments.batch), estimator(weights, 1), arguments.repeat)
    result = {
        "clip": arguments.clip.name if arguments.clip else "plaza",
        "frames": len(frames),
        "size": list(frames.shape[1:3]),
        "persons": sum(map(len, boxes)),
        "batch": arguments.batch,
        "threads": int(os.environ["OMP_NUM_THREADS"]),
        "rows": rows,
    }
    save("poses", result)
    for row in rows:
        print(f"{row['how']:10} {row['persons_per_second']:9.1f} persons/s {row['frames_per_second']:9.1f} frames/s")


def parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clip", type=Path)
    parser.add_argument("--frames", type=int, default=32)
    parser.add_argument("--persons", type=int, default=6, help="boxes per frame")
    parser.add_argument("--batch", type=int, default=16, help="crops per forward pass")
    parser.add_argument("--repeat", type=int, default=3)
    return parser


def read_frames(path: Path, frames: int) -> np.ndarray:
    import av

    with av.open(str(path)) as file:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in islice(file.decode(video=0), frames)])


def plaza_frames(frames: int) -> np.ndarray:
    from features.plaza import Plaza

    truth = Plaza(None, Path(), clips=1, size=(640, 480)).truth("test/1")
    return np.stack([truth.image(number) for number in range(frames)])


def grid_boxes(size: tuple[int, int], persons: int) -> np.ndarray:
    """Return float32 (persons, 5) boxes, a third of the frame high and spread across it."""
    height, width = size
    left = np.linspace(0, width * 0.85, persons)
    top = np.linspace(0, height * 0.6, persons)
    columns = [left, top, left + height / 8, top + height / 3, np.full(persons, 0.9)]
    return np.stack(columns, axis=1).astype(np.float32)


def with_dynamic_batch(path: Path, into: Path) -> Path:
    """Copy a network with a dynamic batch axis. Its reshape nodes must not hard-code the batch size."""
    import onnx

    model = onnx.load(str(path))
    for value in (*model.graph.input, *model.graph.output, *model.graph.value_info):
        value.type.tensor_type.shape.dim[0].dim_param = "batch"
    onnx.save(model, str(into))
    return into


def estimator(path: Path, batch: int) -> OnnxTopDown:
    boxes = BoxesRecipe(frames=FramesRecipe(), detector=None, motion=None, keep=None)
    recipe = OnnxPoseRecipe(weights=find_weights(path.name, [path.parent]), boxes=boxes)
    return recipe.load(Machine(batch=max(1, batch // CROPS_PER_FRAME)))


def measure(
    frames: np.ndarray, boxes: list[np.ndarray], dynamic: OnnxTopDown, shipped: OnnxTopDown, repeat: int
) -> list[dict[str, Any]]:
    """Return one row per variant and per stage."""

    def blocks(network: OnnxTopDown) -> list[np.ndarray]:
        starts = range(0, len(frames), BLOCK)
        return [joints for at in starts for joints in network.persons(frames[at : at + BLOCK], boxes[at : at + BLOCK])]

    variants = {
        "one": lambda: [one_by_one(dynamic, frame, rows) for frame, rows in zip(frames, boxes, strict=True)],
        "shipped": lambda: blocks(shipped),
        "batched": lambda: blocks(dynamic),
    }
    expected = variants["one"]()
    best = dict.fromkeys(variants, float("inf"))
    for _ in range(repeat):
        for how, function in variants.items():
            begin = time.perf_counter()
            result = function()
            best[how] = min(best[how], time.perf_counter() - begin)
            check(expected, result, how)
    for part, function in stages(frames, boxes, dynamic).items():
        best[part] = min(timed(function) for _ in range(repeat))
    persons = sum(map(len, boxes))
    return [
        {
            "how": how,
            "seconds": seconds,
            "persons_per_second": persons / seconds,
            "frames_per_second": len(frames) / seconds,
        }
        for how, seconds in best.items()
    ]


def one_by_one(network: OnnxTopDown, frame: np.ndarray, boxes: np.ndarray) -> np.ndarray:
    keypoints = []
    for box in boxes:
        region = crop_regions(box[None], network.width / network.height, network.recipe.padding)
        crop = warp_crop(frame, region[0], network.height, network.width)
        keypoints.append(crop_to_frame(network.joints(crop[None]), region, network.height, network.width)[0])
    return np.array(keypoints)


def check(expected: list[np.ndarray], actual: list[np.ndarray], how: str) -> None:
    """Check that keypoints agree. Rounding may flip the quarter-cell offset in up to one joint per thousand."""
    one, other = np.concatenate(expected), np.concatenate(actual)
    assert (np.abs(one - other).max(axis=2) > 1e-3).mean() < 1e-3, how


def stages(frames: np.ndarray, boxes: list[np.ndarray], network: OnnxTopDown) -> dict[str, Callable[[], Any]]:
    """Return the stages of `batched` as separate functions over all people."""
    height, width = network.height, network.width
    owners = np.repeat(np.arange(len(frames)), [len(rows) for rows in boxes])
    regions = crop_regions(np.concatenate(boxes), width / height, network.recipe.padding)
    crops = [warp_crop(frames[owner], region, height, width) for owner, region in zip(owners, regions, strict=True)]
    batches = [np.stack(crops[at : at + network.batch]) for at in range(0, len(crops), network.batch)]
    maps = [network.network.run(batch)[0] for batch in batches]
    return {
        "cutting": lambda: [
            warp_crop(frames[o], region, height, width) for o, region in zip(owners, regions, strict=True)
        ],
        "network": lambda: [network.network.run(batch) for batch in batches],
        "reading": lambda: [decode_msra(batch, STRIDE) for batch in maps],
    }


def timed(function: Callable[[], Any]) -> float:
    begin = time.perf_counter()
    function()
    return time.perf_counter() - begin


if __name__ == "__main__":
    main()
