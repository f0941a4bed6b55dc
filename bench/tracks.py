"""Tracking accuracy and speed (excluding detection) under camera motion, on the plaza dataset's synthetic drone.

    python -m bench.tracks [--cost]

Uses six test clips, at 25 and 10 frames per second. Detections are simulated from the ground truth (`fair`: the noise
model of tests/extract/tracks/scenes.py, three seeds). For real video, see `bench.mot17`.
Writes bench/results/tracks.json.

`--cost` measures the time and memory of `two_way` instead, on up to an hour of a crowd, for tracks_cost.json.
"""

import argparse
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from bench.mot17 import BYTETRACK
from bench.support.machine import save
from bench.support.tracking_metrics import TrackingCounts, Trajectories, count_tracking_errors
from bench.support.two_way_cost import PEOPLE, measure_costs
from features.config.schema import read_config_keys
from features.extract.tracks.backend import Detections
from features.installation import find_config_file
from features.plaza import Plaza
from tests.extract.tracks.scenes import FAIR, Pictured, detected, filmed, tracker

CLIPS = range(1, 7)
SEEDS = 3
TRACKERS: dict[str, dict[str, Any]] = {
    "bytetrack": BYTETRACK,
    "ocsort": {"backend": "ocsort"},
    "botsort still": {"backend": "botsort", "camera": "still"},
    "botsort flow": {"backend": "botsort", "camera": "flow"},
    "botsort orb": {"backend": "botsort", "camera": "orb"},
    "bytetrack buffered": BYTETRACK | {"iou_buffer": 0.5},
    "wide-view": read_config_keys(find_config_file("wide-view"))["features"]["tracks"],
}


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cost", action="store_true", help="measure the time and memory of two_way")
    if parser.parse_args().cost:
        save("tracks_cost", {"people": PEOPLE, "rows": print_rows(measure_costs())})
    else:
        save("tracks", {"clips": len(CLIPS), "rows": print_rows(measure_drone())})


def print_rows(rows: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Print each row as soon as it is measured, and return them all."""
    printed = []
    for row in rows:
        print(*row.values(), sep="  ", flush=True)
        printed.append(row)
    return printed


def measure_drone() -> Iterator[dict[str, Any]]:
    """Yield the results of each tracker at each frame rate."""
    cv2.setNumThreads(1)
    plaza = Plaza(None, Path("unrendered"), camera="drone")
    clips = [filmed(plaza.truth(f"test/{number}")) for number in CLIPS]
    detections = {
        "fair": simulate_detector(clips),
        "fair, 10 fps": simulate_detector([resample(*clip, fps=10) for clip in clips]),
    }
    for boxes, inputs in detections.items():
        for name in TRACKERS:
            yield {"camera": "drone", "boxes": boxes, "tracker": name, **evaluate_tracker(name, inputs)}


TrackerInputs = list[tuple[Trajectories, Pictured, Detections]]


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
