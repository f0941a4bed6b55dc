"""A process timeout excludes the time that the process waits for a CPU."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from features.utils.process import timeout
from features.utils.process.timeout import ProcessTimeout


def test_run_queue_time_does_not_count(monkeypatch: pytest.MonkeyPatch) -> None:
    now = {"time": 100.0, "queued": 3.0}
    monkeypatch.setattr(timeout.time, "monotonic", lambda: now["time"])
    monkeypatch.setattr(ProcessTimeout, "_run_queue_seconds", lambda self: now["queued"])
    wait = ProcessTimeout(os.getpid(), 10.0)
    for time_, queued, left in ((100, 3, 10), (108, 3, 2), (110, 9, 6), (116, 9, 0), (120, 9, 0)):
        now.update(time=time_, queued=queued)
        assert wait.left == left


def test_run_queue_time_is_read_from_the_system() -> None:
    """Two processes share one CPU, so each waits about half of the time."""
    if not Path("/proc/self/schedstat").exists():
        pytest.skip("this system does not tell how long processes wait for a processor")
    endless = f"import os; os.sched_setaffinity(0, {{{min(os.sched_getaffinity(0))}}})\nwhile True: pass"
    rivals = [subprocess.Popen([sys.executable, "-c", endless]) for _ in range(2)]
    try:
        wait, start = ProcessTimeout(rivals[0].pid, 600.0), time.monotonic()
        while 600 - wait.left > time.monotonic() - start - 0.2:
            assert wait.left and all(rival.poll() is None for rival in rivals)
    finally:
        for rival in rivals:
            rival.kill()
            rival.wait()
