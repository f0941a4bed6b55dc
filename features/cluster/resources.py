"""How much one job of a run may use: on this machine, or on a cluster."""

import math
import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from features.cluster.options import UNKNOWN, Sending, offered
from features.cluster.partitions import Partition, granted, named_partitions, partitions
from features.extract.runtime.devices import gpu_files, torch_uses_gpus
from features.utils.system import usable_cores

# A network on a CPU gains little from more cores than this, and a job with fewer starts sooner.
JOB_CORES = 8
MAX_BATCH_CORES = 16  # one video uses no more threads; further cores stay free for other jobs
# Cores that decode and prepare frames for a GPU.
FEEDING_CORES = 4
# Memory in MB that each further video needs in a job that works on several for a GPU.
VIDEO_MEMORY = 700
NOT_KNOWN = (
    "slurm_partition differs from job to job, so what the jobs may use is not known; say --config device=cuda for GPUs"
)
# Memory in MB of the two Snakemake processes in each job of a cluster.
SNAKEMAKE_MEMORY = 800


@dataclass(frozen=True)
class Resources:
    """What the jobs of a run may use.

    device    the config's device. On a cluster with GPUs `auto` becomes `cuda`: there the jobs get GPUs or fail
    cores     of a job that trains or scores
    feeding   cores of a job that feeds a GPU; up to `most` if earlier runs have shown that it needs more
    gpus      GPUs that there are for all jobs; 0 if jobs ask for none
    plain     cores of any other batch of videos
    groups    the least number of groups of videos, so that all cores have work
    minutes   the longest run time of a job
    memory    the most memory of a job, in MB
    overhead  memory in MB that a job needs besides its own
    note      what the user should know of it
    refusal   why a job that needs a GPU would be refused; "" if it would not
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


def resources_of_run(device: str, settings: Any, sent: Sending = UNKNOWN) -> Resources:
    """What a run may use, by Snakemake's resource settings. With a number of jobs in place of cores, it is a cluster's.

    A dry run for a cluster has both numbers. So has a run if the user says both. Then it counts how jobs are sent.
    """
    known = partitions() if settings.nodes and sent.executor != "local" else []
    if settings.nodes and (settings.cores is None or known or sent.executor not in ("", "local")):
        return _on_cluster(device, settings.default_resources, known, sent)
    cores = settings.cores or usable_cores()
    # `cuda:N` is one GPU. One that was asked for and is missing counts, too: its job says so.
    count = 0 if device == "cpu" else 1 if ":" in device else len(gpu_files()) or int(device == "cuda")
    return Resources(device, cores, min(MAX_BATCH_CORES, max(1, cores // max(1, count))), count, groups=cores)


def resources_of_rules(device: str, settings: Any, sent: Sending = UNKNOWN) -> dict[str, Resources]:
    """Feature or step -> its resources, for those that `set-resources` sends to a partition of their own."""
    rules = (settings.overwrite_resources or {}) if settings.nodes and sent.executor != "local" else {}
    own = {rule: resources for rule, resources in rules.items() if named_partitions(resources) != []}
    known = partitions() if own else []
    # `flow_batch` works on flow, `train_model` trains.
    return {rule.rpartition("_")[0] or rule: _on_cluster(device, each, known, sent) for rule, each in own.items()}


def _on_cluster(device: str, resources: Any, known: Sequence[Partition], sent: Sending) -> Resources:
    names, asked = named_partitions(resources), device.startswith("cuda")
    if sent.partitions and names == []:
        found = _widest(offered(known, sent.partitions), device)
    else:
        found = None if names is None else granted(known, names)
    refusal = _refusal(known, found if sent.executor == "slurm" else None)
    if found is None:  # another scheduler, or each job has a partition of its own
        said = NOT_KNOWN if names is None else ""
        return Resources(
            device, JOB_CORES, FEEDING_CORES, int(asked), overhead=SNAKEMAKE_MEMORY, note=said, refusal=refusal
        )
    note = ""
    if device == "auto" and found.gpus:
        device = "cuda" if torch_uses_gpus() else "cpu"
        if device == "cpu":
            note = f"partition {found.name} has GPUs, but torch here is built for CPUs; say make setup TORCH=cuda"
    elif device == "auto" and sent.executor == "slurm" and (with_gpus := [each.name for each in known if each.gpus]):
        note = (
            f"partition {found.name} has no GPUs, so networks will run on CPUs; to use GPUs, set slurm_partition: "
            f"{with_gpus[0]} in the profile, or else device: cpu"
        )
    return Resources(
        device,
        min(JOB_CORES, found.cores or JOB_CORES),
        min(FEEDING_CORES, found.cores or FEEDING_CORES),
        0 if device == "cpu" else max(found.gpus, int(asked)),
        most=found.cores // max(1, found.gpus),
        minutes=found.minutes,
        # SLURM refuses a job that asks for any memory if it was not told what the nodes have.
        memory={0: math.inf, 1: 0}.get(found.memory, found.memory),
        overhead=SNAKEMAKE_MEMORY,
        note=note,
        refusal=refusal,
    )


def _widest(known: Sequence[Partition], device: str) -> Partition | None:
    """The partition that grants most, of those with GPUs if they are used. What fits there finds a place."""
    chosen = [each for each in known if each.gpus and device != "cpu"] or known
    return max(chosen, key=lambda each: (min(each.cores, JOB_CORES), each.minutes, each.memory), default=None)


def _refusal(known: Sequence[Partition], found: Partition | None) -> str:
    """Why SLURM would refuse a job that asks for a GPU."""
    others = [each.name for each in known if each.gpus]
    if not known or (found.gpus if found else others):
        return ""
    where = f"partition {found.name}" if found and others else "this cluster"
    advice = f"write slurm_partition: {others[0]}" if others else "say --config device=cpu"
    return f"device: cuda, but no node of {where} has a GPU; {advice}"


def resources_of_job(device: str) -> Resources:
    """The resources that a job on a cluster has, for the device in its plan."""
    gpus, granted = int(device.startswith("cuda")), int(os.environ.get("SLURM_CPUS_PER_TASK", 0))
    return (
        Resources(device, granted, granted, gpus, plain=granted)
        if granted
        else Resources(device, JOB_CORES, FEEDING_CORES, gpus)
    )
