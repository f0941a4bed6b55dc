"""Segments of a long video: how many jobs share it, what that costs, and how much work a killed job loses.

Snakemake computes `motion` in a single pass, then again as for 16 cores. In the second run, one job is killed in the
middle of a segment, and is retried. A memory limit makes the jobs take turns, so that the benchmark needs one core.
"""

import json
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from features.pipeline.planning.segment_jobs import SEGMENT_FRAMES
from features.pipeline.state.plan import PLAN_VARIABLE, load_plan
from features.store.artifact import read_artifact

PROJECT = Path(__file__).resolve().parents[2]
CORES = 16
KILL_AFTER = 0.5  # fraction of the segments that are saved before a job is killed


def measure_segments(video: Path, frames: int) -> dict[str, float]:
    """Run both ways and compare them. Exits if their artifacts differ.

    `overhead` is the extra CPU time per segment: a job's start-up, the overlap, the join and the killed job's loss.
    """
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "videos" / "test").mkdir(parents=True)
        (folder / "videos" / "test" / video.name).symlink_to(video)
        whole, shared = folder / "whole", folder / "segments"
        single = _finish(_start(whole, "--cores", "1", "--config", "segment_frames=0"), whole)
        process = _start(shared, "--cores", str(CORES), "--resources", "mem_mb=2000", "--retries", "1")
        _kill_a_job(shared, process, frames)
        spent = _finish(process, shared)
        if _content(whole) != _content(shared):
            raise SystemExit("the joined segments differ from the single pass")
        jobs = sum(batch.part is not None for batch in load_plan(shared / "plan").batches["motion"])
        stored = re.findall(r"stored the segment of frames (\d+) to (\d+)", (shared / "log.txt").read_text("utf-8"))
    lengths = [int(last) + 1 - int(first) for first, last in stored]
    return {
        "jobs": jobs,
        "segments": len(lengths),
        "most_lost_by_a_kill": max(lengths) / frames,
        "frames_stored_twice": sum(lengths) - frames,
        "single_pass": single,
        "in_segments": spent,
        "overhead": (spent - single) / len(lengths),
    }


def _start(folder: Path, *options: str) -> subprocess.Popen[bytes]:
    """Start Snakemake in a new folder, with its plan in `plan`."""
    (folder / "plan").mkdir(parents=True)
    config = {"root": str(folder.parent / "videos"), "features": {"motion": {"size": 48}}}
    (folder / "config.yaml").write_text(json.dumps(config), encoding="utf-8")
    command = [sys.executable, "-m", "snakemake", "motion", "--snakefile", str(PROJECT / "Snakefile")]
    command += ["--configfile", "config.yaml", *options]
    environment = {**os.environ, "PYTHONPATH": str(PROJECT), PLAN_VARIABLE: str(folder / "plan")}
    with (folder / "log.txt").open("wb") as log:
        return subprocess.Popen(command, cwd=folder, env=environment, stdout=log, stderr=log)


def _finish(process: subprocess.Popen[bytes], folder: Path) -> float:
    """Wait for a run and return its CPU seconds. Exits with its log if it fails."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    if process.wait():
        raise SystemExit((folder / "log.txt").read_text(encoding="utf-8")[-3000:])
    return float(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before)


def _kill_a_job(folder: Path, run: subprocess.Popen[bytes], frames: int) -> None:
    """Kill the job that is computing a segment, once half of the segments are saved."""
    store, enough = folder / "store", KILL_AFTER * frames / SEGMENT_FRAMES
    while run.poll() is None:
        if len(list(store.glob("segments/*/[!.]*"))) >= enough and list(store.glob("segments/*/.*.tmp")):
            for lease in store.glob("leases/[0-9a-f]*"):
                os.kill(int(lease.read_text().partition("pid=")[2].split()[0]), signal.SIGKILL)
                return
        time.sleep(0.2)
    raise SystemExit(f"the run ended before a job could be killed:\n{(folder / 'log.txt').read_text('utf-8')[-3000:]}")


def _content(folder: Path) -> list[Any]:
    (file,) = folder.glob("store/objects/*/*.motion.*")
    with read_artifact(file) as artifact:
        return [artifact.meta[name] for name in ("key", "digest", "statistics")]
