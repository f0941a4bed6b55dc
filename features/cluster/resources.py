"""The resources that each job of a run may use, locally or on a cluster."""

import math
import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from features.cluster.options import UNKNOWN_SUBMISSION, SubmissionOptions, configured_partitions
from features.cluster.partitions import Partition, common_limits, list_partitions, named_partitions
from features.extract.runtime.gpus import gpu_files, torch_has_cuda
from features.utils.system import usable_cores

# CPU inference gains little from more cores, and smaller jobs are scheduled sooner.
JOB_CORES = 8
MAX_BATCH_CORES = 16  # one video uses no more threads than this; other cores stay free for other jobs
# Cores that decode and prepare frames for a GPU.
FEEDING_CORES = 4
# Memory in MB for each additional video that a GPU job processes concurrently.
VIDEO_MEMORY_MB = 700
UNKNOWN_LIMITS_NOTE = (
    "slurm_partition varies by job, so the resource limits are unknown; pass --config device=cuda to use GPUs"
)
# Memory in MB of the two Snakemake processes in each cluster job.
SNAKEMAKE_MEMORY_MB = 800


@dataclass(frozen=True)
class Resources:
    """The resource limits of a run's jobs.

    device    the config's device. On a cluster with GPUs, `auto` becomes `cuda`, so jobs get a GPU or fail
    cores     cores of a training or scoring job
    feeding   cores of a job that feeds a GPU; raised up to `most` if earlier runs show that it needs more
    gpus      GPUs available to all jobs; 0 if jobs request none
    plain     cores of any other batch of videos
    groups    minimum number of video groups needed to keep all cores busy
    minutes   maximum run time of a job
    memory    maximum memory of a job, in MB
    overhead  memory in MB that each job needs in addition to its own
    note      a notice for the user
    refusal   why a GPU job would be rejected; "" if it would be accepted
    """

    device: str
    cores: int
    feeding: int
    gpus: int
    most: int = 0
    plain: int = 1
    groups: int = 1
    minutes: float = math.inf
    memory: float = math.inf
    overhead: int = 0
    note: str = ""
    refusal: str = ""

    @property
    def _shared(self) -> bool:
        """Whether all jobs share `cores` and `gpus`, as on one host. On a cluster, each job gets its own."""
        return not self.overhead and self.groups == self.cores

    def _cores_to_feed(self, measured: int) -> int:
        """Return the most cores that a feature's GPU job gets, given how many earlier runs have needed."""
        return max(self.feeding, min(measured, self.most))


def resources_of_run(device: str, settings: Any, sent: SubmissionOptions = UNKNOWN_SUBMISSION) -> Resources:
    """Derive a run's resources from Snakemake's settings. A job limit without a core limit indicates a cluster.

    Both limits are set in a cluster dry run, or if the user passes both. The executor then decides.
    """
    available = list_partitions() if settings.nodes and sent.executor != "local" else []
    if settings.nodes and (settings.cores is None or available or sent.executor not in ("", "local")):
        return _on_cluster(device, settings.default_resources, available, sent)
    return _on_this_host(device, settings.cores or usable_cores())


def _on_this_host(device: str, cores: int) -> Resources:
    """Return the resources of a run without a cluster, whose GPUs share the cores."""
    # `cuda:N` is one GPU. A requested GPU counts even if it is missing, so that its job reports the error.
    count = 0 if device == "cpu" else 1 if ":" in device else len(gpu_files()) or int(device == "cuda")
    return Resources(device, cores, min(MAX_BATCH_CORES, max(1, cores // max(1, count))), count, groups=cores)


def resources_of_rules(
    device: str, settings: Any, sent: SubmissionOptions = UNKNOWN_SUBMISSION
) -> dict[str, Resources]:
    """Return feature or step -> resources, for the rules that `set-resources` assigns to their own partition."""
    rules = (settings.overwrite_resources or {}) if settings.nodes and sent.executor != "local" else {}
    own = {rule: resources for rule, resources in rules.items() if named_partitions(resources) != []}
    available = list_partitions() if own else []
    # Rule `flow_batch` maps to `flow`, and `train_model` to `train`.
    return {rule.rpartition("_")[0] or rule: _on_cluster(device, each, available, sent) for rule, each in own.items()}


def _on_cluster(device: str, resources: Any, known: Sequence[Partition], sent: SubmissionOptions) -> Resources:
    """Choose the device and per-job resources for a cluster run from the limits of its partitions."""
    names, wants_gpu = named_partitions(resources), device.startswith("cuda")
    if sent.partitions and names == []:
        limits = _largest_partition(configured_partitions(known, sent.partitions), device)
    else:
        limits = None if names is None else common_limits(known, names)
    refusal = _gpu_rejection(known, limits if sent.executor == "slurm" else None)
    if limits is None:  # another scheduler, or each job has a partition of its own
        notice = UNKNOWN_LIMITS_NOTE if names is None else ""
        return Resources(
            device, JOB_CORES, FEEDING_CORES, int(wants_gpu), overhead=SNAKEMAKE_MEMORY_MB, note=notice, refusal=refusal
        )
    note = ""
    if device == "auto" and limits.gpus:
        device = "cuda" if torch_has_cuda() else "cpu"
        if device == "cpu":
            note = f"partition {limits.name} has GPUs, but the installed torch is CPU-only; run make setup TORCH=cuda"
    elif device == "auto" and sent.executor == "slurm" and (with_gpus := [each.name for each in known if each.gpus]):
        note = (
            f"partition {limits.name} has no GPUs, so models will run on CPUs; to use GPUs, set slurm_partition: "
            f"{with_gpus[0]} in the profile, or else device: cpu"
        )
    return Resources(
        device,
        min(JOB_CORES, limits.cores or JOB_CORES),
        min(FEEDING_CORES, limits.cores or FEEDING_CORES),
        0 if device == "cpu" else max(limits.gpus, int(wants_gpu)),
        most=limits.cores // max(1, limits.gpus),
        minutes=limits.minutes,
        # If node memory is not configured, SLURM rejects any memory request.
        memory={0: math.inf, 1: 0}.get(limits.memory, limits.memory),
        overhead=SNAKEMAKE_MEMORY_MB,
        note=note,
        refusal=refusal,
    )


def _largest_partition(known: Sequence[Partition], device: str) -> Partition | None:
    """Return the partition with the highest limits, preferring those with GPUs if used. A job that fits it can run."""
    chosen = [each for each in known if each.gpus and device != "cpu"] or known
    return max(chosen, key=lambda each: (min(each.cores, JOB_CORES), each.minutes, each.memory), default=None)


def _gpu_rejection(known: Sequence[Partition], selected: Partition | None) -> str:
    """Explain why SLURM would reject a GPU job, or return "" if it would not."""
    gpu_partitions = [each.name for each in known if each.gpus]
    if not known or (selected.gpus if selected else gpu_partitions):
        return ""
    where = f"partition {selected.name}" if selected and gpu_partitions else "this cluster"
    advice = f"set slurm_partition: {gpu_partitions[0]}" if gpu_partitions else "pass --config device=cpu"
    return f"device: cuda, but no node of {where} has a GPU; {advice}"


def resources_of_job(device: str) -> Resources:
    """Return the resources allocated to the current cluster job, for the device in its plan."""
    gpus, allocated = int(device.startswith("cuda")), int(os.environ.get("SLURM_CPUS_PER_TASK", 0))
    return (
        Resources(device, allocated, allocated, gpus, plain=allocated)
        if allocated
        else Resources(device, JOB_CORES, FEEDING_CORES, gpus)
    )
