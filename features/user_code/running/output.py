"""The standard streams of the user's code. In a job, its output goes to the log, and it cannot wait for input."""

import gc
import io
import logging
import os
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn, TextIO

NO_TERMINAL = (
    "a job has no terminal for a debugger or for input; remove this line, or call your code in Python: fit and score "
    "with features.open(STORE).inputs(DATASET, SPLIT), a function with features.compute"
)


@dataclass
class _JobLog:
    file: Path
    write_line: Callable[[str], None]
    capturing: bool = False


_logs: list[_JobLog] = []
# Streams that the code has put into `sys`. A wrapper of `sys.stdout.buffer` would close that when it is freed.
_own_streams: list[Any] = []


@contextmanager
def output_to(file: Path, write_line: Callable[[str], None]) -> Iterator[None]:
    """Name the log for the block. Python's output goes to `write_line`, that of libraries and programs to `file`."""
    _logs.append(_JobLog(file, write_line))
    try:
        yield
    finally:
        _logs.pop()


def job_log_file() -> Path | None:
    """Return the log of the current job; None outside a job."""
    return _logs[-1].file if _logs else None


def write_to_job_log(line: str) -> None:
    """Log a line that the user's code has printed in another process."""
    _logs[-1].write_line(line)


def flush_open_files() -> None:
    """Write the buffers of Python's files. Those in the user's variables are in cycles, which no exit collects."""
    for file in (each for each in gc.get_objects() if issubclass(type(each), io.IOBase)):
        with suppress(OSError, ValueError):  # it is closed
            file.flush()


@contextmanager
def job_streams() -> Iterator[None]:
    """Give the block the streams of the current job. Outside a job, as in a notebook, it keeps the caller's."""
    if not _logs or _logs[-1].capturing:
        yield
        return
    with ExitStack() as stack:
        stack.enter_context(_replaced(_logs[-1], "capturing", True))
        stack.enter_context(_redirected(os.devnull, os.O_RDONLY, [0]))
        stack.enter_context(_redirected(_logs[-1].file, os.O_WRONLY | os.O_APPEND | os.O_CREAT, [1, 2]))
        for name in ("stdout", "stderr"):
            stack.enter_context(_by_lines(name))
        stack.enter_context(_replaced(sys, "stdin", _NoInput()))
        if not os.environ.get("PYTHONBREAKPOINT"):  # it turns breakpoints off, or names a remote debugger
            stack.enter_context(_replaced(sys, "breakpointhook", _reject_input))
        stack.enter_context(_info_to_stderr())
        yield


@contextmanager
def reserve_stdout() -> Iterator[TextIO]:
    """Yield the only stream that reaches stdout. Other output, also of libraries and programs, goes to stderr."""
    stdout = sys.stdout
    if stdout is not sys.__stdout__ or not isinstance(stdout, io.TextIOWrapper):  # a caller captures it
        with redirect_stdout(sys.stderr):
            yield stdout
        return

    stdout.reconfigure(line_buffering=True)
    with os.fdopen(os.dup(1), "w", encoding="utf-8") as reserved, ExitStack() as stack:
        stack.callback(os.dup2, reserved.fileno(), 1)
        os.dup2(2, 1)
        stack.callback(lambda: sys.stdout.flush())  # the code may have put its own stream there
        yield reserved


@contextmanager
def _replaced(owner: Any, name: str, value: Any) -> Iterator[None]:
    before = getattr(owner, name)
    setattr(owner, name, value)
    try:
        yield
    finally:
        setattr(owner, name, before)


@contextmanager
def _by_lines(name: str) -> Iterator[None]:
    with _replaced(sys, name, stream := _LineStream(getattr(sys, name))):
        try:
            yield
        finally:
            if (own := getattr(sys, name)) is not stream:
                _own_streams.append(own)
                with suppress(AttributeError, ValueError):
                    own.flush()
            stream.end_line()


@contextmanager
def _redirected(file: Path | str, flags: int, descriptors: list[int]) -> Iterator[None]:
    """Point file descriptors to a file. Unlike with a pipe, a crash loses nothing and no writer can block."""
    with ExitStack() as stack:
        stack.callback(os.close, target := os.open(file, flags, 0o666))
        _flush()
        for descriptor in descriptors:
            stack.callback(os.close, saved := os.dup(descriptor))
            stack.callback(os.dup2, saved, descriptor)
            os.dup2(target, descriptor)
        stack.callback(_flush)
        yield


def _flush() -> None:
    for stream in filter(None, (sys.__stdout__, sys.__stderr__)):
        with suppress(OSError, ValueError):
            stream.flush()


@contextmanager
def _info_to_stderr() -> Iterator[None]:
    """Show log messages from level INFO. The root logger gets no handler, since that would disable `basicConfig`."""
    root = logging.getLogger()
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter(logging.BASIC_FORMAT))
    lowered = root.level == logging.WARNING
    if lowered:
        root.setLevel(logging.INFO)
    try:
        # The job's own messages are in the log already, so the user's handlers must not repeat them.
        own = logging.getLogger("features")
        with _replaced(logging, "lastResort", handler), _replaced(own, "propagate", False):
            yield
    finally:
        if lowered and root.level == logging.INFO:
            root.setLevel(logging.WARNING)


class _LineStream:
    """Passes complete lines to the current log. A handler or a progress bar may keep it from one call to the next."""

    def __init__(self, stream: Any) -> None:
        self._stream, self._pending = stream, ""

    def write(self, text: str) -> int:
        if not _logs or not _logs[-1].capturing:
            return int(self._stream.write(text))
        *lines, rest = re.split(r"\r*\n", self._pending + text)
        # Of a line that overwrites itself, as a progress bar does, only the last state is kept.
        self._pending = rest[rest.rstrip("\r").rfind("\r") + 1 :]
        for line in lines:
            _logs[-1].write_line(line.rpartition("\r")[2])
        return len(text)

    def writelines(self, lines: Any) -> None:
        self.write("".join(lines))

    def end_line(self) -> None:
        if self._pending.strip():
            self.write("\n")

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def _reject_input(*arguments: Any, **keywords: Any) -> NoReturn:
    raise RuntimeError(NO_TERMINAL)


class _NoInput(io.TextIOBase):
    """A standard input that stops `pdb.set_trace()` and `input()` with advice."""

    read = readline = _reject_input

    def fileno(self) -> int:
        return 0
