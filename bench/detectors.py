"""Frames per CPU second of the small detectors on one thread, with pre- and post-processing but without decoding.

    python -m bench.detectors

Needs external data (docs/development/testing.md). Writes bench/results/detectors.json.
"""

import os
import time
from itertools import islice
from pathlib import Path
from typing import Any

import av
import numpy as np

from bench.support.machine import ped2_folder, save, shared
from features.extract.boxes.backend import FrameBlock
from features.extract.feature import Machine
from features.recipe import Context
from features.registry import find

FRAMES, FIRST_FRAME = 32, 100
DETECTORS = [
    ("YOLOX-nano", "onnx", {"weights": "onnx/yolox_nano.onnx"}),
    ("YOLOX-nano", "mmdet", {"config": "yolox_nano_8xb8-300e_coco", "weights": "yolox_nano_mmdet.pth"}),
    ("RTMDet-nano", "onnx", {"weights": "onnx/rtmdet_nano.onnx"}),
]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    os.environ["OMP_NUM_THREADS"] = "1"  # before torch or onnxruntime is loaded
    weights = shared("weights", needs=[options["weights"] for _, _, options in DETECTORS])
    videos = shared("data", "neutral", "one-by-one-person-detection.mp4"), ped2_folder() / "clips/Test004.mkv"
    clips, rows = [read_frames(video) for video in videos], []
    for network, backend, options in DETECTORS:
        detector = find("boxes", backend).configured(options, Context("folder", (weights,), {})).load(Machine())
        rates = {f"{clip.shape[2]}x{clip.shape[1]}": frames_per_second(detector, clip) for clip in clips}
        print(network, backend, rates)
        rows.append({"network": network, "backend": backend, "frames_per_cpu_s": rates})
    save("detectors", {"rows": rows})


def read_frames(video: Path) -> np.ndarray:
    """Decode `FRAMES` frames as RGB, with the neighbour at each end that a block holds."""
    with av.open(str(video)) as source:
        frames = islice(source.decode(video=0), FIRST_FRAME, FIRST_FRAME + FRAMES + 2)
        return np.stack([frame.to_ndarray(format="rgb24") for frame in frames])


def frames_per_second(detector: Any, frames: np.ndarray) -> float:
    """Time one pass over the frames, after a first one that warms up."""
    for _ in range(2):
        start = time.process_time()
        detector.boxes(FrameBlock(None, 0, frames), [np.zeros((0, 4))] * FRAMES)
    return round(FRAMES / (time.process_time() - start), 1)


if __name__ == "__main__":
    main()
