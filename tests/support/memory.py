"""Measures peak memory, and writes long videos."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import av
import numpy as np
import psutil

from features.pipeline.workflow import HUGE_PAGES_ENV

MB = 10**6
HEIGHT, WIDTH = 120, 160


def write_long_video(path: Path, frames: int) -> None:
    """A textured ground with noise, and a square that crosses it again and again."""
    path.parent.mkdir(parents=True)
    grounds = np.random.default_rng(0).integers(90, 110, (8, HEIGHT, WIDTH, 3), np.uint8)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=25, options={"preset": "ultrafast", "crf": "20", "g": "50"})
        stream.width, stream.height, stream.pix_fmt = WIDTH, HEIGHT, "yuv420p"
        for number in range(frames):
            image = grounds[number % len(grounds)].copy()
            left = 8 * number % (WIDTH - 30)
            image[40:80, left : left + 30] = (230, 40, 40)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, format="rgb24")))
        container.mux(stream.encode())


@dataclass(frozen=True)
class Peak:
    """Most bytes that were resident: of the process that computes, and of it together with its children."""

    own: int = 0
    total: int = 0


def watched(project: Path, program: str, *arguments: str) -> tuple[Peak, str]:
    """The peak of a Python program that is started as jobs are, and what it printed."""
    command = [sys.executable, "-c", program, *arguments]
    environment = {**os.environ, **dict([HUGE_PAGES_ENV])}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=project, env=environment, stdout=pipe, stderr=pipe, text=True) as jobs:
        peak = Peak()
        for seen in resident(jobs):
            peak = Peak(max(peak.own, seen.own), max(peak.total, seen.total))
        output, errors = jobs.communicate()
    assert jobs.returncode == 0, errors
    return peak, output


def resident(process: subprocess.Popen[str]) -> Iterator[Peak]:
    """Resident bytes of a process and its children, looked at fifty times a second until it ends.

    Memory that both hold (the ring of decoded frames) counts twice in the total.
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
