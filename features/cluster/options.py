"""Snakemake's options for a cluster: what they say of its jobs, and what they lack."""

import os
import sys
from collections.abc import Sequence
from contextlib import redirect_stderr
from dataclasses import dataclass, replace
from io import StringIO
from pathlib import Path
from typing import Any

import yaml

from features.cluster.partitions import Partition, partitions

PARTITION_FILE = "SNAKEMAKE_SLURM_PARTITIONS"


@dataclass(frozen=True)
class Sending:
    """How Snakemake sends jobs.

    executor    the plugin that does it: `slurm`, `cluster-generic`, `local`, ...; "" if that is not known
    partitions  the file from which the plugin for SLURM chooses each job's partition
    """

    executor: str = ""
    partitions: Path | None = None


UNKNOWN = Sending()


def sending() -> Sending:
    """How this Snakemake sends its jobs, by its command line and profiles.

    It tells that to a workflow only when the plan is made, and for a dry run never.
    """
    from snakemake.cli import parse_args

    program = Path(sys.argv[0])
    if "snakemake" not in (program.stem, program.parent.name):
        return UNKNOWN
    with redirect_stderr(StringIO()):  # Snakemake has parsed the same words, and has printed its remarks
        _, options = parse_args(sys.argv[1:])
    file = getattr(options, "slurm_partition_config", None)
    if not isinstance(file, str | Path):  # the default of a plugin's option is dataclasses.MISSING
        file = os.environ.get(PARTITION_FILE)
    return Sending(options.executor or "local", Path(file) if file else None)


def complete(run: Any, folder: Path) -> None:
    """Complete the options for SLURM in Snakemake's workflow object. Those of other executors stay as they are.

    The plugin's logs get a `folder` of their own, since two runs in one folder delete each other's.
    """
    settings: Any = getattr(run, "executor_settings", None)
    if not hasattr(settings, "status_command"):
        return
    from features.cluster.slurm_executor import PatientExecutor

    run.executor_plugin.executor = PatientExecutor
    settings.status_command = None  # it asks in its own way, so the plugin need not judge the usual ones
    settings.logdir = settings.logdir or folder
    file, mended = settings.partition_config or os.environ.get(PARTITION_FILE), folder / "partitions.yaml"
    if file and Path(file) != mended:
        folder.mkdir(parents=True, exist_ok=True)
        mended.write_text(with_gpus(Path(file).read_text(encoding="utf-8"), partitions()), encoding="utf-8")
        settings.partition_config = mended


def with_gpus(text: str, known: Sequence[Partition]) -> str:
    """A file of `generate-slurm-partition-config`, with the GPUs that it finds only where SLURM accounts for them."""
    written, gpus = yaml.safe_load(text), {each.name: each.gpus for each in known}
    for name, limits in written["partitions"].items():
        limits.setdefault("max_gpu", gpus.get(name, 0))
    return yaml.safe_dump(written)


def offered(known: Sequence[Partition], file: Path) -> list[Partition]:
    """The partitions in such a file, with the limits that it gives them."""
    from snakemake_executor_plugin_slurm.partitions import read_partition_file  # type: ignore[import-untyped]

    limits = {each.name: each.limits for each in read_partition_file(file)}
    return [
        replace(
            each,
            minutes=min(each.minutes, limits[each.name].max_runtime),
            cores=int(min(each.cores, limits[each.name].max_threads)),
            memory=int(min(each.memory, limits[each.name].max_mem_mb)),
        )
        for each in known
        if each.name in limits
    ]
