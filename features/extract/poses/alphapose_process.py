"""Supervision of the AlphaPose subprocess: timeout, error detection and clean-up."""

import os
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from features.errors import SourceError
from features.utils.system import wrap_kill_with_parent

# AlphaPose's main loop catches every exception, prints it followed by this text, then hangs or exits with status 0.
FATAL_ERROR_MARKER = "An error as above occurs when processing the images"

POLL_SECONDS = 0.5  # seconds between checks of the program's output
TAIL_LINES = 3


def run_program(command: Sequence[str], folder: Path, logs: Path, seconds: float) -> None:
    """Run a command in `folder` until it exits or prints a fatal error, writing its output to files in `logs`.

    All of its processes are killed afterwards. Raises SourceError, with the last lines of output, if it fails or runs
    longer than `seconds`.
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
            _wait(process, stdout, seconds, name)
        finally:
            _kill_group(process)
    if (output := _output_before_error(stdout)) is not None:
        raise SourceError(f"{name} failed: {_last_lines(output)}")
    if process.returncode:
        raise SourceError(f"{name} exited with status {process.returncode}: {_last_lines(_read_text(stderr))}")


def _wait(process: subprocess.Popen[bytes], stdout: Path, seconds: float, name: str) -> None:
    """Wait until the program exits or prints a fatal error, after which it may hang. Raises SourceError on timeout."""
    deadline = time.monotonic() + seconds
    while _output_before_error(stdout) is None:
        with suppress(subprocess.TimeoutExpired):
            process.wait(POLL_SECONDS)
            return
        if time.monotonic() > deadline:
            raise SourceError(f"{name} did not finish within {seconds:.0f} s and was killed; increase its 'timeout'")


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
    except (OSError, psutil.Error):
        return False


def _output_before_error(stdout: Path) -> str | None:
    """Return the output that precedes the fatal error message, or None if there is no such message."""
    output, marker, _ = _read_text(stdout).partition(FATAL_ERROR_MARKER)
    return output if marker else None


def _read_text(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def _last_lines(text: str) -> str:
    """Join the last lines of output into one. Carriage returns from progress bars count as line breaks."""
    lines = [line.strip() for line in text.replace("\r", "\n").split("\n") if line.strip()]
    return " | ".join(lines[-TAIL_LINES:]) or "no output"
