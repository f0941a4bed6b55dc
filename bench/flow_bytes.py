"""Size of stored optical flow against float32 `.npy`: `python -m bench.flow_bytes`.

Computes DIS (medium preset) and RAFT-small flow for 40 frame pairs of a grayscale Ped2 clip and of a color clip. The
flow is quantized to int16 at 1/64 pixel, as in the pipeline, and written in every store format. Reports the compression
ratio (a factor of 2 comes from the quantization), the maximum error (at most 1/128 pixel), and write and read speed in
MB of float32 per second.

With `--conversion`, measures instead what converting stored features to HDF5 costs; see `support/conversion.py`.

Needs external data (docs/development/testing.md). Writes bench/results/flow_bytes.json, or flow_bytes_conversion.json.
"""

import argparse
import tempfile
import time
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any

import av
import numpy as np

from bench.support import conversion
from bench.support.machine import save, shared
from features.extract.feature import Machine
from features.extract.flow.backend import flow_array_spec, flow_geometry
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.registry import find
from features.store.artifact import open_writer, read_artifact
from features.store.layout import SUFFIXES

PAIRS = 40
CLIPS = [
    ("Ped2 Test004, grey 240x360", ("data", "ucsdped2", "clips", "Test004.mkv"), 60),
    ("people, colour 432x768", ("data", "neutral", "one-by-one-person-detection.mp4"), 150),
]
BACKENDS: dict[str, dict[str, Any]] = {
    "dis": {"backend": "dis"},
    "dis at 512x384": {"backend": "dis", "size": (512, 384)},
    "raft-small": {"preset": "raft-small"},
}
FORMATS = [("zarr", "default"), ("zarr", "portable"), ("zarr", "zstd"), ("hdf5", "default")]


def main() -> None:
    """Run the benchmark, then print and save the results."""
    rows = []
    paths = {clip: shared(*parts) for clip, parts, _ in CLIPS}
    weights = shared("weights", needs=["raft-small.pth"])
    for clip, _, first in CLIPS:
        frames = read_frames(paths[clip], first, PAIRS + 1)
        for backend, choice in BACKENDS.items():
            with tempfile.TemporaryDirectory() as folder:
                measurements = measure(compute_flow(choice, frames, weights), Path(folder))
            rows += [{"clip": clip, "backend": backend, **row} for row in measurements]
    head = f"{'clip':28} {'backend':15} {'form':16}"
    print(f"{head} {'bytes':>12} {'ratio':>7} {'max error px':>13} {'write MB/s':>11} {'read MB/s':>10}")
    for row in rows:
        numbers = (
            f"{row['bytes']:12,} {row['ratio']:7.1f} {row['error']:13.5f} {row['write']:11.0f} {row['read']:10.0f}"
        )
        print(f"{row['clip']:28} {row['backend']:15} {row['form']:16} {numbers}")
    print(f"saved {save('flow_bytes', {'pairs': PAIRS, 'rows': rows})}")


def read_frames(path: Path, first: int, count: int) -> np.ndarray:
    """Read consecutive frames as uint8 (count, h, w, 3) RGB."""
    with av.open(str(path)) as container:
        frames = (frame.to_ndarray(format="rgb24") for frame in container.decode(video=0))
        return np.stack([frame for number, frame in enumerate(frames) if first <= number < first + count])


def compute_flow(choice: dict[str, Any], frames: np.ndarray, weights: Path) -> np.ndarray:
    """Compute the flow of consecutive frames, float32 (pairs, 2, h, w) in pixels."""
    recipe = FlowRecipe.resolve(choice, Context("bench", (weights,), {"frames": FramesRecipe()}))
    method = find("flow", recipe.backend)(recipe, Machine())
    height, width = frames.shape[1:3]
    geometry = flow_geometry(height, width, recipe.seen(height, width), method.min_side, method.multiple)
    resized = geometry.frames(frames)
    pairs = [geometry.vectors(method.pairs(one[None], other[None]))[0] for one, other in pairwise(resized)]
    return np.stack(pairs).astype(np.float32)


def measure(flow: np.ndarray, folder: Path) -> list[dict[str, Any]]:
    """Return one row per format, starting with `.npy`."""
    start = time.perf_counter()
    np.save(folder / "flow.npy", flow)
    written = time.perf_counter()
    np.load(folder / "flow.npy")
    read = time.perf_counter()
    npy_bytes, megabytes = (folder / "flow.npy").stat().st_size, flow.nbytes / 1e6
    speeds = {"write": megabytes / (written - start), "read": megabytes / (read - written)}
    rows = [{"form": "float32 .npy", "bytes": npy_bytes, "ratio": 1.0, "error": 0.0, **speeds}]
    for form, codec in FORMATS:
        path = folder / f"{codec}{SUFFIXES[form]}"
        times = [time.perf_counter()]
        write(path, form, codec, flow)
        times.append(time.perf_counter())
        with read_artifact(path) as artifact:
            restored = artifact["flow"][:]
        times.append(time.perf_counter())
        size = path.stat().st_size
        rows.append(
            {
                "form": f"{form} {codec}",
                "bytes": size,
                "ratio": npy_bytes / size,
                "error": float(np.abs(restored - flow).max()),
                "write": megabytes / (times[1] - times[0]),
                "read": megabytes / (times[2] - times[1]),
            }
        )
    return rows


def write(path: Path, form: str, codec: str, flow: np.ndarray) -> None:
    """Write flow frame by frame, as the pipeline does."""
    spec = replace(flow_array_spec(*flow.shape[2:], 64), codec=codec)
    with path.open("w+b") as file:
        writer = open_writer(file, form, "0" * 64, "flow", {})
        writer.add(spec)
        for row in flow:
            writer.append("flow", row[None])
        writer.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--conversion", action="store_true", help="measure the conversion from Zarr to HDF5")
    if parser.parse_args().conversion:
        conversion.main()
    else:
        main()
