"""Boxes and poses on images of COCO's validation set, through `features run`, `features export` and pycocotools.

    python -m bench.coco FOLDER

Each image is a video of one frame. Pose networks get the annotated boxes of the people who have keypoints.
Writes bench/results/coco.json.
"""

import csv
import json
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

import numpy as np

from bench.support.machine import save, shared
from bench.support.quality import parse_data_folder, require_evaluator, require_files, run_and_export

OBJECTS = "annotations/instances_val2017.json"
PEOPLE = "annotations/person_keypoints_val2017.json"
IMAGE = "val2017/{:012}.jpg"
PERSON = 1  # COCO's category

YOLOX = "yolox_nano.onnx"
RTMDET = "rtmdet_nano.onnx"  # detects only people
SIMPLEPOSE = "ultralight_simplepose_256x192.onnx"
MOVENET = "movenet-lightning.onnx"
FILTERS = {
    "default": {},
    "cover: 1": {"cover": 1},
    # `nms` is that with which YOLOX's authors evaluate. pycocotools applies its own limit, per class.
    "none": {"floor": 0.01, "nms": 0.65, "limit": 1000, "score": 0, "min_area": 0, "cover": 1, "best_class": False},
}
POSES = [{"weights": SIMPLEPOSE}, {"weights": SIMPLEPOSE, "heatmap": "dark"}, {"weights": MOVENET}]

Row = dict[str, Any]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    data = parse_data_folder(__doc__, [OBJECTS, PEOPLE])
    evaluator = require_evaluator("pycocotools")
    weights = shared("weights", "onnx", needs=[YOLOX, RTMDET, SIMPLEPOSE, MOVENET])
    rows = []
    for measure in (measure_boxes, measure_poses):
        with tempfile.TemporaryDirectory() as folder:
            for row in measure(data, Path(folder, "videos"), weights):
                rows.append(row)
                print(row, flush=True)
    save("coco", {"evaluator": evaluator, "rows": rows})


def measure_boxes(data: Path, videos: Path, weights: Path) -> Iterator[Row]:
    """Yield the AP of each detector with each filter."""
    truth = read_truth(data / OBJECTS)
    images = sorted(truth.imgs)
    categories = sorted(truth.cats)
    copy_images(data, images, videos)
    for detector in (YOLOX, RTMDET):
        for name, options in FILTERS.items():
            features = {"boxes": {"backend": "onnx", "weights": detector, **options}}
            out = run_and_export(videos, features, "boxes", "csv", weights)
            boxes = [box for image in images for box in read_boxes(out, image, categories)]

            row = {"boxes": detector, "filter": name, "images": len(images)}
            row["person_ap"] = average_precision(truth, boxes, "bbox", [PERSON])
            if detector == YOLOX:
                row["ap"] = average_precision(truth, boxes, "bbox", categories)
            yield row


def measure_poses(data: Path, videos: Path, weights: Path) -> Iterator[Row]:
    """Yield the keypoint AP of each pose network."""
    truth = read_truth(data / PEOPLE)
    people = [person for person in truth.anns.values() if person["num_keypoints"]]
    images = sorted({person["image_id"] for person in people})
    copy_images(data, images, videos)

    arrays = {}
    for image in images:
        boxes = np.array([person["bbox"] for person in people if person["image_id"] == image])
        boxes[:, 2:] += boxes[:, :2]
        arrays |= {f"image{image}_boxes": boxes, f"image{image}_offsets": [0, len(boxes)]}
    np.savez(videos.with_name("boxes.npz"), **arrays)

    for network in POSES:
        features = {
            "boxes": {"backend": "import", "files": "boxes.npz"},
            "poses": {"backend": "onnx", "origins": ["imported"], **network},
        }
        out = run_and_export(videos, features, "poses", "coco", weights)
        poses = [pose for image in images for pose in read_poses(out, image)]
        yield {"poses": network, "people": len(people), "ap": average_precision(truth, poses, "keypoints", [PERSON])}


def read_truth(path: Path) -> Any:
    from pycocotools.coco import COCO

    with redirect_stdout(None):
        return COCO(path)


def copy_images(data: Path, images: list[int], videos: Path) -> None:
    require_files(data / IMAGE.format(image) for image in images)
    for image in images:
        (videos / f"image{image}").mkdir(parents=True)
        shutil.copy(data / IMAGE.format(image), videos / f"image{image}" / "0.jpg")


def read_boxes(out: Path, image: int, categories: list[int]) -> Iterator[Row]:
    """Yield an image's exported boxes as COCO results."""
    for row in csv.DictReader((out / f"image{image}_boxes.csv").read_text().splitlines()):
        x1, y1, x2, y2, score, label = (float(row[name]) for name in ("x1", "y1", "x2", "y2", "score", "label"))
        box = [x1, y1, x2 - x1, y2 - y1]
        yield {"image_id": image, "category_id": categories[int(label)], "bbox": box, "score": score}


def read_poses(out: Path, image: int) -> Iterator[Row]:
    """Yield an image's exported poses as COCO results."""
    for pose in json.loads((out / f"image{image}.json").read_text()):
        yield {"image_id": image, "category_id": PERSON, "keypoints": pose["keypoints"], "score": pose["score"]}


def average_precision(truth: Any, results: list[Row], kind: str, categories: list[int]) -> float:
    """Return COCO's AP in percent, over the IoU or OKS thresholds from 0.5 to 0.95."""
    from pycocotools.cocoeval import COCOeval

    with redirect_stdout(None):
        evaluation = COCOeval(truth, truth.loadRes(results), kind)
        evaluation.params.catIds = categories
        evaluation.evaluate()
        evaluation.accumulate()
        evaluation.summarize()
    return round(100 * float(evaluation.stats[0]), 1)


if __name__ == "__main__":
    main()
