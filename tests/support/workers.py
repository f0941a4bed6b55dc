"""The number of pytest workers for `-n auto`. xdist's own choice ignores memory, CPU affinity and cgroups."""

import os
import sys
from collections.abc import Iterator
from contextlib import suppress

import psutil

from features.utils.process.system import _cgroup_folders, usable_cores

WORKER_BYTES = 3 << 30  # with the processes that its tests start
RESERVED_BYTES = 3 << 29  # for pytest's main process and the system


def worker_count() -> int:
    """Return one worker for each usable core, as far as the memory allows."""
    memory = psutil.virtual_memory()
    # macOS keeps little memory available, and compresses that of idle programs on demand.
    usable = min([memory.total if sys.platform == "darwin" else memory.available, *_memory_limits()])
    return max(1, min(usable_cores(), (usable - RESERVED_BYTES) // WORKER_BYTES))


def _memory_limits() -> Iterator[int]:
    for folder, version in _cgroup_folders("memory"):
        for name in ("memory.max", "memory.high") if version == 2 else ("memory.limit_in_bytes",):
            with suppress(OSError, ValueError):  # no such file, or "max"
                yield int((folder / name).read_text("ascii"))


def worker_cores() -> int:
    """Return one worker's part of the cores. If each took all, their threads would wait for each other."""
    return max(1, usable_cores() // int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", 1)))
