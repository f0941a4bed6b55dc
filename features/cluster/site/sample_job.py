"""A small job with the user's settings, about which SLURM is asked in place of the run's jobs."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from features.cluster.partitions import Partition, evaluate_setting
from features.cluster.site.fallback import Destination
from features.cluster.site.sbatch import requests_gpu

# The Snakemake resources that decide where a job may run.
PLACEMENT = (*Destination._fields, "gres", "gpu", "gpu_model")
_SHAPE = ("nodes", "tasks", "tasks_per_gpu", "cpus_per_task", "cpus_per_gpu", "mem_mb_per_cpu")
# The rules set these themselves, so `default-resources` does not affect them.
_SIZE = {"runtime": 10, "mem_mb": 2000}


@dataclass(frozen=True)
class SampleJob:
    """The Snakemake resources of the job, in its two forms, and where `default-resources` alone would send it."""

    without_gpu: Mapping[str, Any]
    with_gpu: Mapping[str, Any]
    defaults: Destination


def sample_job(settings: Any, own: Any, limits: Partition | None, gpu_cores: int) -> SampleJob | None:
    """Build the job from Snakemake's resource settings and a rule's `own`. None if a setting varies by job."""
    defaults = _values(settings.default_resources, *PLACEMENT, *_SHAPE)
    stated = _values(own, *PLACEMENT, *_SHAPE, *_SIZE)
    if defaults is None or stated is None:
        return None
    job = defaults | _size_within(limits) | {"gpu": 0} | stated
    for name, most in (_values(settings.resources, *_SIZE) or {}).items():
        job[name] = min(job[name], most)
    if "gpu" in stated or requests_gpu(job):
        return SampleJob(job, job, Destination.of(defaults))
    cores = {} if "cpus_per_gpu" in job else {"cpus_per_task": min(gpu_cores, (limits and limits.cores) or 1)}
    return SampleJob(job, cores | job | {"gpu": 1}, Destination.of(defaults))


def default_destination(settings: Any) -> Destination | None:
    """Return where Snakemake's `default-resources` send a job; None if that varies by job."""
    defaults = _values(settings.default_resources, *Destination._fields)
    return None if defaults is None else Destination.of(defaults)


def _size_within(limits: Partition | None) -> dict[str, int]:
    if limits is None:
        return _SIZE
    return {
        "runtime": int(min(_SIZE["runtime"], limits.minutes)),
        "mem_mb": int(min(_SIZE["mem_mb"], limits.largest_request)),
    }


def _values(resources: Any, *names: str) -> dict[str, Any] | None:
    """Return the values of those of the settings that exist; None if one of them needs a real job."""
    values = {}
    for name in names:
        setting = evaluate_setting(resources, name)
        if setting is None or setting.is_evaluable():
            return None
        if setting.value is not None:
            values[name] = setting.value
    return values
