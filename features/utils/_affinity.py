"""The cores that the scheduler allows this process, whatever its CPU quota."""

import os


def affinity_cores() -> int:
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
