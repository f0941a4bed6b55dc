"""Runs a trainer's command, which must keep to the job's GPU and must not outlive the job."""

import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from features.errors import ConfigError, UserCodeError
from features.extract.feature import Machine
from features.extract.runtime.gpu_order import VARIABLE
from features.extract.runtime.gpus import visible_gpu_files

# The command's processes form a group, which is killed when the job's end of the pipe closes, even after a SIGKILL.
# Only a process that starts a session of its own escapes.
_GUARDED = '{ read -r; kill -KILL 0; } <&0 & exec "$@" < /dev/null'
_TAIL_BYTES = 1000


def run_guarded(name: str, command: Sequence[str], folder: Path, environment: Mapping[str, str], log: Path) -> None:
    """Run a command in `folder`, and append its output to `log`. Raises UserCodeError with its last line."""
    with log.open("a+b") as output:
        start = output.tell()
        with subprocess.Popen(
            ["bash", "-c", _GUARDED, "job", *command],
            cwd=folder,
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=output,
            env=environment,
            start_new_session=True,
        ) as process:
            status = process.wait()
        output.seek(max(start, output.seek(0, os.SEEK_END) - _TAIL_BYTES))
        last_line = output.read().decode(errors="replace").strip().splitlines()[-1:]
    if status:
        ending = f"was killed by signal {-status}" if status < 0 else f"ended with status {status}"
        raise UserCodeError(": ".join([f"{name} {ending}", *last_line]))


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
