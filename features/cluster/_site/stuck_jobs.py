"""Recognising a pending job that can never start. By default, SLURM queues even a job that exceeds a limit."""

import time
from collections.abc import Mapping, Sequence
from typing import Any

from features.cluster._queue import output_lines
from features.cluster._site.fallback import Destination
from features.cluster._site.reasons import PERMANENT
from features.cluster._site.sbatch import Sbatch, Verdict, cancel_test_job
from features.cluster.partitions import has_accounting

# Seconds for which a reason must last. The first one of a new job may change when the scheduler looks at it.
CONFIRM_SECONDS = 20
# Seconds between two tests of a rule's partitions, and for which the scheduler may look at the test jobs.
RETEST_SECONDS, TEST_SECONDS = 300, 5
_SIZE = ("runtime", "mem_mb", "mem_mb_per_cpu", "_cores", "cpus_per_task", "gpu", "gpu_model", "gres")


class StuckJobs:
    """Follows the pending reasons of a run's jobs."""

    def __init__(self, sbatch: Sbatch) -> None:
        self._sbatch = sbatch
        self._since: dict[str, float] = {}
        self._confirmed: set[str] = set()  # reasons that have lasted, and need not do so again for each job
        self._next_test: dict[str, float] = {}  # by rule
        self._stuck_everywhere: dict[tuple[Any, ...], str] = {}  # by request

    @property
    def is_confirming(self) -> bool:
        """Whether a job has a permanent reason that has yet to last."""
        return any(time.monotonic() - since < CONFIRM_SECONDS for since in self._since.values())

    def why_stuck(self, number: str, job: Any, reason: str, cluster: str) -> str:
        """Return why Snakemake's `job` can never start; "" if it may. `reason` is "" unless the job is pending."""
        # A job that none of its several partitions allows may also get no reason at all.
        is_unexplained = reason == "None" and "," in str(job.resources.get("slurm_partition"))
        if not (PERMANENT.search(reason) or is_unexplained):
            self._since.pop(number, None)
            return ""
        waited = time.monotonic() - self._since.setdefault(number, time.monotonic())
        if reason not in self._confirmed and waited < (RETEST_SECONDS if is_unexplained else CONFIRM_SECONDS):
            return ""
        if reason.startswith("Invalid") and not has_accounting():  # no account or QOS exists, so none is needed
            return ""

        partitions, current = _pending_state(number, cluster)
        if len(partitions) > 1:
            return self._why_stuck_everywhere(job, partitions)
        if not PERMANENT.search(current):
            return ""
        self._confirmed.add(current)
        return current

    def _why_stuck_everywhere(self, job: Any, partitions: Sequence[str]) -> str:
        """Test a job's partitions one by one. SLURM shows the reason of only one, even if another will start it."""
        resources = vars(job.resources)
        request = (Destination.of(resources), *partitions, *map(resources.get, _SIZE))
        if request in self._stuck_everywhere or time.monotonic() < self._next_test.get(job.name, 0):
            return self._stuck_everywhere.get(request, "")

        reasons = self._test_partitions(resources, partitions)
        # If `sbatch` only rejects the test jobs, the site may simply forbid naming its partitions.
        if len(reasons) == len(partitions) and any(map(PERMANENT.search, reasons.values())):
            self._stuck_everywhere[request] = "; ".join(f"in partition {name}, {reasons[name]}" for name in partitions)
            return self._stuck_everywhere[request]
        self._next_test[job.name] = time.monotonic() + RETEST_SECONDS
        return ""

    def _test_partitions(self, resources: Mapping[str, Any], partitions: Sequence[str]) -> dict[str, str]:
        """Submit an empty job of the same size to each partition. Returns partition -> why it would never start it."""
        reasons: dict[str, str] = {}
        queued: dict[str, str] = {}
        try:
            for name in partitions:
                answer, job = self._sbatch.submit({**resources, "slurm_partition": name})
                if job:
                    queued[name] = job
                elif answer.verdict in (Verdict.REJECTED, Verdict.NO_NODE):
                    reasons[name] = answer.message
            time.sleep(TEST_SECONDS)
            for name, job in queued.items():
                number, _, cluster = job.partition(";")
                given, reason = _pending_state(number, cluster)
                if len(given) == 1 and PERMANENT.search(reason):
                    reasons[name] = reason
        finally:
            for job in queued.values():
                cancel_test_job(job)
        return reasons


def _pending_state(number: str, cluster: str) -> tuple[list[str], str]:
    """Return a pending job's partitions, which the site may have chosen, and its reason; neither for any other job."""
    where = [f"--clusters={cluster}"] if cluster else []
    options = ["--states=PENDING", "--array", "--noheader", "--format=%i|%P|%r", f"--jobs={number}"]
    for job, partitions, reason in output_lines("squeue", *where, *options) or ():
        if job == number:
            return partitions.split(","), reason
    return [], ""
