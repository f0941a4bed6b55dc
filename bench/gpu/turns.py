"""The groups' processes: a wave of them prepares side by side, and then they take turns with the GPU."""

import multiprocessing
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

import psutil

from bench.gpu.groups import GROUPS
from bench.gpu.monitor import Monitor
from bench.gpu.settings import Row, Settings
from bench.gpu.worker import DONE, READY, WHOLE_GROUP, run_group

GROUPS_PER_CORE = 1.5  # most are ready long before those that compile
HOST_GB_PER_GROUP = 4
PREPARE_SECONDS = 300  # after which a group counts as hung
CASE_SECONDS = 120
PRELOADED = ["bench.gpu.stages", "bench.gpu.training", "bench.gpu.limits", "torchvision", "torch._dynamo"]


def split_into_waves(names: Sequence[str], cores: int, host_gb: float, gpu_gb: float) -> list[list[str]]:
    """Put each group into the first wave that has room for it. One that exceeds the card gets a wave of its own."""
    longest = min(GROUPS_PER_CORE * cores, host_gb / HOST_GB_PER_GROUP)
    waves: list[list[str]] = []

    def fits(wave: list[str]) -> bool:
        return len(wave) <= longest and sum(GROUPS[name].gpu_gb for name in wave) <= gpu_gb

    for name in names:
        wave = next((wave for wave in waves if fits([*wave, name])), None)
        if wave is None:
            waves.append([name])
        else:
            wave.append(name)
    return waves


class GroupProcess:
    """A running group. If it dies or hangs, it keeps the `rows` that it has sent, and gets one with the error."""

    def __init__(self, name: str, settings: Settings) -> None:
        self.name = name
        self.rows: dict[str, Row] = {}
        self.has_ended = False

        # Forks share the imports, but CUDA fails in a fork if an import has started the driver.
        context = multiprocessing.get_context("spawn" if settings.on_gpu else "forkserver")
        if not settings.on_gpu:
            context.set_forkserver_preload(PRELOADED)
        self.connection, theirs = context.Pipe()
        self.process = context.Process(target=run_group, args=(name, settings, theirs))
        self.process.start()
        theirs.close()

    def receive(self, seconds: float) -> Any:
        """Return the next message, or None after a failure."""
        deadline = time.monotonic() + seconds
        with suppress(EOFError, ConnectionError):
            # Its children hold the pipe open too, so its death may not show there.
            while not self.connection.poll(0.2):
                if not self.process.is_alive() or time.monotonic() > deadline:
                    break
            else:
                return self.connection.recv()

        self.process.join(1)
        status = self.process.exitcode
        reason = "did not answer in time" if status is None else f"ended with status {status}"
        self.rows[WHOLE_GROUP] = {"error": f"the process {reason}"}
        self.end()
        return None

    def take_turn(self) -> None:
        if self.has_ended:
            return
        with suppress(ConnectionError):  # `receive` records it
            self.connection.send(READY)
        while (message := self.receive(CASE_SECONDS)) not in (DONE, None):
            label, row = message
            self.rows[label] = row

    def kill(self) -> None:
        """Signal the process and its decoders, loaders and compilers. An orderly exit would take seconds."""
        if not self.process.is_alive():
            return
        with suppress(psutil.Error):
            children = psutil.Process(self.process.pid).children(recursive=True)
            self.process.kill()
            for child in children:
                with suppress(psutil.Error):
                    child.kill()

    def end(self) -> None:
        self.kill()
        self.process.join()
        self.connection.close()
        self.has_ended = True


def add_gpu_usage(group: GroupProcess, monitor: Monitor) -> None:
    """Replace the `window` of each stage's row by what the driver saw in it."""
    rows = [row for row in group.rows.values() if "window" in row]
    if not rows:
        return

    group.end()  # what remains on the card is the other groups'
    others_gb = monitor.settled_memory()
    for row in rows:
        row.update(monitor.usage(*row.pop("window"), others_gb))


def run_wave(names: Sequence[str], settings: Settings, monitor: Monitor) -> Iterator[tuple[str, dict[str, Row]]]:
    """Yield each group's name and rows after its turn."""
    start = time.monotonic()
    groups = []
    try:
        for name in names:
            groups.append(GroupProcess(name, settings))
        for group in groups:
            group.receive(start + PREPARE_SECONDS - time.monotonic())

        for group in groups:
            group.take_turn()
            add_gpu_usage(group, monitor)
            yield group.name, group.rows
    finally:
        for group in groups:
            group.kill()
        for group in groups:
            group.end()
