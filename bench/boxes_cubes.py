"""Throughput of motion boxes and cubes, against frame-by-frame processing as in the reference scripts.

    python -m bench.boxes_cubes --clip UCSDped2/Test001.mkv --boxes vec_boxes_test.npz

The baselines blur, crop and resize frame by frame. `files` reads each frame's window from image files, as LBR-SPR and
VEC do; `memory` takes it from memory. `ours` also starts from memory, so only `memory` does the same work. All must
give equal results. Without arguments, the input is synthetic noise and boxes of Ped2's size. The variants are
interleaved on one thread, and the best of `--repeat` runs counts. Writes bench/results/boxes_cubes.json.
"""

import argparse
import tempfile
import time
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from bench.machine import save
from features.extract.boxes.backend import blocks_with_neighbours
from features.extract.boxes.motion import GradientRecipe, frame_gradients, gradient_boxes
from features.extract.cubes.crop import crop_cubes, sliding_windows, window_indices

RECIPE = GradientRecipe(threshold=18, blur=3, min_area=100)
CONTEXT, SIZE = 2, 32


def main() -> None:
    """Run the benchmark, then print and save the results."""
    arguments = parser().parse_args()
    cv2.setNumThreads(1)
    frames = read_clip(arguments.clip) if arguments.clip else noise_frames()
    boxes = load_boxes(arguments.boxes, arguments.clip) if arguments.boxes else grid_boxes(len(frames))
    with tempfile.TemporaryDirectory() as folder:
        files = write_images(frames, Path(folder))
        rows = [
            *measure_boxes(frames, boxes, files, arguments.repeat),
            *measure_cubes(frames, boxes, files, arguments.repeat),
        ]
    result = {
        "clip": arguments.clip.name if arguments.clip else "noise",
        "frames": len(frames),
        "size": list(frames.shape[1:3]),
        "boxes": sum(map(len, boxes)),
        "rows": rows,
    }
    save("boxes_cubes", result)
    for row in rows:
        rates = f"{row['frames_per_second']:9.0f} frames/s {row['per_second']:9.0f} {row['what']}/s"
        print(f"{row['what']:8} {row['how']:10} {rates}")


def parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clip", type=Path)
    parser.add_argument("--boxes", type=Path, help="npz with <clip>_boxes and <clip>_offsets")
    parser.add_argument("--repeat", type=int, default=3)
    return parser


def read_clip(path: Path) -> np.ndarray:
    import av

    with av.open(str(path)) as file:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in file.decode(video=0)])


def noise_frames() -> np.ndarray:
    texture = np.random.default_rng(0).integers(0, 256, (240, 360, 3), np.uint8)
    return np.stack([np.roll(texture, step, axis=1) for step in range(120)])


def load_boxes(path: Path, video: Path) -> list[np.ndarray]:
    file = np.load(path)
    boxes, offsets = file[f"{video.stem}_boxes"], file[f"{video.stem}_offsets"]
    return [boxes[start:stop] for start, stop in pairwise(offsets)]


def grid_boxes(frames: int) -> list[np.ndarray]:
    x, y = np.meshgrid(np.arange(20, 320, 60), np.arange(20, 200, 60))
    corners = np.stack([x.ravel(), y.ravel()], axis=1).astype(np.float32)
    return [np.concatenate([corners, corners + np.float32([13, 28])], axis=1)] * frames


def write_images(frames: np.ndarray, folder: Path) -> list[str]:
    paths = [str(folder / f"{number:04d}.tif") for number in range(len(frames))]
    for path, frame in zip(paths, frames, strict=True):
        cv2.imwrite(path, frame[..., ::-1])
    return paths


def measure_boxes(frames: np.ndarray, boxes: list[np.ndarray], files: list[str], repeat: int) -> list[dict[str, Any]]:
    nothing = np.empty((0, 4), np.float32)

    def ours() -> list[np.ndarray]:
        blocks = blocks_with_neighbours(MemoryVideo(frames), 16)
        return [
            gradient_boxes(step, nothing, RECIPE)
            for block in blocks
            for step in frame_gradients(block.padded, RECIPE.blur)
        ]

    def one_by_one(image: Callable[[int], np.ndarray]) -> list[np.ndarray]:
        return [
            one_frame_boxes([image(n) for n in window_indices(i, len(frames), 1, "hard")]) for i in range(len(frames))
        ]

    return compare(
        "boxes",
        len(frames),
        repeat,
        ours,
        {"files": lambda: one_by_one(reader(files)), "memory": lambda: one_by_one(lambda n: frames[n])},
    )


def one_frame_boxes(images: list[np.ndarray]) -> np.ndarray:
    """Reproduce VEC's get_mt_bboxes, which blurs an image again for each pair that it belongs to."""
    total = np.zeros_like(images[0])
    for one, other in pairwise(images):
        blurred = [cv2.GaussianBlur(image, (RECIPE.blur, RECIPE.blur), 0) for image in (one, other)]
        total = total + cv2.absdiff(*blurred)
    grey = cv2.cvtColor(cv2.threshold(total, RECIPE.threshold, 255, cv2.THRESH_BINARY)[1], cv2.COLOR_BGR2GRAY)
    boxes = []
    for contour in cv2.findContours(grey, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_SIMPLE)[0]:
        x, y, w, h = cv2.boundingRect(contour)
        if (w + 1) * (h + 1) > RECIPE.min_area and w / h < 10 and h / w < 10:
            boxes.append([max(0, x - 2), max(0, y - 2), min(x + w + 2, grey.shape[1]), min(y + h + 2, grey.shape[0])])
    return np.array(boxes, np.float32).reshape(-1, 4)


def measure_cubes(frames: np.ndarray, boxes: list[np.ndarray], files: list[str], repeat: int) -> list[dict[str, Any]]:
    def ours() -> list[np.ndarray]:
        windows = sliding_windows(frames, len(frames), CONTEXT, "hard")
        return [crop_cubes(images, rows, SIZE) for images, rows in zip(windows, boxes, strict=True)]

    def one_by_one(image: Callable[[int], np.ndarray]) -> list[np.ndarray]:
        return [
            one_frame_cubes([image(n) for n in window_indices(i, len(frames), CONTEXT, "hard")], rows)
            for i, rows in enumerate(boxes)
        ]

    return compare(
        "cubes",
        len(frames),
        repeat,
        ours,
        {"files": lambda: one_by_one(reader(files)), "memory": lambda: one_by_one(lambda n: frames[n])},
    )


def one_frame_cubes(images: list[np.ndarray], boxes: np.ndarray) -> np.ndarray:
    """Reproduce LBR-SPR's get_foreground."""
    batch = np.array(images)
    cubes = []
    for box in boxes:
        x1, y1, x2, y2 = (int(np.ceil(corner)) for corner in box[:4])
        crop = batch[:, y1:y2, x1:x2, :]
        cubes.append(np.array([cv2.resize(image, (SIZE, SIZE)) for image in crop]))
    return np.array(cubes, np.uint8).reshape(-1, len(images), SIZE, SIZE, 3)


class MemoryVideo:
    """An in-memory video."""

    def __init__(self, frames: np.ndarray) -> None:
        self.frames = frames

    def blocks(self, rows: int):
        for start in range(0, len(self.frames), rows):
            yield self.frames[start : start + rows]


def reader(files: list[str]) -> Callable[[int], np.ndarray]:
    return lambda number: cv2.imread(files[number])[..., ::-1].copy()


def compare(
    what: str,
    frames: int,
    repeat: int,
    ours: Callable[[], list[np.ndarray]],
    others: dict[str, Callable[[], list[np.ndarray]]],
) -> list[dict[str, Any]]:
    """Time each variant, check that their results are equal, and return one row per variant."""
    expected = ours()
    variants = {**others, "ours": ours}
    best = dict.fromkeys(variants, float("inf"))
    for _ in range(repeat):
        for how, function in variants.items():
            begin = time.perf_counter()
            result = function()
            best[how] = min(best[how], time.perf_counter() - begin)
            assert all(np.array_equal(one, other) for one, other in zip(expected, result, strict=True)), how
    count = sum(map(len, expected))
    return [
        {
            "what": what,
            "how": how,
            "count": count,
            "seconds": seconds,
            "frames_per_second": frames / seconds,
            "per_second": count / seconds,
        }
        for how, seconds in best.items()
    ]


if __name__ == "__main__":
    main()
