"""Throughput of motion boxes and cubes, against frame-by-frame processing as in the reference scripts.

    python -m bench.boxes_cubes --clip UCSDped2/Test001.mkv --boxes vec_boxes_test.npz

The baselines blur, crop and resize frame by frame. Both sides run on each source: image `files`, from which the
baseline reads each frame's window as LBR-SPR and VEC do while `ours` reads each file once, and frames in `memory`. All
must give equal results. Without arguments, the input is synthetic noise and boxes of Ped2's size. The variants are
interleaved on one thread, and the lowest CPU time of `--repeat` runs counts. Writes bench/results/boxes_cubes.json.
"""

import argparse
import tempfile
import time
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from bench.support.machine import save
from features.extract.boxes.backend import blocks_with_neighbours
from features.extract.boxes.motion import GradientRecipe, frame_gradients, gradient_boxes
from features.extract.cubes.crop import crop_cubes, sliding_windows, window_indices

RECIPE = GradientRecipe(threshold=18, blur=3, min_area=100)
CONTEXT, SIZE = 2, 32

ImageSource = Callable[[int], np.ndarray]
Variant = Callable[[ImageSource], list[np.ndarray]]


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
        rates = f"{row['frames_per_second']:7.0f} frames/s, baseline {row['baseline_frames_per_second']:7.0f}"
        print(f"{row['what']:6} from {row['source']:7} {rates}, speedup {row['speedup']:.1f}")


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

    def ours(image: ImageSource) -> list[np.ndarray]:
        blocks = blocks_with_neighbours(SourceVideo(image, len(frames)), 16)
        return [
            gradient_boxes(step, nothing, RECIPE)
            for block in blocks
            for step in frame_gradients(block.padded, RECIPE.blur)
        ]

    def one_by_one(image: ImageSource) -> list[np.ndarray]:
        return [
            one_frame_boxes([image(n) for n in window_indices(i, len(frames), 1, "hard")]) for i in range(len(frames))
        ]

    return compare("boxes", frames, files, repeat, ours, one_by_one)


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
    def ours(image: ImageSource) -> list[np.ndarray]:
        windows = sliding_windows(map(image, range(len(frames))), len(frames), CONTEXT, "hard")
        return [crop_cubes(images, rows, SIZE) for images, rows in zip(windows, boxes, strict=True)]

    def one_by_one(image: ImageSource) -> list[np.ndarray]:
        return [
            one_frame_cubes([image(n) for n in window_indices(i, len(frames), CONTEXT, "hard")], rows)
            for i, rows in enumerate(boxes)
        ]

    return compare("cubes", frames, files, repeat, ours, one_by_one)


def one_frame_cubes(images: list[np.ndarray], boxes: np.ndarray) -> np.ndarray:
    """Reproduce LBR-SPR's get_foreground."""
    batch = np.array(images)
    cubes = []
    for box in boxes:
        x1, y1, x2, y2 = (int(np.ceil(corner)) for corner in box[:4])
        crop = batch[:, y1:y2, x1:x2, :]
        cubes.append(np.array([cv2.resize(image, (SIZE, SIZE)) for image in crop]))
    return np.array(cubes, np.uint8).reshape(-1, len(images), SIZE, SIZE, 3)


class SourceVideo:
    """A video that takes each frame from a source once."""

    def __init__(self, image: ImageSource, count: int) -> None:
        self.image, self.count = image, count

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        for start in range(0, self.count, rows):
            yield np.stack([self.image(number) for number in range(start, min(start + rows, self.count))])


def compare(
    what: str, frames: np.ndarray, files: list[str], repeat: int, ours: Variant, baseline: Variant
) -> list[dict[str, Any]]:
    """Time both variants on each source, check that their results are equal, and return one row per source."""
    sources: dict[str, ImageSource] = {
        "files": lambda number: cv2.imread(files[number], cv2.IMREAD_COLOR_RGB),
        "memory": lambda number: frames[number],
    }
    expected, rows = ours(sources["memory"]), []
    for source, image in sources.items():
        best = dict.fromkeys((ours, baseline), float("inf"))
        for variant in [*best] * repeat:
            begin = time.process_time()
            result = variant(image)
            best[variant] = min(best[variant], time.process_time() - begin)
            assert all(np.array_equal(one, other) for one, other in zip(expected, result, strict=True)), source
        rates = {
            "frames_per_second": len(frames) / best[ours],
            "baseline_frames_per_second": len(frames) / best[baseline],
        }
        rows.append({"what": what, "source": source, **rates, "speedup": best[baseline] / best[ours]})
    return rows


if __name__ == "__main__":
    main()
