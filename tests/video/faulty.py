"""A decoding process that does what the name of the video says: crash, hang, eat memory."""

import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from features.video import worker

honest_probe, honest_decord = worker.probe_source, worker.read_decord


def misbehave(path: Path, beat: Any) -> Any:
    """Index a video, or fail as its name says."""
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
    return honest_probe(path, beat)


def misread(path: Path, *more: Any) -> Iterator[Any]:
    """Decode with decord, or crash or hang in the middle of the video if its name says so."""
    for number, frame in enumerate(honest_decord(path, *more)):
        if number == 13 and "segfault" in path.name:
            os.kill(os.getpid(), signal.SIGSEGV)
        if number == 13 and "stall" in path.name:
            time.sleep(600)
        yield frame


def main(shared: int, memory: int, threads: int) -> None:
    """The honest worker with a dishonest decoder."""
    worker.probe_source, worker.read_decord = misbehave, misread
    worker.main(shared, memory, threads)
