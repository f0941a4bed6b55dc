"""Supervision of the AlphaPose subprocess: timeout, error detection and clean-up."""

import logging
import os
import re
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from features.errors import Transient
from features.utils.process.system import wrap_kill_with_parent

LOGGER = logging.getLogger(__name__)

# AlphaPose's main loop catches every exception, prints it followed by this text, then hangs or exits with status 0.
FATAL_ERROR_MARKER = "An error as above occurs when processing the images"
# Any other exception ends only its thread. The others then wait for ever at an empty or full queue.
_TRACEBACK = re.compile(
    r"(?P<harmless>Exception ignored .*\n|--- Logging error ---\n)?"
    r"Traceback \(most recent call last\):\n(?: .*\n)+.*\n?"
)
_PROGRESS_BAR = re.compile(r"\r *\d+%\|[^\r\n\]]*\]")  # tqdm may draw it in the middle of a traceback

POLL_SECONDS = 0.5  # seconds between checks of the program's output
TAIL_LINES = 3


def run_program(command: Sequence[str], folder: Path, logs: Path, seconds: float) -> None:
    """Run a command in `folder` until it exits or prints a fatal error, writing its output to files in `logs`.

    All of its processes are killed afterwards. Raises Transient, with the last lines of output, if it fails or runs
    longer than `seconds`: the usual cause is the installation or the machine, so the next run must try again.
    """
    name = Path(command[1]).name
    stdout, stderr = logs / "stdout", logs / "stderr"
    with stdout.open("wb") as out, stderr.open("wb") as err:
        process = subprocess.Popen(
            wrap_kill_with_parent(command),
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=err,
            env={**os.environ, "PYTHONUNBUFFERED": "1"},
            start_new_session=True,
        )
        try:
            status = _wait(process, stdout, stderr, seconds, name)
        finally:
            _kill_group(process)
    if tracebacks := _tracebacks(stderr):
        LOGGER.info("%s", tracebacks.rstrip())
    if (output := _output_before_error(stdout)) is not None:
        raise Transient(f"{name} failed: {_last_lines(output)}")
    if status:
        raise Transient(f"{name} exited with status {status}: {_last_lines(tracebacks or _read_text(stderr))}")
    if tracebacks:
        raise Transient(f"{name} failed: {_last_lines(tracebacks)}")


def _wait(process: subprocess.Popen[bytes], stdout: Path, stderr: Path, seconds: float, name: str) -> int | None:
    """Return the exit status, or None if the program hangs after a fatal error. Raises Transient on timeout."""
    deadline = time.monotonic() + seconds
    while True:
        has_failed = _output_before_error(stdout) is not None or bool(_tracebacks(stderr))
        with suppress(subprocess.TimeoutExpired):
            return process.wait(POLL_SECONDS)
        if has_failed:  # the wait let it finish its message
            return None
        if time.monotonic() > deadline:
            raise Transient(f"{name} did not finish within {seconds:.0f} s and was killed; increase its 'timeout'")


def _kill_group(process: subprocess.Popen[bytes]) -> None:
    """Kill the program's process group and wait for its processes to exit.

    Until they do, they may write to the run's directory or hold memory that the next run needs.
    """
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
        while any(_is_running_in(process.pid, other) for other in psutil.process_iter()):
            time.sleep(0.01)
    process.wait()


def _is_running_in(group: int, process: psutil.Process) -> bool:
    """Return whether a process belongs to the group and is running. Zombies do not count."""
    try:
        return os.getpgid(process.pid) == group and process.status() != psutil.STATUS_ZOMBIE
    except OSError, psutil.Error:
        return False


def _output_before_error(stdout: Path) -> str | None:
    """Return the output that precedes the fatal error message, or None if there is no such message."""
    output, marker, _ = _read_text(stdout).partition(FATAL_ERROR_MARKER)
    return output if marker else None


def _tracebacks(stderr: Path) -> str:
    """Return the tracebacks of uncaught exceptions in any thread; "" if there are none."""
    text = _PROGRESS_BAR.sub("", _read_text(stderr))
    return "".join(found[0] for found in _TRACEBACK.finditer(text) if not found["harmless"])


def _read_text(path: Path) -> str:
    return path.read_bytes().decode("utf-8", errors="replace")  # keeps carriage returns


def _last_lines(text: str) -> str:
    """Join the last lines of output into one, without a traceback's underlines. A carriage return ends a line."""
    lines = [line.strip() for line in text.replace("\r", "\n").split("\n") if line.strip(" \t^~")]
    return " | ".join(lines[-TAIL_LINES:]) or "no output"
