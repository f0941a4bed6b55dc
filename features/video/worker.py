"""The decoding process. A damaged video may crash it, block it, or fill its memory; nobody else is harmed.

It reads one JSON request per line from standard input, and writes JSON messages to standard output. Frames go to the
parent through a ring buffer in shared memory. Each slot holds frames of one block. {"filled": n} says that the next
slot holds n frames. The parent answers with an empty line when the slot is free again.
"""

import json
import mmap
import os
import signal
import sys
import time
from collections.abc import Iterator, Sequence
from math import prod
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np

from features.errors import SourceError, Transient
from features.utils.system import (
    can_allocate,
    inherited_memory_limit,
    limit_memory,
    memory_advice,
    reports_out_of_memory,
)
from features.video.decoding import MOST_THREADS, SPARE_BYTES
from features.video.decord_reader import frame_checksum, read_decord
from features.video.display import Display, stretch
from features.video.probe import header_of, may_need_display, probe
from features.video.readers import READERS, read_pyav, scaled

BEAT_SECONDS = 1.0


class Connection:
    """Messages to and from the parent."""

    def __init__(self, requests: BinaryIO, messages: BinaryIO) -> None:
        self._requests = requests
        self._messages = messages
        self._last = 0.0

    def send(self, **message: Any) -> None:
        """Send one message."""
        self._messages.write(json.dumps(message).encode() + b"\n")
        self._messages.flush()
        self._last = time.monotonic()

    def beat(self) -> None:
        """Tell the parent that this process is alive, unless it sent a message within the last second."""
        if time.monotonic() - self._last > BEAT_SECONDS:
            self.send(alive=True)

    def receive(self) -> bytes:
        """The next line from the parent. If the parent is gone, this process ends."""
        line = self._requests.readline()
        if not line:
            sys.exit(0)
        return line


def main(shared: int, memory: int, threads: int) -> None:
    """Answer requests until the parent is gone.

    `shared` is the descriptor of the file behind the ring buffer, `memory` a limit in bytes.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    threads = min(threads, MOST_THREADS)
    limit_memory(memory, threads=2 * threads)  # FFmpeg and OpenCV each have a pool
    os.environ["OPENCV_FOR_THREADS_NUM"] = str(threads)  # OpenCV reads it when a video needs it
    connection = Connection(sys.stdin.buffer, os.fdopen(os.dup(1), "wb"))
    os.dup2(2, 1)  # what a library prints must not look like a message
    connection.send(ready=True)
    while True:
        if request := connection.receive().strip():  # empty: a slot that became free after the last frame
            answer({**json.loads(request), "threads": threads}, shared, connection)


def answer(request: dict[str, Any], shared: int, connection: Connection) -> None:
    """Answer one request. Errors are sent to the parent; most of them mean that the video is damaged."""
    path = Path(request["path"])
    try:
        if request["ask"] == "index":
            connection.send(index=probe(path, connection.beat).to_json())
        elif request["ask"] == "stated":
            connection.send(stated=header_of(path))
        elif request["ask"] == "display":
            connection.send(display=may_need_display(path, connection.beat))
        elif request["ask"] == "checksums":
            count = request["frames"]
            frames = read_pyav(path, range(count), count, request["whole"], connection.beat, request["threads"])
            connection.send(checksums=[frame_checksum(frame) for frame in frames])
        else:
            fill(_frames(path, request, connection), request, shared, connection)
            connection.send(end=True)
    except Exception as error:  # a damaged file may raise anything
        connection.send(**_failure(path, error))


def _failure(path: Path, error: Exception) -> dict[str, str]:
    """Return the message for an error. Only `refused` is recorded, so a lack of memory must never become that."""
    text = " ".join(str(error).split())
    if isinstance(error, Transient):
        return {"transient": text}
    reported = not isinstance(error, SourceError) and reports_out_of_memory(text.replace(str(path), ""))
    if isinstance(error, MemoryError) or reported or not can_allocate(SPARE_BYTES):
        advice = memory_advice() if inherited_memory_limit() else "scale the video down"
        return {"transient": f"{path}: decoding it takes more memory than is allowed; {advice}"}
    if isinstance(error, SourceError):
        return {"refused": text}
    if isinstance(error, ImportError):
        return {"missing": error.name or text}
    return {"refused": f"{path}: cannot be decoded ({type(error).__name__}: {text})"}


def _frames(path: Path, request: dict[str, Any], connection: Connection) -> Iterator[np.ndarray]:
    """The requested frames, scaled. Raises SourceError if their size is not the one in the index."""
    frames, height, width = request["source"]
    rows, columns = request["ring"][2:4]
    numbers: Sequence[int] = request["numbers"] if "numbers" in request else range(*request["range"])
    display = Display.from_json(request.get("display", {}))
    if "checksums" in request:
        found = read_decord(path, numbers, request["checksums"], connection.beat, request["threads"])
    else:
        read = READERS[request["reader"]]
        found = read(path, numbers, frames, request["whole"], connection.beat, request["threads"], display)
    for number, decoded in zip(numbers, found, strict=True):
        picture = stretch(decoded, display.aspect)
        if picture.shape != (height, width, 3):
            size = f"{picture.shape[1]}x{picture.shape[0]}"
            raise SourceError(f"{path}: frame {number} has {size} pixels, its index says {width}x{height}")
        yield scaled(picture, rows, columns, request.get("quick", False))


def fill(frames: Iterator[np.ndarray], request: dict[str, Any], shared: int, connection: Connection) -> None:
    """Write frames into the ring buffer. Wait whenever no slot is free."""
    slots, rows = request["ring"][:2]
    with mmap.mmap(shared, prod(request["ring"])) as memory:
        ring = np.frombuffer(memory, np.uint8).reshape(request["ring"])
        try:
            row = slot = 0
            for number, picture in enumerate(frames, start=1):
                if row == 0 and slot >= slots:
                    connection.receive()
                ring[slot % slots, row] = picture
                row += 1
                if row == rows or number % request["block"] == 0:
                    connection.send(filled=row)
                    row, slot = 0, slot + 1
            if row:
                connection.send(filled=row)
        finally:
            del ring
