"""Jobs that several cheap models share, because starting a job takes longer than training such a model.

Each model keeps its batch, its receipt and its log. The shared job imports the package once, and forks a process for
each model in turn. The user's code runs only in those processes, so a model's imports, random state and crash stay
with it, and scoring has only what training stored.
"""

import os
import signal
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial

from features.pipeline.jobs.forking import flush_streams, run_and_exit
from features.pipeline.jobs.job_logging import LOGGER, logged_errors, logging_to
from features.pipeline.jobs.killed_jobs import describe_exit
from features.pipeline.state.plan import Batch, Plan, batch_id
from features.pipeline.state.receipts import Receipt, read_batch_receipts, write_receipt
from features.user_code.references import is_reference

MODEL_RULES = ("train", "score")
MAX_CHEAP_SECONDS = 10.0  # of one model's training or scoring
MAX_MODELS_PER_JOB = 60  # ten minutes of work at most, like a batch of videos
# A signal usually goes to all of a job's processes. A second one would interrupt a model while it releases its lock.
SIGNAL_GRACE_SECONDS = 2.0


def share_jobs(plan: Plan, serial: bool) -> Plan:
    """Assign fusions and the user's cheap models to shared jobs. Those of one job read the same features.

    A model that was never timed may be slow. It is shared only if `serial`: if its job would run alone anyway.
    """
    if sys.platform != "linux":  # the system libraries of macOS may crash in a forked process
        return plan
    job_of: dict[tuple[str, str], str] = {}
    for labels in _cheap_models(plan, serial):
        job_of |= {(rule, label): batch_id(rule, labels) for rule in MODEL_RULES for label in labels}
    shared = {
        rule: [replace(batch, job=job_of.get((rule, batch.name), "")) for batch in plan.batches[rule]]
        for rule in MODEL_RULES
        if rule in plan.batches
    }
    return replace(plan, batches={**plan.batches, **shared}) if job_of else plan


def _cheap_models(plan: Plan, serial: bool) -> Iterator[list[str]]:
    """Yield the labels of each set of at least two models that share their jobs."""
    seconds: dict[str, list[float]] = defaultdict(list)
    for batch in (batch for rule in MODEL_RULES for batch in plan.batches.get(rule, ())):
        seconds[batch.name].append(batch.seconds)
    by_features: dict[frozenset[str], list[str]] = defaultdict(list)
    for stage in (stage for stage in plan.stages.models if stage.label in seconds):
        is_own = is_reference(stage.recipe._unwrapped.backend)
        is_cheap = max(seconds[stage.label]) <= MAX_CHEAP_SECONDS and (serial or all(seconds[stage.label]))
        if is_own and is_cheap and not stage.recipe.uses_gpu:
            by_features[frozenset(stage.reads.values())].append(stage.label)
    fusions = [stage.label for stage in plan.stages.models if stage.members and stage.label in seconds]
    for labels in (*by_features.values(), fusions):
        sets = (labels[start : start + MAX_MODELS_PER_JOB] for start in range(0, len(labels), MAX_MODELS_PER_JOB))
        yield from (each for each in sets if len(each) > 1)


def run_shared_job(plan: Plan, rule: str, job: str, run_model: Callable[[Batch], None]) -> None:
    """Call `run_model` for each model of a job in a process of its own, and record the failures in their receipts.

    A scoring job then exits with status 1 if any of its models failed. A training job does not, because Snakemake would
    score none of them.
    """
    batches = plan.batches_of_job(rule, job)
    errors = {}
    untrained = _training_errors(plan) if rule == "score" else {}
    for batch in batches:
        if not _has_succeeded(plan, rule, batch):  # in an earlier attempt of this job
            error = untrained.get(batch.name) or _run_forked(plan, rule, batch, run_model)
            if error:
                write_receipt(plan, Receipt(rule, batch.id, errors={batch.name: error}))
                errors[batch.name] = error
    with logging_to(plan.log(rule, job), rule):
        for batch in batches:
            if batch.name in errors:
                LOGGER.error("%s: %s", batch.name, errors[batch.name])
            else:
                LOGGER.info("%s: done (log: %s)", batch.name, plan.log(rule, batch.id))
    if errors and rule == "score":
        sys.exit(1)
    write_receipt(plan, Receipt(rule, job))


def _training_errors(plan: Plan) -> dict[str, str]:
    receipts = read_batch_receipts(plan, "train", plan.batches.get("train", ()))
    return {label: error for receipt in receipts for label, error in receipt.errors.items()}


def _has_succeeded(plan: Plan, rule: str, batch: Batch) -> bool:
    return any(not receipt.errors for receipt in read_batch_receipts(plan, rule, [batch]))


def _run_forked(plan: Plan, rule: str, batch: Batch, run_model: Callable[[Batch], None]) -> str:
    """Run one model in a child process. Returns why it failed, or ""."""
    log = plan.log(rule, batch.id)
    log.unlink(missing_ok=True)  # as Snakemake does before another attempt
    flush_streams()  # or the child would print their content again
    if not (child := os.fork()):
        run_and_exit(partial(run_model, batch))
    status = _wait_for(child)
    if _has_succeeded(plan, rule, batch):
        return ""
    return f"{(logged_errors(log) or [describe_exit(status, rule)])[-1]} (log: {log})"


def _wait_for(child: int) -> int:
    """Return a child's exit status, or minus the number of its signal. If this job is cancelled, so is the child."""
    try:
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    except KeyboardInterrupt:
        deadline = time.monotonic() + SIGNAL_GRACE_SECONDS
        with suppress(ChildProcessError):
            while time.monotonic() < deadline and not os.waitpid(child, os.WNOHANG)[0]:
                time.sleep(0.05)
            if not os.waitpid(child, os.WNOHANG)[0]:
                os.kill(child, signal.SIGTERM)
                os.waitpid(child, 0)
        raise
