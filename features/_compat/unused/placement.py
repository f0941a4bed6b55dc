"""How 0.8.0 remembered the partitions that reject jobs without a GPU."""

from collections.abc import Mapping
from typing import Any

GPU_ONLY: dict[tuple[str, ...], bool | None] = {}


def destination(resources: Mapping[str, Any]) -> tuple[str, ...]:
    """Return a job's partition, account and QOS."""
    return tuple(str(resources.get(name) or "") for name in ("slurm_partition", "slurm_account", "qos"))


def gpu_only_note(partition: str, message: str) -> str:
    """Say that jobs without a GPU do not go to the partition that the user has named."""
    return f"partition {partition} rejects jobs without a GPU ({message}), so those are submitted without a partition"
