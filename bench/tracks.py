"""Tracking accuracy and speed (excluding detection) on the plaza dataset, which has exact ground truth.

    python -m bench.tracks [--detector yolox_nano.onnx --weights FOLDER]

Uses six test clips, each from a static camera and from a drone. The input boxes are the ground truth (`true`),
simulated detections (`fair`: the noise model of tests/extract/tracks/scenes.py, three seeds) and, with --detector, a
network's detections. The simulated ones are also tracked at 10 frames per second.
Writes bench/results/tracks.json.
"""

import argparse
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from bench._support.machine import save
from features.config.schema import read_config_keys
from features.evaluate.tracking import TrackingCounts, Trajectories, count_tracking_errors
from features.extract.boxes.backend import blocks_with_neighbours
from features.extract.boxes.onnx import OnnxDetector, OnnxDetectorRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.tracks.backend import Detections
from features.installation import find_config_file
from features.plaza import Plaza
from features.recipe import Context
from tests.extract.tracks.scenes import FAIR, Noise, Pictured, detected, filmed, table, tracker

CLIPS = range(1, 7)
SEEDS = 3
PERSON, SCORE = 0, 0.2
TRACKERS: dict[str, dict[str, Any]] = {
    "bytetrack": {"backend": "bytetrack"},
    "ocsort": {"backend": "ocsort"},
    "botsort still": {"backend": "botsort", "camera": "still"},
    "botsort flow": {"backend": "botsort", "camera": "flow"},
    "botsort orb": {"backend": "botsort", "camera": "orb"},
    "bytetrack buffered": {"backend": "bytetrack", "iou_buffer": 0.5},
    "wide-view": read_config_keys(find_config_file("wide-view"))["features"]["tracks"],
}


def main() -> None:
    """Run the benchmark, then print and save the results."""
    arguments = parser().parse_args()
    cv2.setNumThreads(1)
    rows = []
    for camera in ("still", "drone"):
        plaza = Plaza(None, Path("unrendered"), camera=camera)
        clips = [filmed(plaza.truth(f"test/{number}")) for number in CLIPS]
        for boxes, inputs in detections_by_source(clips, arguments).items():
            for name in TRACKERS:
                rows.append({"camera": camera, "boxes": boxes, "tracker": name, **evaluate_tracker(name, inputs)})
                print(*rows[-1].values(), sep="  ", flush=True)
    save("tracks", {"clips": len(CLIPS), "rows": rows})


def parser() -> argparse.ArgumentParser:
    """Build the argument parser."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--detector", help="file name of an ONNX detector")
    parser.add_argument("--weights", type=Path, default=Path("weights"), help="folder that contains the detector")
    return parser


TrackerInputs = list[tuple[Trajectories, Pictured, Detections]]


def detections_by_source(
    clips: list[tuple[Trajectories, Pictured]], arguments: argparse.Namespace
) -> dict[str, TrackerInputs]:
    """Return the detections of all clips, by source."""
    by_source = {
        "true": [(people, video, detected(people, video.frames, Noise(), 0)) for people, video in clips],
        "fair": simulate_detector(clips),
        "fair, 10 fps": simulate_detector([resample(*clip, fps=10) for clip in clips]),
    }
    if arguments.detector:
        context = Context("plaza", (arguments.weights,), {"frames": FramesRecipe()})
        network = OnnxDetectorRecipe.configured({"weights": arguments.detector}, context).load(Machine(batch=4))
        by_source[arguments.detector] = [
            (people, video, table(list(detect_people(network, video)))) for people, video in clips
        ]
    return by_source


def simulate_detector(clips: list[tuple[Trajectories, Pictured]]) -> TrackerInputs:
    """Return noisy detections of each clip, once for each seed."""
    return [
        (people, video, detected(people, video.frames, FAIR, 1000 * seed + number))
        for seed in range(SEEDS)
        for number, (people, video) in enumerate(clips, 1)
    ]


def resample(people: Trajectories, video: Pictured, fps: float) -> tuple[Trajectories, Pictured]:
    """Return a clip at a lower frame rate."""
    frames = np.arange(0, video.frames, video.fps / fps).astype(int)
    rows = np.isin(people.frames, frames)
    kept = Trajectories(np.searchsorted(frames, people.frames[rows]), people.ids[rows], people.boxes[rows])
    return kept, Pictured(video.pixels[frames], fps)


def detect_people(network: OnnxDetector, video: Pictured) -> Iterator[list[list[float]]]:
    """Yield the corners and scores of the people that a network detects in each frame."""
    for block in blocks_with_neighbours(video, 16):
        for detections in network.boxes(block, [np.empty((0, 7))] * len(block.numbers)):
            yield detections[(detections[:, 5] == PERSON) & (detections[:, 4] > SCORE), :5].tolist()


def evaluate_tracker(name: str, inputs: TrackerInputs) -> dict[str, Any]:
    """Evaluate one tracker on a list of clips."""
    backend, total, seconds = tracker(TRACKERS[name]), TrackingCounts(), 0.0
    for people, video, rows in inputs:
        start = time.process_time()
        tracked = backend.track(video, rows, lambda frames: None)
        seconds += time.process_time() - start
        total += count_tracking_errors(people, Trajectories(rows.frames, tracked.ids, rows.boxes))
    frames = sum(video.frames for _, video, _ in inputs)
    return {
        "true_boxes": total.truth,
        "mota": round(float(total.mota.value or 0), 3),
        "idf1": round(float(total.idf1.value or 0), 3),
        "switches_per_1000_boxes": round(1000 * total.switches / total.truth, 1),
        "frames_per_second": round(frames / seconds),
    }


if __name__ == "__main__":
    main()
