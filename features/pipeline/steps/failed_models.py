"""Support for evaluating and reporting without the models whose training or scoring failed."""

from dataclasses import replace

from features.pipeline.jobs.job import Job
from features.pipeline.planning.run_loader import open_job_run
from features.pipeline.state.receipts import failed_models
from features.pipeline.state.run import Run


def run_without_failed_models(job: Job) -> Run:
    """Open the job's run, with failed models moved from `stages.models` to `stages.failed`."""
    run, failed = open_job_run(job), failed_models(job.plan.folder)
    if not failed:
        return run
    for stage in run.stages.models:  # a fusion may be stored although a member has to be computed again
        if member := next((label for label in stage.members.values() if label in failed), None):
            failed.setdefault(stage.label, f"its member {member} failed")
    models = tuple(stage for stage in run.stages.models if stage.label not in failed)
    return replace(run, stages=replace(run.stages, models=models, failed=failed))
