"""The driver's view of the GPU, from `nvidia-smi`. Unlike torch's counters, it includes onnxruntime."""

import os
import subprocess
import time
from contextlib import suppress
from shutil import which
from statistics import mean
from threading import Thread
from typing import NamedTuple

from bench.gpu.settings import Row

INTERVAL_MS = 100
# The driver averages the utilisation over the recent past, so a window's first samples describe what came before.
LAG_SECONDS = 0.5


class Sample(NamedTuple):
    time: float
    busy: float
    memory_gb: float


def query_command(uuid: str, fields: str) -> list[str]:
    return ["nvidia-smi", f"--id={uuid}", f"--query-gpu={fields}", "--format=csv,noheader,nounits"]


def driver_version(uuid: str) -> str | None:
    if not which("nvidia-smi"):
        return None
    done = subprocess.run(query_command(uuid, "driver_version"), capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout.strip()


class Monitor:
    """Samples the GPU with this UUID until it is closed. Without one, or without `nvidia-smi`, it has no samples."""

    def __init__(self, uuid: str | None) -> None:
        self.samples: list[Sample] = []
        self.process = None
        if uuid and which("nvidia-smi"):
            command = [*query_command(uuid, "utilization.gpu,memory.used"), f"--loop-ms={INTERVAL_MS}"]
            reading, writing = os.openpty()  # into a pipe, lines could be buffered and so get the wrong times
            self.process = subprocess.Popen(command, stdout=writing)
            os.close(writing)
            Thread(target=self.read, args=(reading,), daemon=True).start()

    def read(self, terminal: int) -> None:
        with suppress(OSError), os.fdopen(terminal) as lines:  # a terminal ends with an error
            for line in lines:
                busy, _, memory = (field.strip() for field in line.partition(","))
                if busy.isdigit() and memory.isdigit():  # a MIG instance has neither
                    self.samples.append(Sample(time.monotonic(), int(busy) / 100, int(memory) * 2**20 / 1e9))

    def settled_memory(self) -> float:
        """Return the memory in use, once the driver has noticed that a process has ended."""
        if not self.samples:
            return 0.0
        time.sleep(2.5 * INTERVAL_MS / 1000)
        return self.samples[-1].memory_gb

    def usage(self, start: float, end: float, others_gb: float) -> Row:
        """Return the utilisation between two times, and the peak memory beyond that of the other processes."""
        samples = [sample for sample in self.samples[:] if start + LAG_SECONDS <= sample.time <= end]
        if not samples:
            return {"gpu_busy": None, "peak_process_gb": None}
        peak = max(sample.memory_gb for sample in samples)
        return {"gpu_busy": mean(sample.busy for sample in samples), "peak_process_gb": peak - others_gb}

    def close(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
