"""Evaluation and report for a run in which only models failed.

A failed training is a failed Snakemake job, so it is retried and sets the exit status like any other. But Snakemake
then skips the evaluation and the report. This runs both in Snakemake's own process, from its `onerror` hook. It also
covers a job that was killed, for example for lack of memory, and so could record nothing.
"""

from collections.abc import Collection

from features.errors import FeaturesError
from features.pipeline.jobs.job import PROGRESS_FOLDER, Job
from features.pipeline.jobs.job_logging import logged_errors, logging_to
from features.pipeline.jobs.job_warnings import forwarding_warnings
from features.pipeline.planning.job_dependencies import JobId
from features.pipeline.state.plan import Batch, Plan, batch_id
from features.pipeline.state.receipts import Receipt, failed_models, write_receipt


def only_models_failed(plan: Plan, failed: Collection[JobId]) -> bool:
    """Return whether all `failed` jobs train or score, and every job that does not depend on them is done."""
    if not failed or any(rule not in ("train", "score") for rule, _ in failed):
        return False
    labels = {batch.name for _, batch in _unfinished(plan, failed)}
    labels |= {stage.label for stage in plan.stages.models if stage.members}  # see `_score_fusions`
    return all(
        plan.receipt(rule, batch.id).exists() or (rule in ("train", "score") and batch.name in labels)
        for rule, batches in plan.batches.items()
        if rule != "evaluate"
        for batch in batches
    )


def record_failures(plan: Plan, failed: Collection[JobId]) -> None:
    """Write a receipt with the error of each failed training or scoring job."""
    for rule, batch in _unfinished(plan, failed):
        log = plan.log(rule, batch.id)
        if batch.job and not logged_errors(log):  # why a shared job was killed or rejected is in its own log
            log = plan.log(rule, batch.job)
        errors = logged_errors(log) or ["its job was killed, for example for lack of memory or time"]
        write_receipt(plan, Receipt(rule, batch.id, errors={batch.name: f"{errors[-1]} (log: {log})"}))


def _unfinished(plan: Plan, failed: Collection[JobId]) -> list[tuple[str, Batch]]:
    """Return the rule and batch of each model of these jobs, except those whose outcome a shared job has recorded."""
    batches = [(rule, batch) for rule, job in failed for batch in plan.batches_of_job(rule, job)]
    return [(rule, batch) for rule, batch in batches if not (batch.job and plan.receipt(rule, batch.id).exists())]


def write_partial_report(plan: Plan, threads: int) -> None:
    """Evaluate and report without the models recorded by `record_failures`. Errors of either step propagate."""
    from features.pipeline.steps.evaluate import evaluate_scores
    from features.pipeline.steps.report import write_report

    _score_fusions(plan, threads)
    steps = (("evaluate", batch_id("evaluate", [plan.dataset]), evaluate_scores), ("report", "report", write_report))
    for rule, batch, step in steps:
        log = plan.log(rule, batch)
        with logging_to(log, rule), forwarding_warnings(plan.folder / PROGRESS_FOLDER):
            write_receipt(plan, step(Job(plan, rule, batch, threads)))


def _score_fusions(plan: Plan, threads: int) -> None:
    """Score the fusions that Snakemake skipped, or record why they fail. A failed job may hold other models too."""
    from features.pipeline.steps.train import score_model, train_model

    failed = failed_models(plan.folder)
    for rule, step in (("train", train_model), ("score", score_model)):
        for batch in plan.batches.get(rule, ()):
            members = plan.stages.model(batch.name).members.values()
            if not members or batch.name in failed or plan.receipt(rule, batch.id).exists():
                continue
            try:
                if missing := next((label for label in members if label in failed), None):
                    raise FeaturesError(f"its member {missing} failed")
                with logging_to(plan.log(rule, batch.id), rule):
                    write_receipt(plan, step(Job(plan, rule, batch.id, threads)))
            except FeaturesError as error:
                write_receipt(plan, Receipt(rule, batch.id, errors={batch.name: str(error)}))
