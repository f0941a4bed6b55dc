"""Platform-specific calls: cores, resource limits, shared memory and child processes.

Linux supports all of them. A limit that the system lacks or rejects is skipped. This module imports only the standard
library, because decoder processes load it at startup.
"""

import math
import mmap
import os
import re
import resource
import signal
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO

CGROUPS = Path("/sys/fs/cgroup")
OWN_CGROUPS = Path("/proc/self/cgroup")
CPU_INFO = Path("/proc/cpuinfo")
NVIDIA_GPUS = Path("/proc/driver/nvidia/gpus")  # one folder per GPU, on Linux only
# The starts of paths whose content depends on the process. `/dev/stdout` is a file if the output is redirected.
PROCESS_PATHS = ("/proc/", "/sys/", "/dev/std", "/dev/fd/")
# Each library starts one thread per core unless told otherwise. OpenBLAS reserves up to 140 MB for each of them.
THREAD_VARIABLES = (
    "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS", "VECLIB_MAXIMUM_THREADS", "RAYON_NUM_THREADS",
    "OPENCV_FOR_THREADS_NUM",
)  # fmt: skip
# How native libraries and the dynamic loader report a failed allocation, in lower case.
ALLOCATION_FAILURES = (
    "memoryerror", "bad_alloc", "cannot allocate memory", "can't allocate memory", "memory allocation",
    "insufficient memory", "out of memory", "failed to allocate", "failed to map segment", "cannot map zero-fill",
    # CUDA's runtime and driver; cuBLAS, cuFFT and cuSOLVER; cuDNN 9 and cuRAND; cuBLAS in words; onnxruntime's arena
    "cudaerrormemoryallocation", "cuda_error_out_of_memory", "_alloc_failed", "_allocation_failed",
    "resource allocation failed", "is smaller than requested bytes",
)  # fmt: skip
# torch's allocator asks NVML for other processes' memory only to word its error. That fails on a MIG slice, for one.
_UNWORDED_ALLOCATION_FAILURE = re.compile(r"NVML_SUCCESS == .*CUDACachingAllocator")
_DEFAULT_STACK_BYTES = 32 << 20  # the largest that glibc chooses when the stack size is unlimited
# The limits that this process inherited. Its own limits never exceed them.
_INHERITED = {
    kind: resource.getrlimit(kind)[0]
    for kind in (resource.RLIMIT_AS, resource.RLIMIT_CORE, resource.RLIMIT_CPU, resource.RLIMIT_DATA)
}
# prctl option 1 is PR_SET_PDEATHSIG. If the parent died before that call, the program is not started.
EXEC_WITH_PARENT = (
    "import ctypes, os, sys; getattr(ctypes.CDLL(None), 'prctl', lambda *_: 0)(1, {signal}); "
    "os.getppid() == {parent} and os.execvp(sys.argv[1], sys.argv[1:])"
)


def usable_cores() -> int:
    """Return the number of logical cores that this process may use, within its CPU affinity and cgroup quota."""
    return max(1, min([affinity_cores(), *(math.ceil(quota) for quota in _cpu_quotas())]))


def affinity_cores() -> int:
    """Count the logical CPUs that this process may run on; all of them where the system has no affinity mask."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def _cpu_quotas() -> Iterator[float]:
    """Yield the CPU quota, in cores, of each cgroup (version 1 or 2) that contains this process and has one."""
    for folder, version in _cgroup_folders("cpu"):
        files = ("cpu.max",) if version == 2 else ("cpu.cfs_quota_us", "cpu.cfs_period_us")
        with suppress(OSError, ValueError):  # no such file, or "max"
            quota, period = map(int, " ".join((folder / file).read_text("ascii") for file in files).split())
            if quota > 0:
                yield quota / period


def _cgroup_folders(controller: str) -> Iterator[tuple[Path, int]]:
    """Yield the folder and the version of each cgroup that contains this process and may have this controller."""
    try:
        groups = [line.split(":", 2)[1:] for line in OWN_CGROUPS.read_text(encoding="utf-8").splitlines()]
    except OSError:
        return
    for controllers, name in groups:
        if not controllers or controller in controllers.split(","):
            group = Path(name.lstrip("/"))
            for level in (group, *group.parents):  # a container sees its own group as the root
                yield CGROUPS / controllers / level, 1 if controllers else 2


def single_threaded_environment() -> dict[str, str]:
    """Return the environment for a child process whose memory use must not grow with the number of cores."""
    return {**os.environ, **dict.fromkeys(THREAD_VARIABLES, "1")}


def limit_memory(size: int, threads: int = 0) -> bool:
    """Limit this process's heap to `size` bytes plus the stacks of `threads` threads. Return False if unsupported."""
    stack = resource.getrlimit(resource.RLIMIT_STACK)[0]
    stacks = threads * (_DEFAULT_STACK_BYTES if stack == resource.RLIM_INFINITY else stack)
    return _set_soft_limit(resource.RLIMIT_DATA, size + stacks)


def limit_cpu_time(seconds: int | None) -> bool:
    """Limit this process to `seconds` more CPU seconds (SIGXCPU); None lifts it. Return False if unsupported."""
    used = resource.getrusage(resource.RUSAGE_SELF)
    total = None if seconds is None else round(used.ru_utime + used.ru_stime) + seconds
    return _set_soft_limit(resource.RLIMIT_CPU, total)


def disable_core_dumps() -> None:
    """Keep a crash of this process from leaving a core file."""
    _set_soft_limit(resource.RLIMIT_CORE, 0)


def _set_soft_limit(kind: int, wanted: int | None) -> bool:
    """Set a soft resource limit, at most the inherited one, and return whether that succeeded."""
    finite = [limit for limit in (wanted, _INHERITED[kind]) if limit not in (None, resource.RLIM_INFINITY)]
    try:
        resource.setrlimit(kind, (min(finite, default=resource.RLIM_INFINITY), resource.getrlimit(kind)[1]))
    except ValueError, OSError:  # macOS rejects a data limit below what the process has mapped
        return False
    return True


def inherited_memory_limit() -> int | None:
    """Return the lower of `ulimit -d` and `ulimit -v` at startup, in bytes; None if neither is set."""
    limits = (_INHERITED[resource.RLIMIT_DATA], _INHERITED[resource.RLIMIT_AS])
    return min((limit for limit in limits if limit != resource.RLIM_INFINITY), default=None)


def open_file_limit() -> int:
    """Return how many files this process may have open at once (`ulimit -n`)."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    return sys.maxsize if limit == resource.RLIM_INFINITY else limit


def can_allocate(size: int) -> bool:
    """Return whether this process could allocate `size` more bytes. No page is touched."""
    try:
        mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE).close()
    except OSError:
        return False
    return True


def reports_out_of_memory(text: str) -> bool:
    """Return whether an error message, or the output of a process, reports a failed allocation."""
    is_worded = any(words in text.lower() for words in ALLOCATION_FAILURES)
    return is_worded or bool(_UNWORDED_ALLOCATION_FAILURE.search(text))


def memory_advice() -> str:
    """Return what to do about a lack of memory, naming the shell's limit if there is one."""
    limit = inherited_memory_limit()
    if limit is None:
        return "give the job more memory, or run fewer jobs at once"
    return f"raise the memory limit of {limit / 1e9:.2g} GB (ulimit -d, ulimit -v)"


def died_of_memory(status: int, output: str, budget: int) -> bool:
    """Return whether a child process with this `Popen.returncode` probably ran out of memory.

    `output` is the end of its stderr, and `budget` its intended memory in bytes. The kernel's OOM killer sends SIGKILL.
    Native code often crashes without a message when an allocation fails.
    """
    limit = inherited_memory_limit()
    starved = status in (-signal.SIGSEGV, -signal.SIGABRT, -signal.SIGBUS) and limit is not None and limit < budget
    return status == -signal.SIGKILL or starved or reports_out_of_memory(output)


def anonymous_file() -> BinaryIO:
    """Open an unnamed file, in memory if the system supports it, else on disk. It cannot be left behind."""
    if hasattr(os, "memfd_create"):
        with suppress(OSError):  # some sandboxes reject the call
            return os.fdopen(os.memfd_create("frames"), "r+b", buffering=0)
    return tempfile.TemporaryFile(buffering=0)


def wrap_kill_with_parent(command: Sequence[str]) -> list[str]:
    """Wrap a command so that Linux kills it when this process dies. On other systems it just runs."""
    code = EXEC_WITH_PARENT.format(signal=int(signal.SIGKILL), parent=os.getpid())
    return [sys.executable, "-P", "-c", code, *command]


def scheduler_statistics(process: int) -> Path:
    """Return the file in which Linux reports how long a process ran and waited. Other systems have no such file."""
    return Path(f"/proc/{process}/schedstat")
