"""Reads files whose parser may crash or run forever: in a subprocess, with little time and memory."""

import atexit
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, TypeVar

from features.errors import FeaturesError, Transient
from features.utils.safe_read import error_text
from features.utils.system import (
    died_of_memory,
    disable_core_dumps,
    limit_cpu_time,
    limit_memory,
    memory_advice,
    reports_out_of_memory,
    single_threaded_environment,
)

T = TypeVar("T")

# Limits of processor time (seconds) and memory (bytes): a fixed part for any file, and more for each byte of it.
SECONDS, SECONDS_PER_BYTE = 9, 1e-7
GIB = 1 << 30
MEMORY, MEMORY_PER_BYTE = 3 * GIB // 2, 20
# A subprocess that holds more than this after its answer is ended.
IDLE_MEMORY = GIB // 4
START = (
    "import sys, json; sys.path[:] = json.loads(sys.argv[1]); "
    "from features.utils import subprocess_reader; subprocess_reader.main()"
)


def read_in_subprocess(read: Callable[..., T], path: Path, *more: Any) -> T:
    """Call `read(path, *more)` in a subprocess and return its result. The function and its result must pickle.

    Raises the errors of `read`; those that are not FeaturesError, ImportError, OSError or MemoryError become
    ValueError. Raises Transient if the subprocess crashes or takes too long.
    """
    if _Subprocess.inside:
        return read(path, *more)
    size = path.stat().st_size
    limits = round(SECONDS + size * SECONDS_PER_BYTE), MEMORY + size * MEMORY_PER_BYTE
    with _lock:
        running = _running.get(os.getpid())
        if running is None or not running.usable():
            _end()
            running = _running[os.getpid()] = _Subprocess()
        found: T = running.answer(limits, read, path, *more)
        return found


class _Subprocess:
    """The subprocess, seen from its parent. `inside` is true in the subprocess itself."""

    inside = False

    def __init__(self) -> None:
        self._folder = Path.cwd()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - lives as long as the process
        self._connection, theirs = Pipe()
        with theirs:
            handle = theirs.fileno()
            self._process = subprocess.Popen(
                [sys.executable, "-c", START, json.dumps(sys.path), str(handle)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=self._errors,
                pass_fds=(handle,),
                env=single_threaded_environment(),
            )

    def answer(self, *request: Any) -> Any:
        try:
            self._connection.send(request)
            found, error, memory = self._connection.recv()
        except (EOFError, ConnectionError):
            raise Transient(f"{request[2]} {self._cause(request[0][1])}") from None
        if memory > IDLE_MEMORY:
            self.end()
        if error is not None:
            raise error
        return found

    def usable(self) -> bool:
        """True if it runs, and in the folder in which this process is: else relative paths mean other files."""
        return self._process.poll() is None and self._folder == Path.cwd()

    def end(self) -> None:
        """Kill the subprocess. It would end by itself only when the forks of this process have closed it, too."""
        self._process.kill()
        self._process.wait()
        self._connection.close()
        self._errors.close()

    def _cause(self, memory: int) -> str:
        """Why the subprocess ended, and what to do. It was meant to have `memory` bytes."""
        code = self._process.wait()
        ending = signal.Signals(-code).name if code < 0 else f"status {code}"
        self._errors.seek(0)
        if died_of_memory(code, self._errors.read()[-1000:].decode(errors="replace"), memory):
            return f"could not be read, probably for lack of memory ({ending}); {memory_advice()}"
        cause = "takes its reader too long" if code == -signal.SIGXCPU else f"crashes its reader ({ending})"
        return f"{cause}; if it does so in every run, get it again"


_lock = threading.Lock()
# By the process that started it: a fork must leave its parent's alone.
_running: dict[int, _Subprocess] = {}


@atexit.register
def _end() -> None:
    """End the subprocess of this process, if there is one."""
    if running := _running.pop(os.getpid(), None):
        running.end()


def main() -> None:
    """In the subprocess: answer requests until the parent closes the connection."""
    _Subprocess.inside = True
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    disable_core_dumps()
    connection = Connection(int(sys.argv[2]))
    _memory()  # imports what it needs before there are limits
    while True:
        limit_cpu_time(None)  # to import what the next request needs
        try:
            (seconds, memory), read, *request = connection.recv()
        except EOFError:
            return
        limit_cpu_time(seconds)
        limit_memory(memory)
        try:
            connection.send((read(*request), None, _memory()))
        except Exception as error:  # of `read`, or because its result does not pickle
            connection.send((None, _portable(error), _memory()))


def _portable(error: Exception) -> Exception:
    """Return the error that the parent raises. Native libraries have their own classes for a lack of memory."""
    if isinstance(error, FeaturesError | MemoryError):
        return error
    if reports_out_of_memory(str(error)):
        return MemoryError()
    return error if isinstance(error, ImportError | OSError) else ValueError(error_text(error))


def _memory() -> int:
    """Bytes that this process holds."""
    import psutil  # here: only the subprocess needs it

    return int(psutil.Process().memory_info().rss)
