"""The host's cost per frame of a GPU's jobs, of cubes and of the flow baselines, beside plain scripts.

    python -m bench.feeding [--rounds 3] [--only STAGE...]

No GPU runs, so no result is a GPU's throughput. Each stage takes its code path for a GPU, from stored JPEG frames to a
store, around a network that costs nothing. ONNX files with the real ones' shapes replay the outputs of YOLOX-nano and
SimplePose, and flow replays fields of DIS. A plain script makes the library calls that the stage cannot avoid.

CPU ms    CPU time of all threads
GIL ms    the part of that during which the GIL is held
releases  how often the GIL is released; in a job, each release wakes another video's thread

Each figure is the lowest of the rounds. Releases hardly depend on the machine or its load, but times do.

Needs Linux, a C compiler and external data (docs/development/testing.md). Writes bench/results/feeding.json.
"""

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from bench.support.feeding.inputs import Footage, require_data, write_inputs
from bench.support.feeding.meter import COSTS, build_library
from bench.support.machine import save
from features.pipeline.workflow import HUGE_PAGES_ENV

STAGES = ("flow", "boxes", "boxes-yolox-s", "poses", "poses-rtmpose", "clips", "clips-ten-crops", "cubes", "baselines")
LARGE_FRAME_STAGES = ("flow-at-480p", "flow-working-size")
CASES = {
    Footage("shanghaitech_video_01_002/01_002.avi", 856, 480, first=100, frames=192): STAGES,
    Footage("shanghaitech_clip/01_0015.mp4", 640, 360, first=0, frames=192): STAGES,
    Footage("shanghaitech_video_01_002/01_002.avi", 1920, 1080, first=100, frames=33): LARGE_FRAME_STAGES,
}


def measure(footage: Footage, rounds: int, stages: Sequence[str]) -> dict[str, Any]:
    """Measure stages in a new process, which has the meter, and huge pages as in a job."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        variables = dict([HUGE_PAGES_ENV], LD_PRELOAD=str(build_library(folder)), OMP_NUM_THREADS="1")
        write_inputs(footage, folder)
        command = [sys.executable, "-m", "bench.support.feeding.stages", name, str(rounds), *stages]
        subprocess.run(command, env=os.environ | variables, cwd=Path(__file__).parents[1], check=True)
        return {**footage._asdict(), **json.loads((folder / "results.json").read_text(encoding="utf-8"))}


def format_result(result: dict[str, Any]) -> str:
    """Return the table of one footage."""
    lines = [
        f"{result['width']} x {result['height']}, {result['people_per_frame']} people per frame",
        f"{'per frame':18}" + "".join(f"{cost:>10}{'plain':>8}" for cost in COSTS) + "  CPU / plain",
    ]
    for stage, sides in result["stages"].items():
        ours = sides["ours"]
        plain = sides.get("plain", dict.fromkeys(COSTS, math.nan))
        cells = "".join(f"{ours[cost]:10.2f}{plain[cost]:8.2f}" for cost in COSTS)
        lines.append(f"{stage:18}{cells}{ours['CPU ms'] / plain['CPU ms']:13.2f}".replace("nan", "  -"))
    return "\n".join(lines)


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="runs of each stage and its plain script")
    parser.add_argument(
        "--only", nargs="+", choices=STAGES + LARGE_FRAME_STAGES, help="run only these, and do not save the results"
    )
    args = parser.parse_args()
    for footage in CASES:
        require_data(footage)

    results = []
    for footage, stages in CASES.items():
        if chosen := [stage for stage in stages if not args.only or stage in args.only]:
            results.append(measure(footage, args.rounds, chosen))
            print(format_result(results[-1]), flush=True)
    if not args.only:
        save("feeding", {"rounds": args.rounds, "results": results})


if __name__ == "__main__":
    main()
