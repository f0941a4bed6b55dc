"""Sends jobs to SLURM as Snakemake's plugin does, and goes on where that one waits for ever or gives up."""

import asyncio
import re
from collections import deque
from collections.abc import AsyncIterator, Iterator, Sequence
from itertools import groupby
from pathlib import Path
from time import monotonic
from typing import Any

from snakemake_executor_plugin_slurm import Executor  # type: ignore[import-untyped]

from features.cluster.slurm_jobs import Status, statuses, user_has_jobs

# Seconds between two looks at the jobs, at most. More would keep a user waiting who ends the run.
LONGEST_PAUSE = 30
# Seconds after which a job that SLURM does not know has been forgotten. A job that was just sent may be unknown, too.
FORGOTTEN = 60
# What the plugin says of each job of an array that `sbatch` refuses, without the reason. They are sent one by one then.
ARRAY = "Part of failed array sbatch submission"
# Why `sbatch` refuses a job that it takes later: too many jobs, or a controller that is busy or starts again.
LATER = re.compile(
    rf"\w*SubmitJob\w*|temporarily un\w+|Unable to contact slurm controller|timed out|Zero Bytes|{ARRAY}"
)
# Seconds for which SLURM may refuse jobs while the user has none in the queue. A limit on the user's own submissions
# cannot be the reason then, and a missing or wrong account gives the same message. Other refusals can pass: the
# controller restarts, or the jobs of colleagues end.
OWN_LIMIT_TIMEOUT, REFUSAL_TIMEOUT = 15, 1800
OWN_LIMIT = re.compile(r"MaxSubmitJob")
# Why a job waits that will start by itself.
USUAL = ("None", "Priority", "Resources", "Dependency", "BeginTime", "Prolog", "JobArrayTaskLimit")


class PatientExecutor(Executor):  # type: ignore[misc]  # the plugin has no types
    """The plugin's executor, with another answer to four questions.

    - How did a job end? The plugin does not know `CANCELLED by 0`, nor jobs that the controller has forgotten.
    - What about a job that was preempted and cancelled? It is sent again, as often as that happens.
    - What if SLURM takes no more jobs? The others are sent when it does, unless the refusal is permanent.
    - Why does a job not start? The reason is said once, unless it is the usual one.
    """

    def __init__(self, workflow: Any, logger: Any) -> None:
        self._unsent: deque[Any] = deque()
        self._told: set[str] = set()
        self._watched: Sequence[Any] = ()
        self._pause = 1
        self._refused_since: dict[str, float] = {}
        super().__init__(workflow, logger)  # starts the thread that calls check_active_jobs

    async def check_active_jobs(self, active_jobs: Sequence[Any]) -> AsyncIterator[Any]:
        """Report the jobs that have ended, and yield the others. Send what could not be sent before."""
        self._watched = active_jobs
        found = await asyncio.to_thread(_look_at, active_jobs)
        ended = 0
        for job in active_jobs:
            status = found.get(job.external_jobid)
            if status is None or status.word == "running" or _may_be_new(job, status):
                if status is not None and status.state == "PENDING" and status.reason not in USUAL:
                    self._tell(f"SLURM does not start job {job.external_jobid}: {status.reason}")
                yield job
                continue
            ended += 1
            self._end(job, status)
        first = self.workflow.executor_settings.init_seconds_before_status_checks
        self._pause = first if ended or not active_jobs else min(self._pause + 10, max(first, LONGEST_PAUSE))
        await asyncio.to_thread(self._send_again)
        self._watched = ()

    async def sleep(self) -> None:
        """Sleep until the next look at the jobs, or until the run ends: Snakemake waits for that."""
        end = monotonic() + self._pause
        while self.wait and monotonic() < end:
            await asyncio.sleep(0.5)

    def _end(self, job: Any, status: Status) -> None:
        log = job.aux["slurm_logfile"]
        if status.word == "success":
            self.report_job_success(job)
            if not self.workflow.executor_settings.keep_successful_logs:
                log.unlink(missing_ok=True)
        elif status.state == "PREEMPTED":
            self._tell("SLURM preempts jobs and cancels them; they are sent again, and go on where they were")
            self._unsent.append(job.job)
        else:
            said = f"SLURM says of job {job.external_jobid}: {status.state}. "
            self.report_job_error(job, msg=said, aux_logs=[str(log)])

    def report_job_error(self, job_info: Any, msg: str | None = None, **more: Any) -> None:
        """Report that a job has failed, unless SLURM may take it later."""
        refused = LATER.search(msg or "") if job_info.external_jobid is None else None
        if refused is None:
            super().report_job_error(job_info, msg=msg, **more)
            return
        if refused[0] != ARRAY and self._is_permanent(refused[0]):
            advice = "check slurm_account in the profile's default-resources" if "SubmitJob" in refused[0] else ""
            line = f"SLURM keeps refusing jobs although you have none in the queue ({refused[0]})"
            self._tell(f"{line}; {advice or 'check the cluster with sinfo'}")
            super().report_job_error(job_info, msg=msg, **more)
            return
        if refused[0] != ARRAY:
            self._tell(f"SLURM takes no more jobs at present ({refused[0]}); the others are sent when it does")
        self._unsent.append(job_info.job)

    def _is_permanent(self, reason: str) -> bool:
        if user_has_jobs():
            self._refused_since.clear()
            return False
        waited = monotonic() - self._refused_since.setdefault(reason, monotonic())
        return waited >= (OWN_LIMIT_TIMEOUT if OWN_LIMIT.search(reason) else REFUSAL_TIMEOUT)

    def report_job_submission(self, *arguments: Any, **options: Any) -> None:
        """Note that SLURM takes jobs again."""
        self._refused_since.clear()
        super().report_job_submission(*arguments, **options)

    def run_jobs(self, jobs: Sequence[Any]) -> None:
        """Submit jobs. A default `gpu_model` is dropped from those without a GPU, or they would ask for `a100:0`."""
        for job in jobs:
            if job.resources.get("gpu_model") and job.resources.get("gpu") == 0:
                job.resources.gpu_model = ""
        super().run_jobs(jobs)

    def _send_again(self) -> None:
        for _ in range(len(self._unsent)):
            job = self._unsent.popleft()
            self.run_job(job)
            if self._unsent and self._unsent[-1] is job:  # it was refused again, and so would be the others
                return

    def get_account_arg(self, job: Any) -> Iterator[str]:
        """The option for the account, if the user names one. SLURM knows the default, and the plugin's guess fails."""
        return super().get_account_arg(job) if job.resources.get("slurm_account") else iter([""])

    def cancel_jobs(self, active_jobs: Sequence[Any]) -> None:
        """Cancel the jobs of a run that the user ends, also those that it is looking at."""
        self._unsent.clear()
        super().cancel_jobs([*{job.external_jobid: job for job in (*self._watched, *active_jobs)}.values()])

    def _tell(self, line: str) -> None:
        """Say something once, however many jobs it is true of."""
        kind = re.sub(r"\d+", "", line)
        if kind not in self._told:
            self._told.add(kind)
            self.logger.warning(f"features: {line}")


def _look_at(jobs: Sequence[Any]) -> dict[str, Status]:
    """Number -> status of submitted jobs, each asked of the cluster that has it."""
    found: dict[str, Status] = {}
    for cluster, group in groupby(sorted(jobs, key=_cluster), _cluster):
        found |= statuses([job.external_jobid for job in group], cluster)
    return found


def _cluster(job: Any) -> str:
    names = (job.job.resources.get(name) for name in ("cluster", "clusters", "slurm_cluster"))
    return next((str(name) for name in names if name), "")


def _may_be_new(job: Any, status: Status) -> bool:
    """True if SLURM does not know the job, and it has no result, but was perhaps sent a moment ago."""
    if status.state or all(Path(file).exists() for file in job.job.output):
        return False
    since: float = job.aux.setdefault("unknown since", monotonic())
    return monotonic() - since < FORGOTTEN
