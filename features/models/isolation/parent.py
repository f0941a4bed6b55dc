"""Calling a model's `train` or `score` in a new process, and applying what it writes and reports.

The process is not forked: the job has threads and an open artifact, and may have started CUDA.
"""

import json
import logging
import os
import pickle
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NoReturn

from features.errors import UserCodeError
from features.extract.feature import Machine
from features.models.base import Model, ModelRecipe, ProgressCallback
from features.models.progress import report_fraction, report_values
from features.user_code.import_path import inherited_path
from features.user_code.running.output import job_log_file, write_to_job_log
from features.utils.process.system import memory_advice

# Gets the loaded model, a writer and a callback for progress.
Work = Callable[[Model[Any], Any, ProgressCallback], None]
STARTUP_CODE = """\
import json, sys
sys.path[:] = json.loads(sys.argv[1])
from features.utils.startup import program_imports
with program_imports():
    from features.models.isolation.child import main
main(int(sys.argv[2]))
"""
# How long an interrupted process may take to end: first by itself, since a signal usually reaches it too.
GRACE_SECONDS = (2.0, 30.0)
POLL_SECONDS = 0.2


class NotPortable(Exception):
    """The recipe or the work cannot be sent to another process. None of it has run."""


class ChildTraceback(Exception):
    """Holds the traceback of an error in the other process, as the cause of its copy in this one."""


@dataclass(frozen=True)
class Request:
    """What the process gets. `log` is the job's log file, if there is a job."""

    recipe: ModelRecipe
    machine: Machine
    work: Work
    log: Path | None


def run_isolated(recipe: ModelRecipe, machine: Machine, work: Work, out: Any, progress: ProgressCallback) -> None:
    """Load a model in a new process, and do `work` there. Raises its errors, and UserCodeError if the process dies."""
    try:
        request = pickle.dumps(Request(recipe, machine, work, job_log_file()))
    except (pickle.PicklingError, AttributeError, TypeError) as error:
        raise NotPortable(error) from None
    handlers: dict[str, Callable[..., None]] = {
        "write": lambda call: call(out),
        "progress": progress,
        "fraction": report_fraction,
        "values": report_values,
        "output": write_to_job_log,
        "log": lambda name, level, text: logging.getLogger(name).log(level, "%s", text),
        "error": _raise_copy,
    }
    with _started() as (process, connection):
        for topic, *arguments in _messages(process, connection, request):
            if topic == "done":
                process.wait()  # the next fold needs its memory
                return
            handlers[topic](*arguments)
        raise UserCodeError(_describe_death(process.wait()))


@contextmanager
def _started() -> Iterator[tuple[subprocess.Popen[bytes], Connection]]:
    ours, theirs = Pipe()
    command = [sys.executable, "-P", "-c", STARTUP_CODE, json.dumps(inherited_path()), str(theirs.fileno())]
    environment = dict(os.environ)
    if threads := environment.get("OMP_NUM_THREADS"):  # the job's; OpenCV has a variable of its own
        environment["OPENCV_FOR_THREADS_NUM"] = threads
    with ours:
        with theirs:
            process = subprocess.Popen(command, env=environment, pass_fds=[theirs.fileno()])
        try:
            yield process, ours
        finally:
            _stop(process)


def _stop(process: subprocess.Popen[bytes]) -> None:
    for seconds, number in zip(GRACE_SECONDS, (signal.SIGTERM, signal.SIGKILL), strict=True):
        try:
            process.wait(seconds)
        except subprocess.TimeoutExpired:
            process.send_signal(number)
    process.wait()


def _messages(process: subprocess.Popen[bytes], connection: Connection, request: bytes) -> Iterator[tuple[Any, ...]]:
    """Send the request, and yield messages until the process ends. Its workers may keep the connection open."""
    with suppress(EOFError, OSError):
        connection.send_bytes(request)
        while process.poll() is None or connection.poll():
            if connection.poll(POLL_SECONDS):
                yield connection.recv()


def _raise_copy(cls: type[BaseException], args: tuple[Any, ...], attributes: Mapping[str, Any], trace: str) -> NoReturn:
    error = cls.__new__(cls)  # constructors differ in their arguments
    error.args = args
    vars(error).update(attributes)
    raise error from (ChildTraceback(f"\n{trace}") if trace else None)


def _describe_death(status: int) -> str:
    if status == -signal.SIGKILL:
        advice = f"lower the model's batch size, or {memory_advice()}"
        return f"its process for a fold was killed by SIGKILL, for example for lack of memory; {advice}"
    ending = f"crashed ({signal.strsignal(-status)})" if status < 0 else f"ended with status {status}"
    return f"its process for a fold {ending} before it had a result; the log has its last output"
