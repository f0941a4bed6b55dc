"""Whether a site takes a rule's jobs with and without a GPU, and under which limits."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from features.cluster._site.sample_job import SampleJob
from features.cluster._site.sbatch import NOT_ASKED, Answer, Sbatch, Verdict, requests_gpu
from features.cluster.partitions import Partition, _has_unavailable_gpus, common_limits

CHECK_PROFILE = "check slurm_partition, slurm_account, qos and gpu_model in the profile"
# What planning has learnt for the executor: `destination` -> whether it takes only GPU jobs; None without an answer.
GPU_ONLY: dict[tuple[str, ...], bool | None] = {}


def destination(resources: Mapping[str, Any]) -> tuple[str, ...]:
    """Return a job's partition, account and QOS."""
    return tuple(str(resources.get(name) or "") for name in ("slurm_partition", "slurm_account", "qos"))


def gpu_only_note(partition: str, message: str) -> str:
    """Say that jobs without a GPU do not go to the partition that the user has named."""
    return f"partition {partition} rejects jobs without a GPU ({message}), so those are submitted without a partition"


@dataclass(frozen=True)
class Placement:
    """Where one kind of job runs.

    limits   None if they are unknown
    problem  why it cannot run; "" if it may
    asked    False if all that is known comes from `sinfo`
    """

    limits: Partition | None
    problem: str = ""
    remedy: str = ""
    note: str = ""
    asked: bool = True


@dataclass(frozen=True)
class Site:
    """A cluster as the jobs of one rule see it.

    known     all its partitions
    expected  the limits of the partitions that the user has `named`, or of the default one
    job       None if SLURM cannot be asked
    """

    known: Sequence[Partition]
    expected: Partition | None
    named: bool
    job: SampleJob | None
    sbatch: Sbatch

    def place_cpu_jobs(self) -> Placement:
        """Place the jobs without a GPU. They leave a named partition only if it takes GPU jobs but not them."""
        if self.job is None:
            return Placement(self.expected)
        job = self.job.without_gpu
        answer = self.sbatch.test(job)
        has_named_gpus = self.named and (self.expected is None or self.expected.gpus)
        if has_named_gpus and answer.verdict in (Verdict.UNDECIDED, Verdict.NOT_ASKED):
            GPU_ONLY.setdefault(destination(job), None)
        if answer.verdict is not Verdict.REJECTED:
            return Placement(self._limits(job, answer) or self.expected)
        if has_named_gpus and self.sbatch.test(self.job.with_gpu).verdict is not Verdict.REJECTED:
            return self._place_elsewhere(job, answer)
        return Placement(self.expected, f"SLURM rejects the jobs ({answer.message})", CHECK_PROFILE)

    def _place_elsewhere(self, job: Mapping[str, Any], rejection: Answer) -> Placement:
        unnamed = {**job, "slurm_partition": ""}
        answer = self.sbatch.test(unnamed)
        if answer.verdict is Verdict.REJECTED:
            problem = (
                f"SLURM rejects jobs without a GPU in partition {job['slurm_partition']} ({rejection.message}), "
                f"and without a partition ({answer.message})"
            )
            return Placement(self.expected, problem, "list a partition of each kind in slurm-partition-config")
        GPU_ONLY[destination(job)] = True
        limits = self._limits(unnamed, answer) or common_limits(self.known)
        return Placement(limits, note=gpu_only_note(job["slurm_partition"], rejection.message))

    def check_listed_partition(self, job: SampleJob, partition: Partition) -> Placement:
        """Test one partition of a partition file. A rejection is only a note, since the plugin may choose others."""
        resources = job.with_gpu if partition.gpus else job.without_gpu
        answer = self.sbatch.test({**resources, "slurm_partition": partition.name})
        note = f"SLURM rejects jobs in partition {partition.name} ({answer.message}); check the partition file"
        return Placement(partition, note=note if answer.verdict is Verdict.REJECTED else "")

    def place_gpu_jobs(self) -> Placement:
        """Place the jobs with a GPU. In doubt they request it, since a network on CPUs may take weeks."""
        if self.known and not self._with_gpus:
            return Placement(self.expected, "no node of this cluster has a GPU")
        job = self.job.with_gpu if self.job else {}
        answer = self.sbatch.test(job) if requests_gpu(job) else NOT_ASKED
        if self.named and self.expected and not self.expected.gpus and answer.verdict is not Verdict.REJECTED:
            return self._lacking_gpus(self.expected, answer)  # also if the site would overrule the user's choice
        if answer.verdict is Verdict.ACCEPTED:
            return Placement(self._limits(job, answer) or self._likely_gpu_limits)
        if answer.verdict is Verdict.REJECTED:
            return Placement(self.expected, f"SLURM rejects jobs with a GPU ({answer.message})", CHECK_PROFILE)
        if self.expected and not self.expected.gpus and not self._may_route(job, answer):
            return self._lacking_gpus(self.expected, answer)
        if answer.verdict is Verdict.NOT_ASKED:
            return Placement(self.expected, asked=False)
        note = (
            f"SLURM cannot confirm a job with a GPU now ({answer.message}); jobs request one all the same, and may "
            f"have to wait. If they are rejected, {CHECK_PROFILE}"
        )
        return Placement(self._likely_gpu_limits, note=note)

    def _lacking_gpus(self, partition: Partition, answer: Answer) -> Placement:
        quoted = f" ({answer.message})" if answer.verdict is Verdict.NO_NODE else ""
        problem = f"partition {partition.name} has no GPUs{quoted}"
        return Placement(partition, problem, f"set slurm_partition: {self._with_gpus[0].name} in the profile")

    def _may_route(self, job: Mapping[str, Any], answer: Answer) -> bool:
        """Return whether the site may move a job to a partition with GPUs, although its test has not shown that."""
        if answer.verdict is Verdict.NOT_ASKED:
            return False
        if answer.verdict is Verdict.NO_NODE and not _has_unavailable_gpus():
            return False
        return self.sbatch.submit_and_cancel(job).verdict is not Verdict.NO_NODE

    @property
    def _with_gpus(self) -> list[Partition]:
        return [each for each in self.known if each.gpus]

    @property
    def _likely_gpu_limits(self) -> Partition | None:
        """The limits if SLURM has not named the partition. A job above those of its partition would never start."""
        if self.expected and self.expected.gpus:
            return self.expected
        return common_limits(self.known, [each.name for each in self._with_gpus])

    def _limits(self, job: Mapping[str, Any], answer: Answer) -> Partition | None:
        """Return the limits of the partition that the site has chosen for a job; None if it has chosen none."""
        chosen = next((each for each in self.known if each.name == answer.partition), None)
        if chosen is None or job.get("slurm_partition"):
            return None
        longest = max(each.minutes for each in self.known if bool(each.gpus) == bool(chosen.gpus))
        if chosen.default or chosen.minutes == longest:
            return chosen
        # A site that chooses by run time has put the sample into its shortest partition.
        longer = self.sbatch.test({**job, "runtime": math.floor(chosen.minutes) + 1})
        return chosen if longer.partition in ("", chosen.name) else replace(chosen, minutes=longest)
