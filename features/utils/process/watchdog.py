"""Ends a child process and its descendants when the process that started it ends, even by SIGKILL.

A watchdog process waits for the end of a pipe that only the parent holds open. That works on every POSIX system,
whereas Linux's parent-death signal reaches no grandchildren. The child stays in the parent's process group, so Ctrl-C,
Ctrl-Z and signals to the group reach it as usual.

This file is also the watchdog's program, so it imports nothing from the package.
"""

import select
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

import psutil

SCAN_SECONDS = 2.0  # between scans for descendants, which cannot be found once their parent has died
EXIT_SECONDS = 2.0  # for a child to exit by itself when its parent is interrupted
CLEAN_UP_SECONDS = 1.0  # between SIGTERM and SIGKILL


@contextmanager
def supervised(child: subprocess.Popen[bytes]) -> Iterator[None]:
    """Make sure that `child` and its descendants outlive neither this context nor this process."""
    command = [sys.executable, "-P", __file__, str(child.pid)]
    # In its own session, the watchdog survives the signals that a terminal sends to the parent.
    watchdog = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, start_new_session=True)
    try:
        yield
    finally:
        if child.poll() is None:
            child.terminate()
            with suppress(subprocess.TimeoutExpired):  # after Ctrl-C, its jobs are already cleaning up
                child.wait(EXIT_SECONDS)
        if child.returncode == 0:
            watchdog.kill()
        watchdog.communicate()  # closes the pipe
        child.wait()


def _watch(pid: int) -> None:
    """Keep track of a process and its descendants until stdin is closed, then end them."""
    try:
        family = {psutil.Process(pid)}
    except psutil.NoSuchProcess:
        return
    while not select.select([sys.stdin], [], [], SCAN_SECONDS)[0]:
        family = _with_descendants(family)
    family = _suspend(family)
    for process in family:
        with suppress(psutil.Error):
            process.terminate()
            process.resume()
    psutil.wait_procs(family, CLEAN_UP_SECONDS)
    for process in _suspend(family):
        with suppress(psutil.Error):
            process.kill()


def _with_descendants(processes: Iterable[psutil.Process]) -> set[psutil.Process]:
    """Return those of the processes that still exist, and their descendants. psutil detects a reused process ID."""
    found: set[psutil.Process] = set()
    for process in sorted(processes, key=lambda each: each.pid):  # usually parents first, so one scan is enough
        if process not in found and process.is_running():
            with suppress(psutil.Error):
                found |= {process, *process.children(recursive=True)}
    return found


def _suspend(processes: set[psutil.Process]) -> set[psutil.Process]:
    """Suspend processes and their descendants, so that none can start another unnoticed, and return them all."""
    suspended: set[psutil.Process] = set()
    while new := _with_descendants(processes | suspended) - suspended:
        for process in new:
            with suppress(psutil.Error):
                process.suspend()
        suspended |= new
    return suspended


if __name__ == "__main__":
    _watch(int(sys.argv[1]))
