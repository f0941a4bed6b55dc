"""Released functions for SLURM clusters."""

from collections.abc import Sequence

import yaml

from features.cluster._site.partition_file import parse_partitions
from features.cluster.partitions import Partition
from features.cluster.slurm_jobs import _user_has_jobs_besides


def add_gpu_limits(text: str, known: Sequence[Partition]) -> str:
    """Add GPU counts to the output of `generate-slurm-partition-config`, which omits them without GPU accounting."""
    return yaml.safe_dump({"partitions": parse_partitions(text, known)})


def user_has_jobs() -> bool:
    """Return whether the user has any pending or running job. False if the controller does not answer."""
    return _user_has_jobs_besides("")
