"""Counting of a process's CPU time, of its CPU time under the GIL, and of the GIL's releases. Linux only."""

import ctypes
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import numpy as np

COSTS = ("CPU ms", "GIL ms", "releases")


def build_library(folder: Path) -> Path:
    """Compile `gil.c` into a folder. A process that measures must have the result in `LD_PRELOAD`."""
    if shutil.which("cc") is None:
        raise SystemExit("counting the releases of the GIL needs a C compiler; install one as cc")
    library = folder / "gil.so"
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("gil.c")], check=True)
    return library


class Meter:
    """Measures all threads of this process, which has preloaded the library."""

    def __init__(self) -> None:
        process = ctypes.CDLL(None)
        process.gil_find()
        self._nanoseconds = ctypes.c_longlong.in_dll(process, "gil_nanoseconds")
        self._releases = ctypes.c_longlong.in_dll(process, "gil_releases")

        self._read()
        if not self._read()[2]:
            raise SystemExit("cannot observe the GIL of this Python; use a CPython build that has one")

    def measure(self, work: Callable[[], object]) -> np.ndarray:
        """Return the `COSTS` of a call."""
        start = self._read()
        work()
        return np.asarray(self._read() - start)

    def _read(self) -> np.ndarray:
        time.sleep(0)  # time under the GIL is added when it is released
        return np.array([time.process_time() * 1e3, self._nanoseconds.value / 1e6, self._releases.value])
