"""The parent's side of the decoding process: starts it, asks it, watches it, ends it, and uses it for many videos."""

import atexit
import json
import mmap
import os
import selectors
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from math import prod
from typing import Any

import numpy as np

from features.errors import FeaturesError, PackageMissing, SourceError, Transient
from features.installation import install_pipeline
from features.utils.system import anonymous_file, died_of_memory, memory_advice, single_threaded_environment
from features.utils.timeout import Patience
from features.video.header import Header

GIB = 1 << 30
START_SECONDS = 120.0  # to import what it needs, perhaps from a slow network file system
START = (
    "import sys, json; sys.path[:] = json.loads(sys.argv[1]); from {module} import main; main(*map(int, sys.argv[2:]))"
)


@dataclass(frozen=True)
class Limits:
    """What a decoding process may use, and when it is ended. Never part of a recipe.

    silence  it is ended after so many seconds without a decoded frame or another message, while it could work
    memory   bytes that it may allocate, without the frames in shared memory; not enforced on macOS
    worker   the module whose `main` decodes
    threads  number of threads that decode and scale. They change no pixel
    """

    silence: float = 120.0
    memory: int = 4 * GIB
    worker: str = "features.video.worker"
    threads: int = 1


# Shape of the ring buffer in shared memory through which frames go: (slots, rows, height, width, 3).
Ring = tuple[int, int, int, int, int]


class Decoder:
    """One decoding process. Each thread needs its own; `borrowed` gives it one."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self._shared = anonymous_file()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - lives as long as the process
        self._received = b""
        self._size = 0
        self.idle = False
        handle = self._shared.fileno()
        start = START.format(module=limits.worker)
        self._process = subprocess.Popen(
            [sys.executable, "-c", start, json.dumps(sys.path), *map(str, (handle, limits.memory, limits.threads))],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            bufsize=0,
            pass_fds=(handle,),
            env=single_threaded_environment(),
        )
        try:
            self._next_message("start", START_SECONDS)
        except BaseException as error:
            ended_itself = (self._process.poll() or 0) > 0
            starved = self._process.poll() is not None and self._died_of_memory()
            self.end()
            if isinstance(error, SourceError) and starved:
                raise Transient(f"the decoder ran out of memory while starting; {memory_advice()}") from None
            if isinstance(error, SourceError) and ended_itself:
                raise FeaturesError(f"no decoding process ({error}); {install_pipeline()}") from None
            raise
        self.idle = True

    @property
    def usable(self) -> bool:
        """True if the process is alive and waits for a request."""
        return self.idle and self._process.poll() is None

    def index(self, path: str) -> dict[str, Any]:
        """The index of a source, as JSON.

        Raises SourceError if the source cannot be decoded, and Transient if the process dies, hangs or runs out of
        memory.
        """
        self._ask({"ask": "index", "path": path})
        return dict(self._answer(path)["index"])

    def stated(self, path: str) -> tuple[int, int, int]:
        """What a source says of itself: number of frames, height, width. Nothing is decoded.

        Raises the same errors as `index`.
        """
        return self.header(path)[:3]

    def header(self, path: str) -> Header:
        """The header of a source. Raises the same errors as `index`."""
        self._ask({"ask": "stated", "path": path})
        return Header(*self._answer(path)["stated"])

    def may_need_display(self, path: str) -> bool:
        """Whether the index of a source may have a `Display`, by its headers. Raises the same errors as `index`."""
        self._ask({"ask": "display", "path": path})
        return bool(self._answer(path)["display"])

    def checksums(self, path: str, frames: int, whole: bool) -> list[int]:
        """The CRC-32 of each of the `frames` frames of a video file, by PyAV. If `whole`, it may have no more.

        Raises the same errors as `index`.
        """
        self._ask({"ask": "checksums", "path": path, "frames": frames, "whole": whole})
        return list(self._answer(path)["checksums"])

    def frames(self, path: str, request: dict[str, Any], ring: Ring) -> Iterator[np.ndarray]:
        """Views of the ring buffer, uint8 (rows, height, width, 3). Each is valid until the next one is asked for.

        Raises the same errors as `index`.
        """
        size = prod(ring)
        if size != self._size:
            self._shared.truncate(size)
            self._size = size
        memory = np.frombuffer(mmap.mmap(self._shared.fileno(), size), np.uint8).reshape(ring)
        left = len(request["numbers"] if "numbers" in request else range(*request["range"]))
        self._ask({"ask": "frames", "path": path, "ring": ring, **request})
        slot = 0
        while left:
            filled = self._answer(path)["filled"]
            left -= filled
            if not left:
                # Who takes the last frame may not ask again. The process is free for the next video all the same.
                self._answer(path)
            yield memory[slot, :filled]
            self._send(b"\n")
            slot = (slot + 1) % ring[0]

    def end(self) -> None:
        """Kill the process."""
        with suppress(OSError):
            self._process.send_signal(signal.SIGKILL)
        self._process.wait()
        for pipe in (self._process.stdin, self._process.stdout, self._shared, self._errors):
            if pipe:
                pipe.close()
        self.idle = False

    def _ask(self, request: dict[str, Any]) -> None:
        self.idle = False
        self._send(json.dumps(request).encode() + b"\n")

    def _send(self, line: bytes) -> None:
        assert self._process.stdin
        view = memoryview(line)
        with suppress(BrokenPipeError):  # the process died; `_next_message` says why
            while view:
                view = view[self._process.stdin.write(view) or 0 :]

    def _answer(self, path: str) -> dict[str, Any]:
        """The next message that is more than a sign of life. Errors of the process are raised here."""
        while "alive" in (answer := self._next_message(path, self._limits.silence)):
            pass
        self.idle = "filled" not in answer
        if "refused" in answer:
            raise SourceError(answer["refused"])
        if "transient" in answer:
            raise Transient(answer["transient"])
        if "missing" in answer:
            raise PackageMissing(f"decoding needs the package {answer['missing']}; {install_pipeline()}")
        return answer

    def _next_message(self, path: str, silence: float) -> dict[str, Any]:
        """The next message. Raises Transient if none comes in time, or if the process died."""
        assert self._process.stdout
        patience = Patience(self._process.pid, silence)
        pieces = [self._received]
        while b"\n" not in pieces[-1]:
            while not _is_readable(self._process.stdout.fileno(), patience.left):
                if not patience.left:
                    raise Transient(f"{path}: the decoder gave no frame for {silence:g} s; it was ended")
            pieces.append(os.read(self._process.stdout.fileno(), 1 << 20))
            if not pieces[-1]:
                died = f"{path}: the decoder died ({self._cause()})"
                if self._died_of_memory():
                    raise Transient(f"{died}, probably for lack of memory; {memory_advice()}")
                raise Transient(f"{died}; if it does so in every run, re-encode the video")
        line, _, self._received = b"".join(pieces).partition(b"\n")
        return dict(json.loads(line))

    def _cause(self) -> str:
        """Why the process ended: its signal, or its exit status and the last line that it wrote."""
        code = self._process.wait()
        last = self._last_errors()[-1:]
        return signal.Signals(-code).name if code < 0 else " ".join([f"exit status {code}", *last])

    def _died_of_memory(self) -> bool:
        return died_of_memory(self._process.wait(), " ".join(self._last_errors()), self._limits.memory)

    def _last_errors(self) -> list[str]:
        self._errors.seek(0)
        return self._errors.read().decode(errors="replace").strip().splitlines()[-5:]


def _is_readable(descriptor: int, timeout: float) -> bool:
    """Wait for data. `select.select` rejects descriptors above 1023, which a job with many decoders reaches."""
    with selectors.DefaultSelector() as selector:
        selector.register(descriptor, selectors.EVENT_READ)
        return bool(selector.select(timeout))


# Python may close a forgotten reader at any moment, also in a thread that has the lock.
_lock = threading.RLock()
# Processes that somebody uses. Without this, Python might forget one before the reader that would have ended it.
_lent: set[Decoder] = set()
# Idle processes by owner (process id) and limits: a fork must not use those of its parent.
_idle: dict[tuple[int, Limits], list[Decoder]] = {}


@contextmanager
def borrowed(limits: Limits) -> Iterator[Decoder]:
    """A decoding process for one video: an idle one if there is one, else a new one.

    Afterwards it is kept for the next video. If it failed, or was left in the middle of a video, it is ended.
    """
    owner = (os.getpid(), limits)
    decoder = _take_idle(owner) or Decoder(limits)
    _lent.add(decoder)
    try:
        yield decoder
    finally:
        _lent.discard(decoder)
        if decoder.usable:
            with _lock:
                _idle.setdefault(owner, []).append(decoder)
        else:
            decoder.end()


def _take_idle(owner: tuple[int, Limits]) -> Decoder | None:
    with _lock:
        while _idle.get(owner):
            decoder = _idle[owner].pop()
            if decoder.usable:
                return decoder
            decoder.end()
    return None


@atexit.register
def end_decoders() -> None:
    """End all idle decoding processes that this process started."""
    with _lock:
        for owner in [owner for owner in _idle if owner[0] == os.getpid()]:
            for decoder in _idle.pop(owner):
                decoder.end()
