"""The cases of `bench.sparse_reads`, for any version of the package. Run it in an empty folder, with VIDEO WEIGHTS."""

import hashlib
import json
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import psutil

import features
from features.store.arrays import ArraySpec
from features.store.artifact import Artifact, open_writer, read_artifact
from features.store.layout import SUFFIXES
from features.store.table import TableWriter

FRAMES = 1500  # of the stored arrays, with eight boxes each
VIDEO_FRAMES = 1600
MIN_SECONDS = 1.0  # a read is repeated for this long, and the fastest counts
READS: dict[str, Callable[[Artifact], Any]] = {
    "step": lambda artifact: artifact["flow"][::50],
    "list": lambda artifact: artifact["flow"][list(range(0, FRAMES, 50))],
    "iteration": lambda artifact: list(artifact["boxes"]),
    "index loop": lambda artifact: list(map(artifact["boxes"].__getitem__, range(8 * FRAMES))),
    "frame loop": lambda artifact: [artifact.table("boxes").frame(frame) for frame in range(FRAMES)],
}
PEOPLE = {"poses, one visit": range(725, 757), "poses, nobody": range(0)}  # the frames with a person


def write_arrays(file_format: str) -> Path:
    """Store random flow and boxes."""
    rng = np.random.default_rng(0)
    path = Path(f"arrays{SUFFIXES[file_format]}")
    with path.open("w+b") as file:
        out = open_writer(file, file_format, "0" * 64, "boxes", {})
        out.add(ArraySpec("flow", "int16", (2, 60, 80), 1, scale_factor=1 / 64, fill_value=-32768))
        table = TableWriter(out, "boxes", ("x1", "y1", "x2", "y2", "score", "label", "origin"))
        for _ in range(FRAMES):
            out.append("flow", rng.random((1, 2, 60, 80), np.float32))
            table.frame(rng.random((8, 7)))
        table.close()
        out.close()
    return path


def time_read(path: Path, read: Callable[[Artifact], Any]) -> tuple[float, str]:
    """Time a read of a newly opened artifact, and hash its values."""
    seconds: list[float] = []
    while sum(seconds) < MIN_SECONDS:
        with read_artifact(path) as artifact:
            started = time.process_time()
            values = read(artifact)
            seconds.append(time.process_time() - started)
    return round(min(seconds), 5), hashlib.sha256(np.asarray(values).tobytes()).hexdigest()


def cpu_seconds() -> float:
    """Return the CPU time of this process and of its children, running or ended."""
    process = psutil.Process()
    return float(sum(sum(each.cpu_times()[:4]) for each in (process, *process.children(recursive=True))))


def time_poses(video: Path, weights: str, people: range) -> tuple[float, str]:
    """Time the poses of an indexed video with stored boxes, including loading the network."""
    file = Path(f"boxes{len(people)}.npz").absolute()
    offsets = np.cumsum([0, *(frame in people for frame in range(VIDEO_FRAMES))])
    np.savez(file, camera_boxes=np.tile([300.0, 100, 380, 300], (len(people), 1)), camera_offsets=offsets)
    settings: dict[str, Any] = {"boxes": {"backend": "import", "files": str(file)}, "store": "store", "threads": 1}
    features.compute(video, **settings)
    started = cpu_seconds()
    poses = {"backend": "onnx", "weights": weights, "origins": "imported"}
    with features.compute(video, poses=poses, **settings)["poses"] as artifact:
        assert len(artifact["poses"]) == len(people)
        return round(cpu_seconds() - started, 2), f"{artifact.key} {artifact.meta['digest']}"


def main(video: str, weights: str) -> None:
    """Print case -> (seconds, digest) as JSON."""
    results = {case: time_poses(Path(video), weights, people) for case, people in PEOPLE.items()}
    for file_format in SUFFIXES:
        path = write_arrays(file_format)
        results |= {f"{file_format} {case}": time_read(path, read) for case, read in READS.items()}
    print(json.dumps(results))


if __name__ == "__main__":
    main(*sys.argv[1:])
