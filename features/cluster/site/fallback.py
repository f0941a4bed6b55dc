"""Where a job without a GPU goes if its settings are for GPU jobs: it gives them up in steps, until SLURM takes it.

Planning walks these steps with `sbatch --test-only`. The executor continues, because that test misses most limits.
"""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from features.cluster.partitions import Partition, common_limits, list_partitions
from features.cluster.site.reasons import NEEDS_GPU, is_too_large
from features.cluster.site.sbatch import requests_gpu


class Destination(NamedTuple):
    """The Snakemake resources that say where a job is sent. None for those that are not set."""

    slurm_partition: Any
    slurm_account: Any
    qos: Any
    constraint: Any
    slurm_extra: Any
    cluster: Any
    clusters: Any
    slurm_cluster: Any

    @classmethod
    def of(cls, resources: Mapping[str, Any]) -> Destination:
        """Pick the settings from a job's resources."""
        return cls(*map(resources.get, cls._fields))

    @property
    def queue(self) -> tuple[Any, ...]:
        """The partition, account and QOS."""
        return self[:3]

    def limits(self, known: Sequence[Partition]) -> Partition | None:
        """Return the limits of its partitions, or of the default one; None if they are unknown."""
        names = [name.strip() for name in str(self.slurm_partition or "").split(",") if name.strip()]
        return common_limits(known, names) if {*names} <= {each.name for each in known} else None


# What planning has learnt for the executor: the destinations that reject jobs without a GPU, and the queues that such
# jobs may leave, because they were rejected there or could not be tested.
REJECTING: set[Destination] = set()
MAY_LEAVE: set[tuple[Any, ...]] = set()


def fallback_steps(stated: Destination, defaults: Destination) -> list[Destination]:
    """List the destinations to try, from a job's own. The default account stays, since it decides who pays."""
    unnamed = defaults._replace(slurm_partition=None)
    bare = unnamed._replace(qos=None, constraint=None)
    return list(dict.fromkeys([stated, stated._replace(slurm_partition=None), defaults, unnamed, bare]))


def describe_change(stated: Destination, step: Destination) -> str:
    """Say how a step differs from a job's own settings, as in `with slurm_account lab and without a partition`."""
    changed = {name: new for name, old, new in zip(stated._fields, stated, step, strict=True) if new != old}
    words = {"slurm_partition": "a partition", "slurm_account": "an account", "qos": "a QOS"}
    replaced = ", ".join(f"{name} {value}" for name, value in changed.items() if value)
    dropped = " or ".join(words.get(name, f"a {name}") for name, value in changed.items() if not value)
    return " and ".join(filter(None, [replaced and f"with {replaced}", dropped and f"without {dropped}"]))


def describe_rejected(stated: Destination, message: str) -> str:
    """Say that SLURM rejects jobs without a GPU under their own settings."""
    where = f" in partition {stated.slurm_partition}" if stated.slurm_partition else ""
    return f"SLURM rejects jobs without a GPU{where} ({message})"


def fallback_note(stated: Destination, step: Destination, message: str) -> str:
    """Say that jobs without a GPU do not get the settings that the user has stated."""
    return f"{describe_rejected(stated, message)}, so those are submitted {describe_change(stated, step)}"


class Fallback:
    """Applies the steps to Snakemake's jobs. `defaults` is that of `default-resources`; None if it varies by job."""

    def __init__(self, defaults: Destination | None) -> None:
        self._defaults = defaults
        self._rejecting: set[Destination] = set()  # in addition to those that planning has found
        self._steps: dict[tuple[Any, int], list[Destination]] = {}  # by attempt, since each has new resources

    def apply(self, job: Any) -> None:
        """Give a job without a GPU the first settings that are not known to be rejected."""
        if requests_gpu(job.resources):
            return
        stated = Destination.of(job.resources)
        steps = self._steps.setdefault((job, job.attempt), fallback_steps(stated, self._defaults or stated))

        planned = [step for step in steps if step not in REJECTING] or steps[-1:]
        chosen = next((step for step in planned if step not in self._rejecting), planned[-1])
        if chosen != stated:
            vars(job.resources).update(chosen._asdict())
        if chosen != planned[0] and chosen.slurm_partition != planned[0].slurm_partition:
            _shrink(job, chosen.limits(self._partitions))

    def advance(self, job: Any, reason: str) -> str:
        """Give up the settings under which a job was rejected, and return a note; "" if the rejection stands."""
        steps = self._steps.get((job, job.attempt))
        if not steps:
            return ""
        if NEEDS_GPU.search(reason):
            MAY_LEAVE.add(steps[0].queue)
        elif steps[0].queue not in MAY_LEAVE or is_too_large(reason):
            return ""

        current = Destination.of(job.resources)
        untried = [step for step in steps if step not in {current, *REJECTING, *self._rejecting}]
        if not untried:
            return ""
        self._rejecting.add(current)
        return fallback_note(steps[0], untried[0], reason)

    def has_moved(self, job: Any) -> bool:
        """Return whether a job has given up any of its own settings."""
        steps = self._steps.get((job, job.attempt))
        return bool(steps and steps[0] != Destination.of(job.resources))

    def has_dropped_partition(self, job: Any) -> bool:
        """Return whether a job has given up its partition. A partition file would only choose that one again."""
        steps = self._steps.get((job, job.attempt))
        return bool(steps and steps[0].slurm_partition and not job.resources.get("slurm_partition"))

    @cached_property
    def _partitions(self) -> list[Partition]:
        return list_partitions()


def _shrink(job: Any, limits: Partition | None) -> None:
    """Fit a job into a partition other than the one that it was planned for."""
    if limits is None:
        return
    for name, most in {"runtime": limits.minutes, "mem_mb": limits.largest_request}.items():
        if job.resources.get(name, 0) > most:
            setattr(job.resources, name, int(most))
    if 0 < limits.cores < job.threads:
        job.resources.cpus_per_task = limits.cores
