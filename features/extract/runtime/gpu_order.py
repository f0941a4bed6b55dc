"""The order of the GPUs in a job's process.

`DataParallel(net).cuda()` and much published code assume `cuda:0`, so the job's GPU is put first. The others stay
visible after it, for code that uses several.
"""

import os
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

VARIABLE = "CUDA_VISIBLE_DEVICES"
LISTING_SECONDS = 60


class Gpu(NamedTuple):
    """A GPU as the run sees it: the N of `cuda:N`, its entry in CUDA_VISIBLE_DEVICES, and its UUID if known."""

    number: int
    entry: str
    uuid: str


_first: Gpu | None = None


def list_gpus(files: int) -> list[Gpu]:
    """List the visible GPUs without starting CUDA in this process. If the driver fails, assume one per device file."""
    command = [sys.executable, "-I", "-S", str(Path(__file__).with_name("cuda_uuids.py"))]
    try:
        uuids = subprocess.run(
            command, capture_output=True, text=True, timeout=LISTING_SECONDS, check=True
        ).stdout.split()
    except OSError, subprocess.SubprocessError:
        uuids = [""] * files
    entries = os.environ[VARIABLE].split(",") if VARIABLE in os.environ else [*map(str, range(len(uuids)))]
    return [Gpu(number, entry.strip(), uuids[number]) for number, entry in enumerate(entries[: len(uuids)])]


def put_first(chosen: Gpu, visible: Sequence[Gpu]) -> None:
    """Make a GPU `cuda:0` for this process and its children. CUDA must not have started."""
    global _first
    _first = chosen
    os.environ[VARIABLE] = ",".join([chosen.entry, *(gpu.entry for gpu in visible if gpu != chosen)])


def first_gpu() -> Gpu | None:
    """Return the GPU that this process has put first, if any."""
    return _first


def device_of_run(device: str) -> str:
    """Convert this job's device to the `cuda:N` that selects the same GPU in the run's config."""
    return re.sub(r"cuda:\d+", f"cuda:{_first.number}", device) if _first else device
