"""Runs a trainer's command, which must keep to the job's GPU and must not outlive the job."""

import os
import re
import secrets
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from features.errors import ConfigError, UserCodeError
from features.extract.feature import Machine
from features.extract.runtime.gpu_order import VARIABLE
from features.extract.runtime.gpus import visible_gpu_files

# Ends the command's process group when the job's end of the pipe closes, even after a SIGKILL. SIGTERM comes first,
# since only the launcher can stop workers that have their own sessions, as those of torchrun do. A scheduler sends
# it to all processes by itself, and a second one could interrupt the saving of a checkpoint.
_GUARD = """
trap 'is_signalled=1' TERM
read -r
[ "$is_signalled" ] || kill -TERM -- "-$1"
SECONDS=0
while kill -0 -- "-$1"; do
    [ "$SECONDS" -lt "$2" ] || { kill -KILL -- "-$1"; break; }
    sleep 0.1
done
"""
_ONCE_GUARDED = 'read -r && exec "$@" < /dev/null'
_GRACE_SECONDS = 35  # torchrun kills its workers after 30
_TAIL_BYTES = 1000
_CLOSED_BARS = re.compile(r"(\n\r[^\n]*\])+$")  # tqdm draws each open bar once more, after the traceback
_MARK = "FEATURES_PROGRAM"  # a variable that all of one command's processes inherit, also those in other sessions


def run_guarded(name: str, command: Sequence[str], folder: Path, environment: Mapping[str, str], log: Path) -> None:
    """Run a command in `folder`, and append its output to `log`. Raises UserCodeError with its last line."""
    mark = secrets.token_hex(8)
    with log.open("a+b") as output:
        start = output.tell()
        with subprocess.Popen(
            ["bash", "-c", _ONCE_GUARDED, "job", *command],
            cwd=folder,
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
            env={**environment, _MARK: mark},
            start_new_session=True,
        ) as process:
            status = _wait_guarded(process, mark)
        output.seek(max(start, output.seek(0, os.SEEK_END) - _TAIL_BYTES))
        tail = output.read().decode(errors="replace").strip()
        last_line = _CLOSED_BARS.sub("", tail).splitlines()[-1:]
    if status:
        ending = f"was killed by signal {-status}" if status < 0 else f"ended with status {status}"
        raise UserCodeError(": ".join([f"{name} {ending}", *last_line]))


def _wait_guarded(process: subprocess.Popen[bytes], mark: str) -> int:
    """Let the command start, and return its status. None of its processes is left, also after an interrupt."""
    command = ["bash", "-c", _GUARD, "guard", str(process.pid), str(_GRACE_SECONDS)]
    guard = subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True)
    assert guard.stdin
    try:
        process.communicate(b"\n")
    except BaseException:
        guard.stdin.close()
        process.wait()
        guard.wait()
        raise
    finally:  # also after a second interrupt: `features run` then kills the guard, and cannot find orphans
        with suppress(OSError):  # nothing is left, or on macOS only zombies
            os.killpg(process.pid, signal.SIGKILL)
        _kill_marked(mark)
        guard.kill()
        guard.stdin.close()
        guard.wait()
    return process.returncode


def _kill_marked(mark: str) -> None:
    """Kill the processes that have left the command's group, such as the workers of a launcher that has crashed."""
    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError):  # it has ended, or is another user's
            if process.environ().get(_MARK) == mark:
                process.kill()


def only_visible_gpu(machine: Machine) -> dict[str, str]:
    """Return the environment variable that hides all GPUs but the job's; none if there is nothing to hide."""
    if machine.device == "cpu":
        return {VARIABLE: ""} if machine.required or visible_gpu_files() else {}
    number = int(machine.device.partition(":")[2])
    if VARIABLE not in os.environ:
        return {VARIABLE: str(number)}
    visible = [entry for entry in os.environ[VARIABLE].split(",") if entry]
    if number >= len(visible):
        raise ConfigError(f"device {machine.device} is not among {VARIABLE}={os.environ[VARIABLE]}; set device: auto")
    return {VARIABLE: visible[number]}
