"""Whether a site takes a rule's jobs with and without a GPU, and under which limits."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from features.cluster.partitions import Partition, common_limits, has_unavailable_gpus
from features.cluster.site.fallback import (
    MAY_LEAVE,
    REJECTING,
    Destination,
    describe_change,
    describe_rejected,
    fallback_note,
    fallback_steps,
)
from features.cluster.site.reasons import CHECK_ACCOUNT, CHECK_PROFILE, NEEDS_GPU, SEPARATE_SETTINGS, SUBMIT_LIMIT
from features.cluster.site.sample_job import SampleJob
from features.cluster.site.sbatch import NOT_ASKED, Answer, Sbatch, Verdict, requests_gpu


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
        """Place the jobs without a GPU. They give up their settings only if SLURM takes GPU jobs with those."""
        if self.job is None:
            return Placement(self.expected)
        job = self.job.without_gpu
        answer = self.sbatch.test(job)
        if answer.verdict is Verdict.REJECTED:
            return self._place_rejected(self.job, answer)
        if self.named and self._may_have_gpus and answer.verdict in (Verdict.UNDECIDED, Verdict.NOT_ASKED):
            MAY_LEAVE.add(Destination.of(job).queue)
        return Placement(self._limits(job, answer) or self.expected, note=_undecided_note(answer))

    def _place_rejected(self, job: SampleJob, rejection: Answer) -> Placement:
        gpu = self.sbatch.test(job.with_gpu) if self._with_gpus or not self.known else rejection
        stated, *steps = fallback_steps(Destination.of(job.without_gpu), job.defaults)
        is_for_gpus = self._may_have_gpus or gpu.verdict is Verdict.ACCEPTED or NEEDS_GPU.search(rejection.message)
        if steps and is_for_gpus and gpu.verdict is not Verdict.REJECTED:
            return self._fall_back(job.without_gpu, stated, steps, rejection)

        problem = f"SLURM rejects the jobs ({rejection.message})"
        if gpu.verdict is Verdict.REJECTED and gpu != rejection:
            problem = f"SLURM rejects jobs with a GPU ({gpu.message}), and jobs without one ({rejection.message})"
        return Placement(self.expected, problem, CHECK_PROFILE)

    def _fall_back(
        self, job: Mapping[str, Any], stated: Destination, steps: Sequence[Destination], rejection: Answer
    ) -> Placement:
        """Take the first step that SLURM does not reject. One that no node fits, as with a constraint, comes last."""
        answers: dict[Destination, Answer] = {}
        for step in steps:
            answers[step] = self.sbatch.test({**job, **step._asdict()})
            if answers[step].verdict not in (Verdict.REJECTED, Verdict.NO_NODE):
                break
        usable = [step for step, answer in answers.items() if answer.verdict is not Verdict.REJECTED]
        if not usable:
            last = f"{describe_change(stated, steps[-1])} ({answers[steps[-1]].message})"
            problem = f"{describe_rejected(stated, rejection.message)}, and {last}"
            return Placement(self.expected, problem, SEPARATE_SETTINGS)

        chosen = min(usable, key=lambda step: answers[step].verdict is Verdict.NO_NODE)
        REJECTING.update([stated, *steps[: steps.index(chosen)]])
        MAY_LEAVE.add(stated.queue)
        limits = self._limits({**job, **chosen._asdict()}, answers[chosen])
        return Placement(limits or chosen.limits(self.known), note=fallback_note(stated, chosen, rejection.message))

    def check_listed_partition(self, job: SampleJob, partition: Partition) -> Placement:
        """Test one partition of a partition file. A rejection is only a note, since the plugin may choose others."""
        MAY_LEAVE.add(job.defaults.queue)  # the partition that it chooses for jobs without a GPU is not tested
        resources = job.with_gpu if partition.gpus else job.without_gpu
        answer = self.sbatch.test({**resources, "slurm_partition": partition.name})
        note = f"SLURM rejects jobs in partition {partition.name} ({answer.message}); check the partition file"
        return Placement(partition, note=note if answer.verdict is Verdict.REJECTED else _undecided_note(answer))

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
        names = [each.name for each in self._with_gpus]
        where = "in the profile's default-resources or set-resources"
        if len(names) == 1:
            return Placement(partition, problem, f"set slurm_partition: {names[0]} {where}")
        # Any of them may be another group's, and `sbatch --test-only` would not tell.
        remedy = f"set slurm_partition {where} to one that you may use: {', '.join(names)}"
        return Placement(partition, problem, remedy)

    def _may_route(self, job: Mapping[str, Any], answer: Answer) -> bool:
        """Return whether the site may move a job to a partition with GPUs, although its test has not shown that."""
        if answer.verdict is Verdict.NOT_ASKED:
            return False
        if answer.verdict is Verdict.NO_NODE and not has_unavailable_gpus():
            return False
        return self.sbatch.submit_and_cancel(job).verdict is not Verdict.NO_NODE

    @property
    def _may_have_gpus(self) -> bool:
        return self.expected is None or bool(self.expected.gpus)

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


def _undecided_note(answer: Answer) -> str:
    """Quote an answer that decides nothing. A missing account gets the same one as too many jobs in the queue."""
    if answer.verdict is not Verdict.UNDECIDED:
        return ""
    if not SUBMIT_LIMIT.search(answer.message):
        return f"SLURM cannot confirm a job now ({answer.message}); jobs keep their settings"
    return f"SLURM accepts no job now ({answer.message}); unless you have too many queued, {CHECK_ACCOUNT}"
