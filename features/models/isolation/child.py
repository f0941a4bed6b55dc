"""The process of one fold. It sends all that the model writes and reports to the job."""

import atexit
import fcntl
import logging
import os
import pickle
import signal
import tempfile
import threading
import traceback
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from functools import partial
from multiprocessing.connection import Connection
from operator import methodcaller
from typing import Any

import numpy as np

from features.errors import FeaturesError, UserCodeError
from features.extract.runtime.own_code import plugins_on
from features.models.isolation.parent import NotPortable, Request
from features.models.progress import reporting_to
from features.models.scores import ConcatScoresWriter
from features.store.arrays.specs import ArraySpec
from features.store.store import software_versions
from features.user_code.failures import original_traceback, plugin_error
from features.user_code.provenance import code_metadata
from features.user_code.running.output import flush_open_files, output_to
from features.utils.process.interrupts import remembering_interrupts, unless_interrupted
from features.utils.process.start_method import fork_by_default
from features.utils.process.system import reports_out_of_memory


class Channel:
    """The connection to the job. The model's threads and forked workers share it, since they print too."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._process_lock = tempfile.TemporaryFile()  # noqa: SIM115 - lives as long as the process
        self._thread_locks: dict[int, threading.RLock] = {}  # by process, since a fork may copy one that is held

    def send(self, topic: str, *arguments: Any) -> None:
        """Send one message to a handler of `run_isolated`."""
        message = pickle.dumps((topic, *arguments))
        with self._thread_locks.setdefault(os.getpid(), threading.RLock()):
            fcntl.lockf(self._process_lock, fcntl.LOCK_EX)
            try:
                self._connection.send_bytes(message)
            finally:
                fcntl.lockf(self._process_lock, fcntl.LOCK_UN)


class RemoteWriter(ConcatScoresWriter):
    """Passes each call to the job's writer for this fold. Its base class tells a model that its scores get joined."""

    def __init__(self, channel: Channel) -> None:
        self._send = partial(channel.send, "write")

    def add(self, spec: ArraySpec) -> None:
        """Declare an array."""
        self._send(methodcaller("add", spec))

    def append(self, name: str, rows: np.ndarray) -> None:
        """Append rows to an array."""
        self._send(methodcaller("append", name, np.asarray(rows)))

    def note(self, *lists: Sequence[str], **facts: Any) -> None:
        """Add statistics."""
        self._send(methodcaller("note", *lists, **facts))

    def credit(self, meta: Mapping[str, Any]) -> None:
        """Record the software and the code that ran."""
        self._send(methodcaller("credit", meta))

    def mark_empty(self, empty: np.ndarray) -> None:
        """Tell the job which of the last frames have no objects, bool (frames,)."""
        self._send(methodcaller("mark_empty", empty))


class RemoteReports(logging.Handler):
    """Passes log messages and the progress of training to the job."""

    def __init__(self, channel: Channel) -> None:
        super().__init__()
        self._channel = channel

    def emit(self, record: logging.LogRecord) -> None:
        """Pass a log message on."""
        self._channel.send("log", record.name, record.levelno, self.format(record))

    def __call__(self, fraction: float) -> None:
        """Pass the finished fraction on."""
        self._channel.send("fraction", fraction)

    def show(self, values: Mapping[str, Any]) -> None:
        """Pass the latest values on."""
        self._channel.send("values", dict(values))


def main(descriptor: int) -> None:
    """Serve the one request that arrives on a connection."""
    os.set_inheritable(descriptor, False)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    atexit.register(flush_open_files)
    fork_by_default()
    channel = Channel(connection := Connection(descriptor))
    try:
        with remembering_interrupts(), unless_interrupted():
            request = _receive(connection)
            threading.Thread(target=_end_with_job, args=[connection], daemon=True).start()
            _serve(request, channel)
    except (Exception, KeyboardInterrupt) as error:
        channel.send("error", *_describe_error(error))
    else:
        channel.send("done")


def _receive(connection: Connection) -> Request:
    try:
        request: Request = connection.recv()
    except (ImportError, AttributeError) as error:  # as for a class from a notebook
        raise NotPortable(str(error)) from None
    return request


def _end_with_job(connection: Connection) -> None:
    """Wait until the job is gone, and follow it. Otherwise two attempts could write the same checkpoints."""
    with suppress(EOFError, OSError):
        connection.recv_bytes()
    os.kill(os.getpid(), signal.SIGKILL)


def _serve(request: Request, channel: Channel) -> None:
    out = RemoteWriter(channel)
    reports = RemoteReports(channel)
    logger = logging.getLogger("features")
    logger.setLevel(logging.INFO)
    logger.addHandler(reports)
    with (
        output_to(request.log, partial(channel.send, "output")) if request.log else nullcontext(),
        reporting_to(reports),
        plugins_on(request.machine.device, request.recipe),
    ):
        request.work(request.recipe.load(request.machine), out, partial(channel.send, "progress"))
    out.credit({"software": software_versions(), "seconds": 0, **code_metadata(request.recipe)})


def _describe_error(error: BaseException) -> tuple[type[BaseException], tuple[Any, ...], Mapping[str, Any], str]:
    """Return the class, arguments, attributes and traceback of an error. The job need not know a library's classes."""
    trace = "".join(traceback.format_exception(error)).rstrip()
    if isinstance(error, UserCodeError):
        trace = original_traceback(error)
    if isinstance(error, FeaturesError | NotPortable | KeyboardInterrupt):
        return type(error), error.args, vars(error), trace
    if isinstance(error, MemoryError) or reports_out_of_memory(str(error)):
        return MemoryError, (str(error),), {}, trace
    if failure := plugin_error(error):
        return UserCodeError, failure.args, {}, trace
    return RuntimeError, (repr(error),), {}, trace
