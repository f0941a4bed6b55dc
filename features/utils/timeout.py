"""How long to wait for another process: by the time in which it could work, so that a busy machine is no fault."""

import time

from features.utils.system import scheduler_statistics


class Patience:
    """Waits for a process for `seconds`. Time in which it is ready but gets no processor does not count."""

    def __init__(self, process: int, seconds: float) -> None:
        self._statistics = scheduler_statistics(process)
        self._until = time.monotonic() + seconds - self._queued()

    @property
    def left(self) -> float:
        """Seconds that are left, 0 or more. It may be more than before: ask again when they have passed."""
        return max(0.0, self._until + self._queued() - time.monotonic())

    def _queued(self) -> float:
        """Seconds in which the process has waited for a processor so far. 0 where the system does not tell."""
        try:
            return int(self._statistics.read_text(encoding="ascii").split()[1]) / 1e9
        except (OSError, IndexError):
            return 0.0
