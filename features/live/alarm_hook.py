"""The hook that runs a user's shell command at each alarm, in a background thread."""

import os
import queue
import signal
import subprocess
import threading
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from types import TracebackType
from typing import NamedTuple

from features.utils.text.formatting import format_count

TIMEOUT_SECONDS = 60.0  # per invocation
MAX_QUEUED_CALLS = 10  # maximum number of queued alarms
STDERR = 2  # stdout is reserved for alarms
IMAGE_VARIABLE = "ALARM_PICTURE"  # environment variable with the image path
STATUS_VARIABLE = "WATCH_STATUS"  # environment variable with the camera's new state; empty for an alarm


class HookCall(NamedTuple):
    """One invocation of the command: the alarm's number, its JSON line, and the path of its image.

    status  the camera's new state, if the call reports that instead of an alarm
    """

    alarm: int
    line: str
    picture: str | None
    status: str = ""

    @property
    def subject(self) -> str:
        """What the call reports, for messages."""
        return f"status '{self.status}'" if self.status else f"alarm {self.alarm}"


class AlarmCommand:
    """A context manager that runs a command once per alarm, sequentially, and drains its queue on exit.

    command  a shell command line; None to do nothing
    tell     called with a message if something goes wrong
    hidden   environment variables that the command does not inherit: the camera's credentials
    """

    def __init__(self, command: str | None, tell: Callable[[str], None], hidden: Collection[str] = ()) -> None:
        self._command, self._tell, self._hidden = command, tell, hidden
        self._waiting: queue.Queue[HookCall | None] = queue.Queue(MAX_QUEUED_CALLS)
        self._process: subprocess.Popen[bytes] | None = None
        self._ended = False
        self._worker = threading.Thread(target=self._run_queued_calls, daemon=True)

    def __enter__(self) -> AlarmCommand:
        if self._command is not None:
            self._worker.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> None:
        """Wait for the queued calls. After an error or an interrupt, kill the running one instead."""
        if self._command is None:
            return
        try:
            if kind is None:
                self._waiting.put(None)
                self._worker.join()
        finally:
            self._ended = True
            if process := self._process:
                _kill_process_group(process)

    def add(self, call: HookCall) -> None:
        """Queue a call without blocking. It is dropped, with a message, if the queue is full."""
        if self._command is None:
            return
        try:
            self._waiting.put_nowait(call)
        except queue.Full:
            self._tell(
                f"--run: {format_count(MAX_QUEUED_CALLS, 'alarm')} are already queued; "
                f"skipping the command for {call.subject}"
            )

    def _run_queued_calls(self) -> None:
        while (call := self._waiting.get()) and not self._ended:
            try:
                problem = self._run(call)
            except OSError as error:  # out of memory, or no shell
                problem = f"could not be started ({error.strerror})"
            if problem and not self._ended:
                self._tell(f"--run: the command {problem} at {call.subject}")

    def _run(self, call: HookCall) -> str:
        """Run the command once. Return a description of the failure, or "" on success."""
        inherited = {name: value for name, value in os.environ.items() if name not in self._hidden}
        image = str(Path(call.picture).absolute()) if call.picture else ""
        process = subprocess.Popen(
            ["/bin/sh", "-c", str(self._command)],
            stdin=subprocess.PIPE,
            stdout=STDERR,
            env={**inherited, IMAGE_VARIABLE: image, STATUS_VARIABLE: call.status},
            start_new_session=True,  # so that its child processes can be killed too
        )
        self._process = process
        try:
            process.communicate(f"{call.line}\n".encode(), timeout=TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            _kill_process_group(process)
            return f"was stopped after {TIMEOUT_SECONDS:.0f} s"
        finally:
            self._process = None
        return f"failed with status {process.returncode}" if process.returncode else ""


def _kill_process_group(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
