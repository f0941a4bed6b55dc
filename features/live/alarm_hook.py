"""Runs a command of the user at each alarm, beside the judging."""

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

from features.utils.formatting import count

LONGEST_SECONDS = 60.0  # that a command may take
WAITING = 10  # alarms that may wait for the command
STDERR = 2  # the standard output is for alarms alone
PICTURE = "ALARM_PICTURE"  # the variable with the path of the picture


class Call(NamedTuple):
    """One run of the command: the alarm's number, its line of JSON, and the path of its picture."""

    alarm: int
    line: str
    picture: str | None


class AlarmCommand:
    """Calls a command, one run after the other. Used as a context: at its end, the runs that wait are done first.

    command  a line for the shell; None: there is nothing to do
    tell     is called with one line if something is wrong
    hidden   environment variables that the command does not inherit: the camera's credentials
    """

    def __init__(self, command: str | None, tell: Callable[[str], None], hidden: Collection[str] = ()) -> None:
        self._command, self._tell, self._hidden = command, tell, hidden
        self._waiting: queue.Queue[Call | None] = queue.Queue(WAITING)
        self._process: subprocess.Popen[bytes] | None = None
        self._ended = False
        self._worker = threading.Thread(target=self._work, daemon=True)

    def __enter__(self) -> "AlarmCommand":
        if self._command is not None:
            self._worker.start()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> None:
        """Wait for the rest. After an error, or if the user is tired of waiting, what runs is stopped."""
        if self._command is None:
            return
        try:
            if kind is None:
                self._waiting.put(None)
                self._worker.join()
        finally:
            self._ended = True
            if process := self._process:
                _stop(process)

    def add(self, call: Call) -> None:
        """Run the command for an alarm as soon as those before it are done. This never waits."""
        if self._command is None:
            return
        try:
            self._waiting.put_nowait(call)
        except queue.Full:
            self._tell(f"--run: {count(WAITING, 'alarm')} wait already, so it is not run for alarm {call.alarm}")

    def _work(self) -> None:
        while (call := self._waiting.get()) and not self._ended:
            try:
                wrong = self._run(call)
            except OSError as error:  # no memory for another process, no shell
                wrong = f"cannot be started ({error.strerror})"
            if wrong and not self._ended:
                self._tell(f"--run: the command {wrong}, at alarm {call.alarm}")

    def _run(self, call: Call) -> str:
        """What went wrong; "" if nothing did."""
        inherited = {name: value for name, value in os.environ.items() if name not in self._hidden}
        process = subprocess.Popen(
            ["/bin/sh", "-c", str(self._command)],
            stdin=subprocess.PIPE,
            stdout=STDERR,
            env={**inherited, PICTURE: str(Path(call.picture).absolute()) if call.picture else ""},
            start_new_session=True,  # so that all that it has started can be stopped
        )
        self._process = process
        try:
            process.communicate(f"{call.line}\n".encode(), timeout=LONGEST_SECONDS)
        except subprocess.TimeoutExpired:
            _stop(process)
            return f"was stopped after {LONGEST_SECONDS:.0f} s"
        finally:
            self._process = None
        return f"failed with status {process.returncode}" if process.returncode else ""


def _stop(process: "subprocess.Popen[bytes]") -> None:
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
