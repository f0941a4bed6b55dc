"""Device selection, thread count and numerical precision of a job."""

import fcntl
import logging
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from importlib.util import find_spec
from itertools import takewhile
from pathlib import Path
from shutil import which
from typing import Any, Literal

from features.errors import ConfigError
from features.extract.feature import Machine
from features.extract.runtime.gpu_check import DRIVERS, cuda_problem, device_problem
from features.utils.system import NVIDIA_GPUS

# Frames per forward pass. A GPU needs large batches to stay busy; on a CPU, more than a few overflow the caches.
BATCH = {"cpu": 4, "cuda": 16}

LOGGER = logging.getLogger(__name__)
# Precision of matrix multiplications and convolutions. `float16` is for GPUs and changes the results.
Precision = Literal["float32", "float16"]


def machine_for(device: str, threads: int) -> Machine:
    """Select the device for a config's `device` (auto, cpu, cuda, cuda:N) and set the number of `threads`.

    `auto` uses a GPU if there is one, else the CPU. With several GPUs, `auto` and `cuda` pick one that no other job on
    this host uses. The GPU must pass a test computation.

    Raises ConfigError if the device does not exist, or if an explicitly requested GPU fails the test.
    """
    chosen = _select_device(device)
    use_threads(threads)
    machine = Machine(chosen, BATCH[chosen.partition(":")[0]], required=device != "auto")
    if chosen != "cpu" and (problem := device_problem(chosen)):
        cannot_use(machine, *problem.rpartition("; ")[::2])
        return Machine("cpu", BATCH["cpu"], required=False)
    return machine


def cannot_use(machine: Machine, problem: str, remedy: str) -> None:
    """Warn that a backend falls back to the CPU, stating the `problem` with the GPU and its `remedy`.

    Raises ConfigError instead if the user requested the device explicitly.
    """
    if machine.required:
        raise ConfigError(f"device {machine.device}: {problem}; {remedy}, or set device: cpu")
    LOGGER.warning("%s, falling back to the CPU; %s", problem, remedy)


def _select_device(device: str) -> str:
    if device == "cpu":
        return device
    kind, _, number = device.partition(":")
    if device != "auto" and (kind != "cuda" or not (number.isdigit() or device == "cuda")):
        raise ConfigError(f"unknown device {device!r}; choose from: auto, cpu, cuda, cuda:N")
    count = gpu_count()
    if device == "auto" and not count:
        return "cpu"
    if int(number or 0) >= count:
        reason = cuda_problem(DRIVERS) or f"torch finds {count} GPUs; set device: cpu"
        raise ConfigError(f"device {device!r} does not exist: {reason}")
    return device if number else f"cuda:{free_gpu(count)}"


def gpu_count() -> int:
    """Return the number of GPUs available to torch. Without a driver, return 0 and skip the slow torch import."""
    if not any(Path(name).exists() for name in DRIVERS):
        return 0
    import torch

    if problem := cuda_problem(DRIVERS):
        LOGGER.warning("%s", problem)
        return 0
    return torch.cuda.device_count() if torch.cuda.is_available() else 0


def free_gpu(count: int, files: Sequence[Path] | None = None) -> int:
    """Lock the unlocked GPU with the most free memory until the process exits, and return its index.

    Snakemake does not assign GPUs to local jobs. The GPU's device file is the lock, so no shared writable directory is
    needed. If all GPUs are locked, jobs share them by process ID.
    """
    if count == 1:
        return 0
    candidates = list(enumerate((gpu_files() if files is None else files)[:count]))
    for number, path in sorted(candidates, key=lambda candidate: -_free_memory(f"cuda:{candidate[0]}")):
        with suppress(OSError):
            handle = os.open(path, os.O_RDONLY)
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                os.close(handle)
                continue
            return number
    return os.getpid() % count


def _free_memory(device: str) -> int:
    """Return a GPU's free memory in MiB from `nvidia-smi`, which also sees other programs; 0 on failure."""
    command = [
        "nvidia-smi",
        "--query-gpu=memory.free",
        "--format=csv,noheader,nounits",
        f"--id={_nvidia_smi_id(device)}",
    ]
    try:
        output = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return 0
    return int(output) if output.isdigit() else 0


def use_threads(threads: int) -> None:
    """Set the thread count of this process's numerical libraries, including those loaded later."""
    import cv2  # imported lazily: many jobs do not need it

    for name in ("OMP_NUM_THREADS", "MKL_NUM_THREADS"):
        os.environ[name] = str(threads)
    cv2.setNumThreads(threads)
    if "torch" in sys.modules:
        sys.modules["torch"].set_num_threads(threads)


class Stopwatch:
    """A thread-safe accumulator of elapsed time."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self._lock = threading.Lock()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Add the duration of the `with` block to `seconds`."""
        start = time.perf_counter()
        try:
            yield
        finally:
            with self._lock:
                self.seconds += time.perf_counter() - start


# Time that this process spends on inference, on any device.
NETWORKS = Stopwatch()
_inference_lock = threading.RLock()


@contextmanager
def exact() -> Iterator[None]:
    """Use full float32 precision and deterministic convolutions, also on a GPU.

    TF32 keeps only 10 mantissa bits. It is the default for convolutions, and some environments, such as NVIDIA's
    containers, enable it for all matrix multiplications. These settings are process-wide, so the block holds a lock.
    """
    import torch

    deterministic = torch.backends.cudnn.flags(enabled=True, benchmark=False, deterministic=True, allow_tf32=False)
    with _inference_lock, _disable_tf32_matmul(), deterministic:
        yield


@contextmanager
def _disable_tf32_matmul() -> Iterator[None]:
    import torch

    backends: list[Any] = [torch.backends.cuda.matmul, torch.backends.mkldnn.matmul]  # type: ignore[attr-defined]
    per_backend = [backend.fp32_precision for backend in backends]
    try:
        overall = torch.get_float32_matmul_precision()
    except RuntimeError:  # a plug-in has set `fp32_precision`, after which torch rejects this older getter
        overall = "highest"
    torch.set_float32_matmul_precision("highest")
    try:
        yield
    finally:
        torch.set_float32_matmul_precision(overall)
        for backend, precision in zip(backends, per_backend, strict=True):
            backend.fp32_precision = precision


@contextmanager
def inference(device: str, precision: Precision = "float32") -> Iterator[None]:
    """Run a network without gradients, in full float32 or with float16 autocast.

    Only one thread at a time submits work, so concurrent videos need device memory for a single batch. Copy results to
    the host after the block, so that the next thread can submit work without a gap.
    """
    import torch

    autocast = torch.autocast(device.partition(":")[0], torch.float16, enabled=precision == "float16")
    with NETWORKS.running(), exact(), torch.inference_mode(), autocast:
        yield


DEVICES = Path("/dev")
DRIVER_GPUS = NVIDIA_GPUS


def gpu_files(devices: Path = DEVICES) -> list[Path]:
    """Return the device files of the GPUs visible to this process; [] if there are none or torch is CPU-only."""
    if not torch_uses_gpus():
        return []
    files = sorted(
        (path for path in devices.glob("nvidia*") if re.fullmatch(r"nvidia\d+", path.name)),
        key=lambda path: int(path.name.removeprefix("nvidia")),
    )
    # WSL has a single device file for all GPUs.
    files = files or [path for path in [devices / "dxg"] if path.exists()]
    allowed = os.environ.get("CUDA_VISIBLE_DEVICES")
    if allowed is None:
        return files
    # CUDA ignores everything after an invalid entry; "-1" is the usual way to hide all GPUs.
    names = [*takewhile(lambda name: name.strip() not in ("", "-1"), allowed.split(","))]
    if all(name.strip().isdigit() and int(name) < len(files) for name in names):
        return [files[int(name)] for name in names]
    by_uuid = [_file_of_uuid(name.strip(), devices) for name in names]
    # A MIG instance has no device file, and CUDA gives a process only one of them.
    return [path for path in by_uuid if path] if all(by_uuid) else files[: len(names)]


def _file_of_uuid(name: str, devices: Path) -> Path | None:
    """Return the device file of the GPU whose UUID starts with `name`, according to the driver."""
    for information in DRIVER_GPUS.glob("*/information") if name.startswith("GPU-") else ():
        text = information.read_text(encoding="utf-8", errors="replace")
        if name in text and (minor := re.search(r"Device Minor:\s*(\d+)", text)):
            return devices / f"nvidia{minor[1]}"
    return None


def resolves_to_gpu(device: str) -> bool:
    """Return whether a config's `device` selects a GPU, either explicitly or through `auto`."""
    return device.startswith("cuda") or (device == "auto" and bool(gpu_files()))


def torch_uses_gpus() -> bool:
    """Return whether the installed torch is a CUDA build."""
    torch = find_spec("torch")
    return bool(torch and torch.origin and (Path(torch.origin).parent / "lib" / "libtorch_cuda.so").exists())


class Usage:
    """A monitor of GPU utilisation that samples `nvidia-smi` once per second."""

    def __init__(self, device: str) -> None:
        self._process: subprocess.Popen[str] | None = None
        if device.startswith("cuda") and which("nvidia-smi"):
            command = ["nvidia-smi", "--query-gpu=utilization.gpu", "--format=csv,noheader,nounits", "--loop=1"]
            # It writes to a pipe, so it exits by itself if this process is killed.
            self._process = subprocess.Popen(
                [*command, f"--id={_nvidia_smi_id(device)}"],
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                text=True,
            )

    def end(self) -> float | None:
        """Stop monitoring and return the mean utilisation from 0 to 1, or None if it is unknown."""
        if self._process is None:
            return None
        self._process.kill()
        output, _ = self._process.communicate()
        samples = [int(line) / 100 for line in output.split() if line.isdigit()]
        return sum(samples) / len(samples) if samples else None


def _nvidia_smi_id(device: str) -> str:
    """Return the `nvidia-smi` ID of `cuda:N`. CUDA numbers only the GPUs that are visible to the process."""
    number = int(device.partition(":")[2] or 0)
    allowed = [name.strip() for name in os.environ.get("CUDA_VISIBLE_DEVICES", "").split(",")]
    return allowed[number] if number < len(allowed) and allowed[number] else str(number)
