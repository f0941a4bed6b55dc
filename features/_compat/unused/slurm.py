"""Released functions for SLURM clusters."""

from collections.abc import Sequence
from typing import Any

import yaml

from features.cluster._site import stuck_jobs
from features.cluster._site.partition_file import parse_partitions
from features.cluster._site.reasons import PERMANENT
from features.cluster._site.sbatch import Sbatch
from features.cluster.partitions import Partition
from features.cluster.slurm_jobs import SlurmStatus, _user_has_jobs_besides, query_statuses


def add_gpu_limits(text: str, known: Sequence[Partition]) -> str:
    """Add GPU counts to the output of `generate-slurm-partition-config`, which omits them without GPU accounting."""
    return yaml.safe_dump({"partitions": parse_partitions(text, known)})


def user_has_jobs() -> bool:
    """Return whether the user has any pending or running job. False if the controller does not answer."""
    return _user_has_jobs_besides("")


class StuckJobs(stuck_jobs.StuckJobs):
    """Follows the pending reasons of a run's jobs. `sbatch` is not used: a job with several partitions is awaited."""

    def __init__(self, sbatch: Sbatch) -> None:
        super().__init__()

    def why_stuck(self, number: str, job: Any, reason: str, cluster: str) -> str:
        """Return why a job can never start; "" if it may. `reason` is "" unless the job is pending."""
        statuses = query_statuses([number], cluster) if PERMANENT.search(reason) else {}
        status = statuses.get(number, SlurmStatus(""))
        return status.reason if self.is_stuck(number, status) else ""
