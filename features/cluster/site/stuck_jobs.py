"""Recognising a pending job that can never start. By default, SLURM queues even a job that exceeds a limit."""

import time
from functools import cached_property

from features.cluster.partitions import has_accounting
from features.cluster.site.reasons import PERMANENT
from features.cluster.slurm_jobs import SlurmStatus

# Seconds for which a reason must last. The first one of a new job may change when the scheduler looks at it.
CONFIRM_SECONDS = 20


class StuckJobs:
    """Follows the pending reasons of a run's jobs."""

    def __init__(self) -> None:
        self._since: dict[str, float] = {}
        self._confirmed: set[str] = set()  # reasons that have lasted, and need not do so again for each job

    @property
    def is_confirming(self) -> bool:
        """Whether a job has a permanent reason that has yet to last."""
        return any(time.monotonic() - since < CONFIRM_SECONDS for since in self._since.values())

    def is_stuck(self, number: str, status: SlurmStatus) -> bool:
        """Return whether a job can never start. With several partitions or QOS, another one may still start it."""
        if status.state != "PENDING" or status.has_alternatives or not PERMANENT.search(status.reason):
            self._since.pop(number, None)
            return False

        waited = time.monotonic() - self._since.setdefault(number, time.monotonic())
        if status.reason not in self._confirmed and waited < CONFIRM_SECONDS:
            return False
        if status.reason.startswith("Invalid") and not self._has_accounting:  # then no account or QOS is needed
            return False

        self._confirmed.add(status.reason)
        return True

    @cached_property
    def _has_accounting(self) -> bool:
        return has_accounting()
