"""A loop over the jobs of a plan, like `snakemake --keep-going` with one job at a time."""

from collections.abc import Callable
from functools import cache

from features.pipeline.planning.job_dependencies import Dependencies, JobId
from features.pipeline.state.plan import Plan
from features.pipeline.state.report_outputs import is_report_current


def run_in_order(plan: Plan, run_job: Callable[[str, str], bool]) -> list[JobId]:
    """Call `run_job(rule, job ID)`, which returns whether it succeeded, for each job. Returns the failed jobs.

    Jobs that depend on a failed one are skipped. The report comes last, unless it is current.
    """
    dependencies, failed = Dependencies(plan), list[JobId]()

    def job_of(rule: str, batch: str) -> JobId:
        return rule, plan.batch(rule, batch).job or batch

    @cache
    def finish(rule: str, job: str) -> bool:
        inputs = (each for batch in plan.batches_of_job(rule, job) for each in dependencies.of(rule, batch))
        if not all(finish(*job_of(*each)) for each in inputs):
            return False
        if not (succeeded := run_job(rule, job)):
            failed.append((rule, job))
        return succeeded

    for rule in plan.rules:
        for batch in plan.batches.get(rule, ()):
            finish(*job_of(rule, batch.id))
    if failed or (not plan.batches and is_report_current(plan.config.work, plan.report, plan.config.report)):
        return failed
    return [] if run_job("report", "report") else [("report", "report")]
