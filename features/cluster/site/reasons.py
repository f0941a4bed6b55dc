"""What SLURM's reasons for not starting a job mean, and which setting of the profile helps."""

import re
from collections.abc import Mapping
from typing import Any

from features.utils.text.formatting import format_count

REJECTED = "SLURM rejected its job"
CHECK_PROFILE = "check slurm_partition, slurm_account, qos and gpu_model in the profile"
CHECK_ACCOUNT = "check slurm_account in the profile's default-resources"
CHECK_CLUSTER = "check the cluster with sinfo"
SEPARATE_SETTINGS = "put the settings for CPU jobs in default-resources, and those for GPU jobs in set-resources"
# Snakemake accepts a profile with two sections of one name, and reads only the last.
INTO_PROFILE = "into the profile (a repeated key replaces the first)"

# The codes of https://slurm.schedmd.com/job_reason_codes.html that fault the request itself, and the sentence that
# `squeue` prints in place of two of them. Limits per user, account or group are not among them, since those count other
# jobs too. Neither is PartitionNodeLimit, which also stands for drained nodes.
PERMANENT = re.compile(
    r"\b(Assoc|QOS)Max\w+Per(Job|Node)|\bQOSMin|PartitionTimeLimit|PartitionConfig|MaxMemPerLimit|BadConstraints"
    r"|(Account|QOS)NotAllowed|not permitted to use this partition|Invalid(Account|QOS)|DependencyNeverSatisfied"
)
NEEDS_GPU = re.compile("QOSMinGRES")
# A limit on the number of queued jobs. Sites set it to 0 for an account that may not be used.
SUBMIT_LIMIT = re.compile("SubmitJob")

# A pending reason or an error of `sbatch` -> advice. The first match counts.
_TOO_LARGE = {
    r"MaxWall|MinutesPerJob|PartitionTimeLimit|time limit is invalid": (
        "to request less time, merge resources: {runtime: MINUTES} " + INTO_PROFILE
    ),
    r"MaxMem|Memory specification": "to request less memory, merge set-resources: {RULE: {mem_mb: N}} " + INTO_PROFILE,
    r"MaxCpu|More processors|CPU count": "to request fewer cores, merge set-threads: {RULE: N} " + INTO_PROFILE,
    r"MaxBilling|PartitionConfig": "lower the rule's set-threads or mem_mb in the profile, or change slurm_partition",
}
_MISPLACED = {
    SUBMIT_LIMIT.pattern: CHECK_ACCOUNT,
    r"account not permitted|Invalid ?[Aa]ccount|AccountNotAllowed": (
        "set slurm_partition and slurm_account in the profile to a pair that you may use"
    ),
    r"QOS not permitted|Invalid ?(qos|QOS)|QOSNotAllowed": (
        "set slurm_partition and qos in the profile to a pair that you may use"
    ),
    r"QOSMin": "it requests too little for its QOS, so change qos in the profile",
    r"node configuration is not available": (
        "no node of its partition has the GPU, memory or cores that it requests, so check slurm_partition, gpu_model "
        "and constraint in the profile"
    ),
    r"BadConstraints|Invalid feature": "check constraint in the profile",
    r"partition not available": CHECK_CLUSTER,
    r"Dependency": "check slurm_extra in the profile",
}


def is_too_large(reason: str) -> bool:
    """Return whether a job was rejected for its time, memory or cores."""
    return any(re.search(pattern, reason) for pattern in _TOO_LARGE)


def concerns_job(error: str) -> bool:
    """Return whether an error is known to be about a job's settings, so that no outage can have caused it."""
    return any(re.search(pattern, error) for pattern in (PERMANENT.pattern, *_TOO_LARGE, *_MISPLACED))


def describe_rejection(reason: str, rule: str, resources: Mapping[str, Any], has_moved: bool = False) -> str:
    """Quote SLURM's reason, and name the setting to change. The job `has_moved` if it gave up settings for GPUs."""
    advice = _advise(reason, rule)
    if is_too_large(reason):
        return f"{REJECTED} ({reason}), which requested {_describe_size(resources)}; {advice}"
    return f"{REJECTED} ({reason}); {advice}" + (f"; {SEPARATE_SETTINGS}" if has_moved else "")


def describe_wait(reason: str, rule: str, has_alternatives: bool) -> str:
    """Quote a pending job's reason, and say whether the run waits. It `has_alternatives` among partitions or QOS."""
    if not PERMANENT.search(reason):
        return f"{reason}; the run keeps waiting for it"
    if not has_alternatives:
        return reason
    return (
        f"{reason}; the run keeps waiting, because another of the job's partitions or QOS may allow it. "
        f"If none does, stop the run; {_advise(reason, rule)}"
    )


def _advise(reason: str, rule: str) -> str:
    matching = (advice for pattern, advice in (_TOO_LARGE | _MISPLACED).items() if re.search(pattern, reason))
    advice = next(matching, CHECK_PROFILE).replace("RULE", rule)
    if rule.endswith("train_model") and rule in advice:  # or the next run would stop one step later
        advice += f", and the same for {rule.removesuffix('train_model')}score_model"
    return advice


def _describe_size(resources: Mapping[str, Any]) -> str:
    units = {"runtime": "minutes", "mem_mb": "MB"}
    sizes = [f"{resources[name]} {unit}" for name, unit in units.items() if resources.get(name)]
    cores = resources.get("cpus_per_task") or resources.get("_cores", 1)
    return ", ".join([*sizes, format_count(cores, "core")])
