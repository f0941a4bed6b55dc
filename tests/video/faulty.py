"""A decoder process that crashes, hangs or exhausts memory, depending on the video's name."""

import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from features.video.decoding import worker

real_probe, real_decord = worker.probe_source, worker.read_decord


def misbehave(path: Path, beat: Any) -> Any:
    """Index a video, or fail in the way that its name selects."""
    if "crash" in path.name:
        os.kill(os.getpid(), signal.SIGSEGV)
    if "hang" in path.name:
        time.sleep(600)
    if "eat" in path.name:
        hoard = []
        while True:
            hoard.append(bytearray(1 << 26))
    if "babble" in path.name:
        print("a library that prints", flush=True)
    return real_probe(path, beat)


def misread(path: Path, *more: Any) -> Iterator[Any]:
    """Decode with decord, but crash or hang mid-video if the name selects that."""
    for number, frame in enumerate(real_decord(path, *more)):
        if number == 13 and "segfault" in path.name:
            os.kill(os.getpid(), signal.SIGSEGV)
        if number == 13 and "stall" in path.name:
            time.sleep(600)
        yield frame


def main(shared: int, memory: int, threads: int) -> None:
    """Run the real worker with the faulty decoder functions."""
    worker.probe_source, worker.read_decord = misbehave, misread
    worker.main(shared, memory, threads)
