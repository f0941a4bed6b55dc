"""Helpers for all benchmarks: external data, result files and the machine description.

`python -m bench.support.machine` prints the description.
"""

import json
import os
import platform
import resource
import sys
import time
from collections.abc import Iterable
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any

import psutil

from features.pipeline.workflow import HUGE_PAGES_ENV
from features.utils.process.system import usable_cores

RESULTS = Path(__file__).resolve().parents[1] / "results"
_PACKAGES = (
    "numpy",
    "numcodecs",
    "pcodec",
    "zarr",
    "h5py",
    "opencv-contrib-python-headless",
    "av",
    "torch",
    "torchvision",
)


def describe() -> dict[str, Any]:
    """Describe the hardware, operating system, package versions and current load, as JSON data."""
    return {
        "processor": _processor(),
        "cores": usable_cores(),
        "memory_gb": round(os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30, 1),
        "gpu": _gpu(),
        "system": f"{platform.system()} {platform.release()}",
        "python": platform.python_version(),
        "packages": {name: installed for name in _PACKAGES if (installed := _version(name))},
        "load": [round(value, 1) for value in os.getloadavg()],
    }


def restart_with_huge_pages() -> None:
    """Restart this program with huge pages enabled, as in pipeline jobs, unless the variable is already set."""
    name, value = HUGE_PAGES_ENV
    if name not in os.environ:
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], {**os.environ, name: value})


def cpu_seconds() -> float:
    """Return the CPU time of this process and its children, including a decoder that is still running."""
    running = sum(sum(child.cpu_times()[:2]) for child in psutil.Process(os.getpid()).children(recursive=True))
    return float(time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + running)


def save(name: str, result: dict[str, Any]) -> Path:
    """Write the result and the machine description to `results/<name>.json`."""
    RESULTS.mkdir(exist_ok=True)
    path = RESULTS / f"{name}.json"
    path.write_text(json.dumps({"machine": describe(), **result}, indent=1) + "\n", encoding="utf-8")
    return path


def shared(*parts: str, needs: Iterable[str] = ()) -> Path:
    """Return a path in the external data folder (`FEATURES_SHARED`, by default `shared` next to the repository).

    Exits with status 1 and a one-line message if the path is missing or an empty folder, or if it lacks one of the
    files in `needs`. A benchmark on partial data would report numbers that cannot be compared.
    """
    root = os.environ.get("FEATURES_SHARED", Path(__file__).resolve().parents[3] / "shared")
    path = Path(root, *parts).absolute()
    for required in (*(path / name for name in needs), path):
        if not required.exists() or (required.is_dir() and not any(required.iterdir())):
            raise SystemExit(
                f"missing benchmark data: {required}; set FEATURES_SHARED to the folder described in "
                "docs/development/testing.md"
            )
    return path


def ped2_folder(*needs: str) -> Path:
    """Return the UCSD Ped2 subset, with its clips, its masks and the files in `needs`."""
    clips = [f"Test{number:03}" for number in range(1, 9)] + [f"Train{number:03}" for number in range(1, 5)]
    return shared("data", "ucsdped2", needs=[*(f"clips/{clip}.mkv" for clip in clips), "masks_test_01_08.npz", *needs])


def _processor() -> str:
    try:
        lines = Path("/proc/cpuinfo").read_text().splitlines()
    except FileNotFoundError:
        return platform.processor()
    return next((line.partition(":")[2].strip() for line in lines if line.startswith("model name")), platform.machine())


def _gpu() -> str | None:
    try:
        import torch
    except ImportError:
        return None
    return torch.cuda.get_device_name() if torch.cuda.is_available() else None


def _version(package: str) -> str | None:
    try:
        return version(package)
    except PackageNotFoundError:
        return None


if __name__ == "__main__":
    print(json.dumps(describe(), indent=1))
