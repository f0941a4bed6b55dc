"""Measures peak memory, and writes long videos."""

import os
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import av
import numpy as np
import psutil

from features.pipeline.state.plan import Plan
from features.pipeline.state.receipts import write_receipt
from features.pipeline.workflow import HUGE_PAGES_ENV
from tests.support.lab import do

MB = 10**6
HEIGHT, WIDTH = 120, 160


def write_long_video(path: Path, frames: int) -> None:
    """Write a square repeatedly crossing a noisy, textured background."""
    path.parent.mkdir(parents=True)
    backgrounds = np.random.default_rng(0).integers(90, 110, (8, HEIGHT, WIDTH, 3), np.uint8)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=25, options={"preset": "ultrafast", "crf": "20", "g": "50"})
        stream.width, stream.height, stream.pix_fmt = WIDTH, HEIGHT, "yuv420p"
        for number in range(frames):
            image = backgrounds[number % len(backgrounds)].copy()
            left = 8 * number % (WIDTH - 30)
            image[40:80, left : left + 30] = (230, 40, 40)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode())


def run_rules(plan: Plan, rules: Iterable[str]) -> None:
    """Index the videos, run all jobs of these rules, and print each rule with the frames that its jobs processed.

    A long video has several jobs per feature. It is indexed from packets, so `survey` has the count, not `index`.
    """
    for rule in ("index", *rules):
        frames = 0
        for batch in plan.batches[rule]:
            receipt = do(plan, rule, batch.id)
            assert not receipt.failed, receipt.failed
            write_receipt(plan, receipt)
            frames += receipt.frames
        if rule != "index":
            print(rule, frames)


@dataclass(frozen=True)
class Peak:
    """Peak resident bytes of the main process (`own`), and including its children (`total`)."""

    own: int = 0
    total: int = 0


def watched(project: Path, program: str, *arguments: str) -> tuple[Peak, str]:
    """Run a Python program in a job's environment, and return its peak memory and stdout."""
    command = [sys.executable, "-c", program, *arguments]
    environment = {**os.environ, **dict([HUGE_PAGES_ENV])}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=project, env=environment, stdout=pipe, stderr=pipe, text=True) as jobs:
        peak = Peak()
        for sample in resident(jobs):
            peak = Peak(max(peak.own, sample.own), max(peak.total, sample.total))
        output, errors = jobs.communicate()
    assert jobs.returncode == 0, errors
    return peak, output


def resident(process: subprocess.Popen[str]) -> Iterator[Peak]:
    """Sample the resident bytes of a process and its children at 50 Hz until it exits.

    Shared memory (the ring buffer of decoded frames) counts twice in the total.
    """
    root = psutil.Process(process.pid)
    while process.poll() is None:
        own = rss(root)
        yield Peak(own, own + sum(rss(child) for child in children(root)))
        time.sleep(0.02)


def rss(process: psutil.Process) -> int:
    try:
        return int(process.memory_info().rss)
    except psutil.NoSuchProcess:
        return 0


def children(process: psutil.Process) -> list[psutil.Process]:
    try:
        return process.children(recursive=True)
    except psutil.NoSuchProcess:
        return []
