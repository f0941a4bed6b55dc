"""A timeout for another process that does not expire merely because the machine is busy."""

import time

from features.utils.process.system import scheduler_statistics


class ProcessTimeout:
    """A timeout of `seconds` that excludes the time in which the process is runnable but waiting for a CPU."""

    def __init__(self, process: int, seconds: float) -> None:
        self._statistics = scheduler_statistics(process)
        self._deadline = time.monotonic() + seconds - self._run_queue_seconds()

    @property
    def left(self) -> float:
        """The remaining seconds, at least 0. The value can grow, so check it again after waiting."""
        return max(0.0, self._deadline + self._run_queue_seconds() - time.monotonic())

    def _run_queue_seconds(self) -> float:
        """Return the seconds that the process has spent waiting for a CPU, or 0 if the system does not report it."""
        try:
            return int(self._statistics.read_text(encoding="ascii").split()[1]) / 1e9
        except OSError, IndexError:
            return 0.0
