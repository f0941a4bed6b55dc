"""The processes of a run end with the command that started them, however it ends."""

import signal
import subprocess
import sys
import time

import psutil
import pytest

from features.utils.process.watchdog import supervised

# Like Snakemake, the scheduler answers SIGTERM by waiting for its job. The job ignores it.
SCHEDULER = "trap '' TERM; sleep 600 & echo $$ $!; wait"
LAUNCHER = f"""
import pathlib, subprocess, sys
from features.pipeline.commands import launcher

start = subprocess.Popen
def start_mock(command, **options):
    return start(["sh", "-c", {SCHEDULER!r}]) if "snakemake" in command else start(command, **options)

subprocess.Popen = start_mock
launcher._plan_in = lambda folder: print("running", flush=True)
list(launcher.run_workflow(pathlib.Path("config.yaml"), pathlib.Path(sys.argv[1]), 1))
"""


def is_alive(process):
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.integration
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_jobs_end_when_only_the_command_is_killed(tmp_path, number):
    with subprocess.Popen([sys.executable, "-c", LAUNCHER, tmp_path], stdout=subprocess.PIPE, text=True) as command:
        while command.stdout.readline().strip() not in ("running", ""):
            pass
        family = psutil.Process(command.pid).children(recursive=True)
        command.send_signal(number)
    deadline = time.monotonic() + 30
    while (left := list(filter(is_alive, family))) and time.monotonic() < deadline:
        time.sleep(0.05)
    for process in left:
        process.kill()
    assert len(family) >= 2 and left == []


@pytest.mark.integration
def test_an_interrupted_command_does_not_wait_for_its_jobs_to_finish():
    with subprocess.Popen(["sh", "-c", SCHEDULER], stdout=subprocess.PIPE) as scheduler:
        job = psutil.Process(int(scheduler.stdout.readline().split()[1]))
        with pytest.raises(KeyboardInterrupt), supervised(scheduler):
            raise KeyboardInterrupt
        assert scheduler.stdout.read() == b""  # the job held the pipe too
    assert scheduler.returncode == -signal.SIGKILL
    psutil.wait_procs([job], 1)
    assert not is_alive(job)
