"""The device of a job: a CPU or a GPU, the number of threads, and the precision of its networks."""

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

# Frames in a forward pass. A GPU needs many to be busy. On a CPU more than a few do not fit into its caches.
BATCH = {"cpu": 4, "cuda": 16}

LOGGER = logging.getLogger(__name__)
# Of a network's products. `float16` is for GPUs, and gives other numbers.
Precision = Literal["float32", "float16"]


def machine_for(device: str, threads: int) -> Machine:
    """The machine for a config's `device` (auto, cpu, cuda, cuda:N). Numeric libraries use this number of `threads`.

    `auto` is a GPU if there is one, else the CPU. If there are several GPUs, `auto` and `cuda` take one that no other
    job on this host uses.

    A GPU must pass a test computation. Raises ConfigError if there is no such device, or if one that was named fails.
    """
    chosen = _chosen(device)
    use_threads(threads)
    machine = Machine(chosen, BATCH[chosen.partition(":")[0]], required=device != "auto")
    if chosen != "cpu" and (problem := device_problem(chosen)):
        cannot_use(machine, *problem.rpartition("; ")[::2])
        return Machine("cpu", BATCH["cpu"], required=False)
    return machine


def cannot_use(machine: Machine, problem: str, remedy: str) -> None:
    """Log that something computes on the CPU, though the machine has a GPU: what the `problem` is, and its `remedy`.

    Raises ConfigError with the same words if the user named the device.
    """
    if machine.required:
        raise ConfigError(f"device {machine.device}: {problem}; {remedy}, or say device: cpu")
    LOGGER.warning("%s, so this runs on the CPU; %s", problem, remedy)


def _chosen(device: str) -> str:
    if device == "cpu":
        return device
    kind, _, number = device.partition(":")
    if device != "auto" and (kind != "cuda" or not (number.isdigit() or device == "cuda")):
        raise ConfigError(f"device {device!r} is not known; there are: auto, cpu, cuda, cuda:N")
    count = gpu_count()
    if device == "auto" and not count:
        return "cpu"
    if int(number or 0) >= count:
        reason = cuda_problem(DRIVERS) or f"torch finds {count} GPUs; set device: cpu"
        raise ConfigError(f"device {device!r} does not exist: {reason}")
    return device if number else f"cuda:{free_gpu(count)}"


def gpu_count() -> int:
    """Number of GPUs that torch can use. Without a driver the answer is 0 at once: importing torch takes seconds."""
    if not any(Path(name).exists() for name in DRIVERS):
        return 0
    import torch

    if problem := cuda_problem(DRIVERS):
        LOGGER.warning("%s", problem)
        return 0
    return torch.cuda.device_count() if torch.cuda.is_available() else 0


def free_gpu(count: int, files: Sequence[Path] | None = None) -> int:
    """The number of the GPU with the most free memory among those that no other job holds. It is held until exit.

    Snakemake does not give local jobs GPUs of their own. The device file of a GPU is its lock, so users need no folder
    that all of them can write. If all GPUs are in use, jobs share them, by process number.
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
    """Free MiB of a GPU according to `nvidia-smi`, which also sees other programs; 0 if it does not answer."""
    ask = ["nvidia-smi", "--query-gpu=memory.free", "--format=csv,noheader,nounits", f"--id={_name(device)}"]
    try:
        answer = subprocess.run(ask, capture_output=True, text=True, timeout=30, check=False).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return 0
    return int(answer) if answer.isdigit() else 0


def use_threads(threads: int) -> None:
    """Set the number of threads for this process's numeric libraries, also for those that are loaded later."""
    import cv2  # here: not every job of a run computes

    for name in ("OMP_NUM_THREADS", "MKL_NUM_THREADS"):
        os.environ[name] = str(threads)
    cv2.setNumThreads(threads)
    if "torch" in sys.modules:
        sys.modules["torch"].set_num_threads(threads)


class Stopwatch:
    """Sums the seconds that threads spend in its blocks."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self._lock = threading.Lock()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Count the seconds of the block."""
        start = time.perf_counter()
        try:
            yield
        finally:
            with self._lock:
                self.seconds += time.perf_counter() - start


# What this process spends with networks, on any device.
NETWORKS = Stopwatch()
_turn = threading.RLock()


@contextmanager
def exact() -> Iterator[None]:
    """Networks compute in full float32, and their convolutions always give the same bits, also on a GPU.

    TF32 keeps only 10 bits of the mantissa. It is the default for convolutions, and for all products where the
    environment says so, as in NVIDIA's containers. These settings are the process's, so one thread at a time has them.
    """
    import torch

    deterministic = torch.backends.cudnn.flags(enabled=True, benchmark=False, deterministic=True, allow_tf32=False)
    with _turn, _without_tf32_products(), deterministic:
        yield


@contextmanager
def _without_tf32_products() -> Iterator[None]:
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
    """Run a network without gradients, in full float32 or with its products in float16.

    One thread at a time gives work to the device. So several videos at once need the device's memory for one batch
    only. Read the results back after the block: the next thread's work then follows without a pause.
    """
    import torch

    half = torch.autocast(device.partition(":")[0], torch.float16, enabled=precision == "float16")
    with NETWORKS.running(), exact(), torch.inference_mode(), half:
        yield


# Which GPUs there are, told without torch: importing it takes seconds.

DEVICES = Path("/dev")
DRIVER_GPUS = NVIDIA_GPUS


def gpu_files(devices: Path = DEVICES) -> list[Path]:
    """The device files of the GPUs that this process may use; [] if torch is built for CPUs, or if there is none."""
    if not torch_uses_gpus():
        return []
    files = sorted(
        (path for path in devices.glob("nvidia*") if re.fullmatch(r"nvidia\d+", path.name)),
        key=lambda path: int(path.name.removeprefix("nvidia")),
    )
    # Windows' Linux has one file for all GPUs.
    files = files or [path for path in [devices / "dxg"] if path.exists()]
    allowed = os.environ.get("CUDA_VISIBLE_DEVICES")
    if allowed is None:
        return files
    # CUDA ignores all that follows a wrong name: "-1" is how users say that there is no GPU.
    names = [*takewhile(lambda name: name.strip() not in ("", "-1"), allowed.split(","))]
    if all(name.strip().isdigit() and int(name) < len(files) for name in names):
        return [files[int(name)] for name in names]
    by_uuid = [_file_of_uuid(name.strip(), devices) for name in names]
    # A MIG instance has no device file, and CUDA gives a process only one of them.
    return [path for path in by_uuid if path] if all(by_uuid) else files[: len(names)]


def _file_of_uuid(name: str, devices: Path) -> Path | None:
    """The device file of the GPU whose UUID begins with `name`, as the driver lists it."""
    for information in DRIVER_GPUS.glob("*/information") if name.startswith("GPU-") else ():
        text = information.read_text(encoding="utf-8", errors="replace")
        if name in text and (minor := re.search(r"Device Minor:\s*(\d+)", text)):
            return devices / f"nvidia{minor[1]}"
    return None


def resolves_to_gpu(device: str) -> bool:
    """Whether a config's `device` means a GPU: it names one, or it is `auto` and this machine has one."""
    return device.startswith("cuda") or (device == "auto" and bool(gpu_files()))


def torch_uses_gpus() -> bool:
    """True if the installed torch is built for CUDA."""
    torch = find_spec("torch")
    return bool(torch and torch.origin and (Path(torch.origin).parent / "lib" / "libtorch_cuda.so").exists())


class Usage:
    """Watches how busy a GPU is, by asking its driver's `nvidia-smi` once a second."""

    def __init__(self, device: str) -> None:
        self._process: subprocess.Popen[str] | None = None
        if device.startswith("cuda") and which("nvidia-smi"):
            ask = ["nvidia-smi", "--query-gpu=utilization.gpu", "--format=csv,noheader,nounits", "--loop=1"]
            # It writes into a pipe: if this process is killed, it ends by itself.
            self._process = subprocess.Popen(
                [*ask, f"--id={_name(device)}"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
            )

    def end(self) -> float | None:
        """The mean share of the time in which the GPU computed, 0 to 1. None if nobody knows."""
        if self._process is None:
            return None
        self._process.kill()
        said, _ = self._process.communicate()
        shares = [int(line) / 100 for line in said.split() if line.isdigit()]
        return sum(shares) / len(shares) if shares else None


def _name(device: str) -> str:
    """What `nvidia-smi` calls the device `cuda:N`: CUDA numbers only the GPUs that a process may use."""
    number = int(device.partition(":")[2] or 0)
    allowed = [name.strip() for name in os.environ.get("CUDA_VISIBLE_DEVICES", "").split(",")]
    return allowed[number] if number < len(allowed) and allowed[number] else str(number)
