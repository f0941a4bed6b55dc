"""The peak memory of each built-in model's score, evaluate and report jobs, at two lengths of a video with ten people.

    python -m bench.job_memory                        # every model; about half an hour on one core
    python -m bench.job_memory stgnf --folder /tmp/kept

Each job runs in a process of its own, with one thread. The long video has ten times the frames and events of the short
one. `hour` extends the line through both peaks to 90,000 frames. Exits with status 1 if that exceeds the job's request.
Needs Linux. Updates bench/results/job_memory.json.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping
from contextlib import ExitStack, chdir
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from bench.support import crowds
from bench.support.machine import RESULTS, save
from bench.unusual import PROJECT, run
from features.config.defaults import DEFAULT_MOTION
from features.config.files.writer import write_config
from features.config.schema import load_config
from features.pipeline.commands.direct.loop import run_in_order
from features.pipeline.planning.planner import make_plan
from features.pipeline.workflow import HUGE_PAGES_ENV

HOUR_FRAMES = 3600 * crowds.FPS
MEASURED_RULES = ("score", "evaluate", "report")
STEPS = {"survey": "prepare:survey", "score": "train:score_model", "evaluate": "evaluate:evaluate_scores"}
STEPS["report"] = "report:write_report"
# Runs one job, and prints its peak. `getrusage` would count the parent's memory too.
JOB = """
import pkgutil, sys
from functools import partial
from pathlib import Path
from features.pipeline.jobs.job import Job
from features.pipeline.state.plan import load_plan
from features.pipeline.state.receipts import write_receipt

step, folder, rule, batch = sys.argv[1:]
plan = load_plan(Path(folder))
write_receipt(plan, pkgutil.resolve_name(f"features.pipeline.steps.{step}")(Job(plan, rule, batch, 1)))
print(Path("/proc/self/status").read_text())
"""


@dataclass(frozen=True)
class Recording:
    """A kind of input: the function that writes it, the frames of the short video, and the keys of its config."""

    name: str
    write: Callable[[Path, int], None]
    frames: int
    keys: Mapping[str, Any]


@dataclass(frozen=True)
class Case:
    """A model with its features. A fusion's `models` include its members."""

    recording: Recording
    features: Mapping[str, Any]
    models: list[Any]
    trains_on_test: bool = False  # it is then trained on the short video only, which saves most of the time


SKELETONS = Recording("skeletons", crowds.write_skeletons, 4000, {"dataset": "trajectories"})
PIXELS = Recording("pixels", crowds.write_videos, 400, {"dataset": "folder"})
CLIPS = Recording("clips", partial(crowds.write_clips, channels=1024), 4000, {"dataset": "folder"})
EMBEDDINGS = Recording("embeddings", partial(crowds.write_clips, channels=512), 4000, {"dataset": "folder"})
SCORES = Recording("scores", crowds.write_scores, 4000, {"dataset": "folder"})
POSES = {"poses": "import", "tracks": "import"}
BOXES = {"flow": {"backend": "dis", "quality": "ultrafast"}, "boxes": "motion"}
IMPORTED = {"clips": {"backend": "import", "provenance": "random"}}
ARNET, LAD = {"name": "arnet", "epochs": 1}, {"name": "lad", "max_epoch": 1}
LBRSPR = {"name": "lbrspr", "epochs": 1, "use_flow": False}
CASES = {
    "stgnf": Case(SKELETONS, POSES, [{"name": "stgnf", "epochs": 1}]),
    "unusual-poses": Case(SKELETONS, POSES, ["unusual"]),
    "unusual": Case(PIXELS, {"motion": DEFAULT_MOTION}, ["unusual"]),
    "attributes": Case(PIXELS, BOXES | {"objects": {"look": "off"}}, ["attributes"]),
    "lbrspr": Case(PIXELS, BOXES | {"cubes": "lbrspr"}, [LBRSPR], trains_on_test=True),
    "cells": Case(PIXELS, {"flow": BOXES["flow"], "cells": "grid"}, [{"name": "cells", "trees": 10}]),
    "gru": Case(PIXELS, {"maps": {"weights": "random"}}, [{"name": "gru", "steps": 10}]),
    "arnet": Case(CLIPS, IMPORTED, [ARNET]),
    "lad": Case(CLIPS, IMPORTED, [LAD]),
    "rtfm": Case(CLIPS, IMPORTED, [{"name": "rtfm", "steps": 2}]),
    "sentences": Case(EMBEDDINGS, IMPORTED, [{"name": "sentences", "network": "ViT-B-32", "weights": "random"}]),
    "fusion": Case(CLIPS, IMPORTED, [ARNET, LAD, {"name": "fusion", "of": {"arnet": 1, "lad": 1}}]),
    "import": Case(SCORES, {}, [{"name": "import", "file": "../scores.csv"}]),
}


def main() -> None:
    """Measure the chosen models, and print and save their rows."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="NAME", help=f"default: {' '.join(CASES)}")
    parser.add_argument("--folder", type=Path, help="keep the videos and the features in this folder")
    args = parser.parse_args()
    if unknown := set(args.cases) - set(CASES):
        parser.error(f"unknown model {min(unknown)!r}; choose from {' '.join(CASES)}")

    too_large = []
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        for name in args.cases or CASES:
            jobs = measure(name, folder)
            print(name, *(f"{rule}: {row}" for rule, row in jobs.items()), sep="\n  ", flush=True)
            too_large += [f"{rule} of {name}" for rule, row in jobs.items() if row["hour_mb"] > row["request_mb"]]
            saved = RESULTS / "job_memory.json"
            earlier = json.loads(saved.read_text())["models"] if saved.exists() else {}
            save("job_memory", {"models": earlier | {name: {"frames": CASES[name].recording.frames, **jobs}}})
    if too_large:
        raise SystemExit(f"an hour of video would exceed the request of: {', '.join(too_large)}")


def measure(name: str, folder: Path) -> dict[str, dict[str, float]]:
    """Return rule -> its peaks in MB for the short and the long video, their ratio, and the peak for an hour."""
    frames = CASES[name].recording.frames
    short, long = (measure_jobs(name, folder, length) for length in (frames, 10 * frames))
    rows = {}
    for rule in MEASURED_RULES:
        growth = max(0, long[rule] - short[rule]) / (9 * frames)
        rows[rule] = {
            "short_mb": short[rule],
            "long_mb": long[rule],
            "ratio": round(long[rule] / short[rule], 2),
            "hour_mb": round(long[rule] + growth * (HOUR_FRAMES - 10 * frames)),
            "request_mb": requested_memory(rule),
        }
    return rows


def requested_memory(rule: str) -> int:
    """Return the MB that a rule requests at its first attempt."""
    (request,) = re.findall(r"PIPELINE\.memory\((\d+)", (PROJECT / "rules" / f"{rule}.smk").read_text(encoding="utf-8"))
    return int(request)


def measure_jobs(name: str, folder: Path, frames: int) -> dict[str, int]:
    """Compute a model's features and train it. Then run its other jobs in a new store, and return their peaks in MB."""
    case = CASES[name]
    data = folder / f"{case.recording.name}-{frames}"
    if not data.exists():
        case.recording.write(data / "videos", frames)

    with tempfile.TemporaryDirectory(dir=data) as temporary, chdir(temporary):
        work = Path(temporary)
        keys = {**case.recording.keys, "root": str(data / "videos"), "work": str(work), "protocols": ["raw"]}
        keys |= {"features": dict(case.features), "models": case.models, "store": str(data / "store")}
        keys |= {"published": {"clips": str(data / "clips")}} if "clips" in case.features else {}
        if case.trains_on_test:
            short = folder / f"{case.recording.name}-{case.recording.frames}" / "videos"
            write_config(
                work / "training.yaml", keys | {"root": str(short), "dataset": {"name": "folder", "as": "short"}}
            )
            run(work / "training.yaml", 1, "train")
            keys |= {"features": {}, "models": [], "learned": "short"}

        file = work / "config.yaml"
        write_config(file, keys)
        run(file, 1, *case.features, "train")
        write_config(file, keys | {"store": [str(work / "store"), str(data / "store")]})
        plan, peaks = make_plan(load_config(file), cores=1), dict[str, int]()

        def run_job(rule: str, batch: str) -> bool:
            command = [sys.executable, "-P", "-c", JOB, STEPS[rule], str(plan.folder), rule, batch]
            environment = os.environ | dict([HUGE_PAGES_ENV]) | {"OMP_NUM_THREADS": "1"}
            status = subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=True)
            (kibibytes,) = re.findall(r"VmHWM:\s*(\d+)", status.stdout)
            peaks[rule] = max(peaks.get(rule, 0), round(int(kibibytes) * 1024 / 1e6))
            return True

        run_in_order(plan, run_job)
    return peaks


if __name__ == "__main__":
    main()
