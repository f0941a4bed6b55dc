"""The share of known people that get a box, a pose, a track and a cube, with and without tiles, and what that costs.

    python -m bench.small_people [--folder FOLDER]
    python -m bench.small_people --anomalous   # only those who fall, ride or flee; also needs DETR in ./weights
    python -m bench.small_people --falls       # config/falls.yaml against chain-small, on falls and on pedestrians

Computes the features of `config/wide-view.yaml`, without flow, on one thread. With --folder, it keeps the store and an
image of each case there. Needs external data (docs/development/testing.md). Writes small_people.json,
anomalous_people.json or falls.json to bench/results.
"""

import argparse
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from typing import Any
from unittest.mock import patch

import av
import cv2
import numpy as np

import features
from bench.support import reference_people as people
from bench.support.anomalous_people import measure_anomalous_people
from bench.support.falls import measure_falls
from bench.support.machine import save, shared
from bench.support.reference_people import match
from features.config.schema import read_config_keys
from features.extract.boxes.recipe import BoxExtractor
from features.extract.poses.table import read_people
from features.installation import find_config_file
from features.store.artifact import Artifact
from features.utils.iou import box_iou

WEIGHTS = ("onnx/yolox_nano.onnx", "onnx/ultralight_simplepose_256x192.onnx")
# Data -> its clips, the side of its tiles, and the IoU of a match. Boxes around skeletons are only approximate.
CASES: dict[str, tuple[Callable[[Path], people.Clips], int, float]] = {
    "wide view": (people.wide_view, 480, 0.4),
    "ShanghaiTech": (people.shanghaitech, 480, 0.4),
    "plaza, drone": (people.plaza_drone, 320, 0.5),
    "Ped2": (people.ped2, 160, 0.5),
}
FALSE_IOU = 0.3  # a person box is false if it reaches this with no reference box
MAX_JOINT_ERROR = 0.2  # mean distance of a pose from the reference's joints, in box heights
STAGES = ("box", "pose", "track", "cube")


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--folder", type=Path, help="a new folder for the store and the images")
    part = parser.add_mutually_exclusive_group()
    part.add_argument("--falls", action="store_true", help="measure what config/falls.yaml gains and loses")
    part.add_argument("--anomalous", action="store_true", help="follow the anomalous people up to STG-NF's windows")
    args, rows = parser.parse_args(), []
    weights = shared("weights", needs=WEIGHTS)
    with tempfile.TemporaryDirectory() as temporary:
        folder = args.folder or Path(temporary, "small_people")
        folder.mkdir(parents=True, exist_ok=args.anomalous or args.falls)  # timed boxes must not be stored
        if args.falls:
            name, measured = "falls", measure_falls(folder)
        elif args.anomalous:
            name, measured = "anomalous_people", measure_anomalous_people(folder, [weights, Path("weights")])
        else:
            name, measured = "small_people", measure_all(folder, weights)
        for row in measured:
            rows.append(row)
            print(row, flush=True)
    save(name, {"rows": rows})


def measure_all(folder: Path, weights: Path) -> Iterator[dict[str, Any]]:
    """Yield the results of each case, without and with tiles."""
    for data, (list_clips, tile, iou) in CASES.items():
        clips = list(list_clips(folder))
        for side in (None, tile):
            yield {"data": data, "tile": side, **measure(clips, side, iou, folder, weights)}


def measure(
    clips: list[tuple[Path, list[people.Reference]]], tile: int | None, iou: float, folder: Path, weights: Path
) -> dict[str, Any]:
    """Compute the chain for each clip, and return the shares in percent and the CPU time of the boxes."""
    chain = {**read_config_keys(find_config_file("wide-view"))["features"], "flow": None}
    chain["boxes"] = {**chain["boxes"], "tile": tile}
    counts, seconds, missed = Counter[str](), Counter[str](), []
    with timed("extract", seconds), timed("_run_probe", seconds):
        for path, references in clips:
            stored = features.compute(path, **chain, store=folder / "store", weights=weights, threads=1)
            counts.update(count_people(stored, references, iou))
            missed.append(round(stored["boxes"].meta["statistics"]["missed_people"], 2))
    draw_middle_frame(path, stored, references, folder / f"{path.stem}-{tile}.png")
    frames, detecting = sum(len(references) for _, references in clips), seconds["extract"] - seconds["_run_probe"]
    return {
        "frames": frames,
        "people": counts["people"],
        **{stage: round(100 * counts[stage] / counts["people"], 1) for stage in STAGES},
        "false_boxes": round(100 * counts["false"] / max(1, counts["boxes"]), 1),
        "cpu_ms_per_frame": round(1000 * detecting / frames, 1),
        "probe_cpu_s_per_video": round(seconds["_run_probe"] / len(clips), 2),
        "missed_people": missed,
    }


@contextmanager
def timed(method: str, seconds: Counter[str]) -> Iterator[None]:
    """Add the CPU time of a method of the box extractor to `seconds`."""
    original = getattr(BoxExtractor, method)

    def wrapper(*arguments: Any) -> Any:
        start = time.process_time()
        result = original(*arguments)
        seconds[method] += time.process_time() - start
        return result

    with patch.object(BoxExtractor, method, wrapper):
        yield


def count_people(stored: Mapping[str, Artifact], references: list[people.Reference], iou: float) -> Counter[str]:
    """Count the reference people, those that reach each of the `STAGES`, and all and false person boxes."""
    counts, poses = Counter[str](), read_people(stored["poses"], stored["tracks"])
    tables = stored["boxes"].table("boxes"), stored["cubes"].table("boxes")
    for frame, reference in enumerate(references):
        boxes, cubes = (rows[rows[:, 5] == 0] for rows in (table.frame(frame) for table in tables))
        here = poses.only(poses.frames == frame)
        known, rows = match(reference.boxes, here.boxes, iou)
        if reference.joints is not None:
            errors = np.linalg.norm(reference.joints[known] - here.keypoints[rows, :, :2], axis=2)
            heights = reference.boxes[known, 3] - reference.boxes[known, 1]
            rows = rows[np.nanmean(errors, axis=1) < MAX_JOINT_ERROR * heights]
        on_object = (box_iou(boxes, np.vstack([reference.boxes, reference.others])) >= FALSE_IOU).any(axis=1)
        counts.update(people=len(reference.boxes), boxes=len(boxes), false=int((~on_object).sum()))
        counts.update(box=len(match(reference.boxes, boxes, iou)[0]), cube=len(match(reference.boxes, cubes, iou)[0]))
        counts.update(pose=len(rows), track=int((here.ids[rows] >= 0).sum()))
    return counts


def draw_middle_frame(
    video: Path, stored: Mapping[str, Artifact], references: list[people.Reference], file: Path
) -> None:
    """Draw the reference in green, person boxes in red, and the joints of tracked poses in yellow."""
    frame, poses = len(references) // 2, read_people(stored["poses"], stored["tracks"])
    with av.open(str(video)) as source:
        image = next(islice(source.decode(video=0), frame, None)).to_ndarray(format="bgr24").copy()
    boxes = stored["boxes"].table("boxes").frame(frame)
    for rows, colour in ((references[frame].boxes, (0, 255, 0)), (boxes[boxes[:, 5] == 0], (0, 0, 255))):
        for box in rows[:, :4].round().astype(int):
            cv2.rectangle(image, box[:2], box[2:], colour)
    for point in poses.keypoints[(poses.frames == frame) & (poses.ids >= 0), :, :2].reshape(-1, 2):
        cv2.circle(image, point.round().astype(int), 1, (0, 255, 255))
    cv2.imwrite(str(file), image)


if __name__ == "__main__":
    main()
