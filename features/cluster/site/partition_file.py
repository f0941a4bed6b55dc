"""Reading the file from which the SLURM plugin chooses each job's partition. It checks no value itself."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

from features.cluster.partitions import Partition
from features.errors import ConfigError
from features.registry import did_you_mean
from features.utils.readers.safe_read import reading

_CLUSTER_KEYS = ("slurm_cluster", "cluster", "clusters")


class _Loader(yaml.SafeLoader):
    """A loader that keeps `1:00:00` as typed. YAML would read the number 3600, which the plugin takes for minutes."""


def _construct_integer(loader: Any, node: Any) -> Any:
    return node.value if ":" in node.value else loader.construct_yaml_int(node)


_Loader.add_constructor("tag:yaml.org,2002:int", _construct_integer)


def read_partition_file(file: Path, known: Sequence[Partition]) -> dict[str, dict[str, Any]]:
    """Return partition -> limits, as `parse_partitions` does. Each error names the file."""
    with reading(file, "partition file", ConfigError, "correct it"):
        try:
            return parse_partitions(file.read_text(encoding="utf-8"), known)
        except ConfigError as error:
            raise ConfigError(f"{file}: {error}") from None


def parse_partitions(text: str, known: Sequence[Partition]) -> dict[str, dict[str, Any]]:
    """Return partition -> limits, with `max_runtime` in minutes. Raises ConfigError for a bad entry.

    It adds the GPU counts that `generate-slurm-partition-config` omits without GPU accounting.
    """
    content = _Loader(text).get_single_data()
    entries = content.get("partitions") if isinstance(content, dict) else None
    if not isinstance(entries, dict) or not entries:
        raise ConfigError("it lists no 'partitions'; write it with generate-slurm-partition-config")

    gpus = {each.name: each.gpus for each in known}
    partitions = {}
    for key, entry in entries.items():
        name = str(key)
        if not isinstance(entry, dict):
            raise ConfigError(f"partition {name} has no limits; give one, such as max_threads: 8, or delete the entry")
        if known and name not in gpus and entry.keys().isdisjoint(_CLUSTER_KEYS):
            raise ConfigError(f"no partition {name!r}{did_you_mean(name, gpus)}; available: {', '.join(gpus)}")
        limits = {limit: _checked_limit(name, str(limit), value) for limit, value in entry.items()}
        partitions[name] = {"max_gpu": gpus.get(name, 0), **limits}
    return partitions


def _checked_limit(partition: str, limit: str, value: Any) -> Any:
    from snakemake_executor_plugin_slurm.partitions import (  # type: ignore[import-untyped]
        PartitionLimits,
        WorkflowError,
    )

    names = [*vars(PartitionLimits()), *_CLUSTER_KEYS]
    if limit not in names:
        raise ConfigError(
            f"partition {partition}: no limit {limit!r}{did_you_mean(limit, names)}; correct or delete it"
        )
    if limit == "max_runtime" and isinstance(value, str):
        with suppress(WorkflowError, OverflowError):  # rejected below
            value = PartitionLimits(max_runtime=value).max_runtime
    is_number = type(value) in (int, float) and value >= 0
    if limit.startswith("max_") and not is_number:
        expected = "minutes, or a time such as 1:00:00" if limit == "max_runtime" else "a number without quotes or unit"
        raise ConfigError(f"partition {partition}: {limit} is {value!r}; write {expected}")
    return value
