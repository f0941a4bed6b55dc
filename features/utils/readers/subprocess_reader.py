"""A subprocess with CPU time and memory limits, for parsers that a malformed file can crash or hang."""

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
from multiprocessing.reduction import ForkingPickler
from pathlib import Path
from typing import Any

from features.errors import FeaturesError, Transient
from features.utils.process.locks import call_locked
from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.process.system import (
    died_of_memory,
    disable_core_dumps,
    limit_cpu_time,
    limit_memory,
    memory_advice,
    reports_out_of_memory,
    single_threaded_environment,
)
from features.utils.readers.safe_read import error_text

# Limits on CPU time (seconds) and memory (bytes): a fixed allowance plus an amount per byte of the file.
BASE_CPU_SECONDS, SECONDS_PER_BYTE = 9, 1e-7
GIB = 1 << 30
BASE_MEMORY, MEMORY_PER_BYTE = 3 * GIB // 2, 20
# A subprocess that still holds more memory than this after a request is stopped.
MAX_IDLE_MEMORY = GIB // 4
STARTUP_CODE = (
    "import sys, json; sys.path[:] = json.loads(sys.argv[1]); "
    "from features.utils.readers import subprocess_reader; subprocess_reader.main()"
)


def read_in_subprocess[T](read: Callable[..., T], path: Path, *more: Any) -> T:
    """Call `read(path, *more)` in a subprocess and return its result. The function and its result must pickle.

    Raises the errors of `read`; those that are not FeaturesError, ImportError, OSError or MemoryError become
    ValueError. Raises Transient if the subprocess crashes or takes too long.
    """
    if _Subprocess.inside:
        return read(path, *more)
    size = path.stat().st_size
    limits = round(BASE_CPU_SECONDS + size * SECONDS_PER_BYTE), BASE_MEMORY + size * MEMORY_PER_BYTE
    result: T = call_locked(_lock, _ask_subprocess, limits, read, path, *more)
    return result


def _ask_subprocess(*request: Any) -> Any:
    reader = _running.get(os.getpid())
    if reader is None or not reader.usable():
        _end()
        reader = _running[os.getpid()] = _Subprocess()
    return reader.answer(*request)


class _Subprocess:
    """The parent's handle on the reader subprocess. `inside` is True in the subprocess itself."""

    inside = False

    def __init__(self) -> None:
        self._folder = Path.cwd()
        self._is_idle = True
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - lives as long as the process
        self._connection, theirs = Pipe()
        with theirs:
            handle = theirs.fileno()
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-c", STARTUP_CODE, json.dumps(sys.path), str(handle)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=self._errors,
                pass_fds=(handle,),
                env=single_threaded_environment(),
            )

    def answer(self, *request: Any) -> Any:
        """Send (limits, function, path, *args) to the subprocess, and return its result or raise its error."""
        self._is_idle = False  # after Ctrl-C or a time limit, the next request would get the answer to this one
        try:
            self._connection.send(request)
            result, error, memory = self._connection.recv()
        except (EOFError, ConnectionError) as failure:
            raise_if_from_handler(failure)
            raise Transient(f"{request[2]} {self._describe_exit(request[0][1])}") from None
        except BaseException:
            self.end()  # it ignores Ctrl-C, and would go on parsing
            raise
        self._is_idle = True
        if memory > MAX_IDLE_MEMORY:
            self.end()
        if error is not None:
            raise error
        return result

    def usable(self) -> bool:
        """Return whether it is idle, alive and in our working directory, where relative paths mean the same."""
        # Only its end makes an idle connection readable. A signal in `Popen.poll` could leave that object locked.
        return self._is_idle and not self._connection.poll() and self._folder == Path.cwd()

    def end(self) -> None:
        """Kill the subprocess. Closing the connection is not enough, because forks of this process keep it open."""
        self._is_idle = False
        self._process.kill()
        self._process.wait()
        self._connection.close()
        self._errors.close()

    def _describe_exit(self, memory: int) -> str:
        """Describe why the subprocess died and what to do. `memory` is its intended limit in bytes."""
        code = self._process.wait()
        ending = signal.Signals(-code).name if code < 0 else f"status {code}"
        self._errors.seek(0)
        if died_of_memory(code, self._errors.read()[-1000:].decode(errors="replace"), memory):
            return f"could not be read, probably for lack of memory ({ending}); {memory_advice()}"
        cause = "takes too long to parse" if code == -signal.SIGXCPU else f"crashes the parser ({ending})"
        return f"{cause}; if this happens in every run, download or copy it again"


_lock = threading.RLock()
# Keyed by the PID of the owner, so that a fork leaves its parent's subprocess alone.
_running: dict[int, _Subprocess] = {}


@atexit.register
def _end() -> None:
    """Stop this process's reader subprocess, if it has one."""
    if running := _running.pop(os.getpid(), None):
        running.end()


def main() -> None:
    """Serve requests in the subprocess until the parent closes the connection."""
    _Subprocess.inside = True
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    disable_core_dumps()
    connection = Connection(int(sys.argv[2]))
    _resident_bytes()  # import psutil before any limit applies
    while True:
        limit_cpu_time(None)  # unpickling the next request may import modules
        try:
            (seconds, memory), read, *request = connection.recv()
        except EOFError:
            return
        limit_cpu_time(seconds)
        limit_memory(memory)
        try:
            # Protocol 4 delivers arrays in native byte order, which torch needs. Python 3.14 defaults to 5.
            connection.send_bytes(ForkingPickler.dumps((read(*request), None, _resident_bytes()), 4))
        except Exception as error:  # raised by `read`, or because its result cannot be pickled
            connection.send((None, _picklable_error(error), _resident_bytes()))


def _picklable_error(error: Exception) -> Exception:
    """Convert an error for the parent to raise. Native libraries have their own out-of-memory classes."""
    if isinstance(error, FeaturesError | MemoryError):
        return error
    if reports_out_of_memory(str(error)):
        return MemoryError()
    return error if isinstance(error, ImportError | OSError) else ValueError(error_text(error))


def _resident_bytes() -> int:
    """Return the resident memory of this process, in bytes."""
    import psutil  # only the subprocess needs it

    return int(psutil.Process().memory_info().rss)
