"""Recomputation of damaged artifacts when a job runs into them."""

from collections.abc import Callable
from functools import partial, wraps

from features.errors import Damaged, StoreError
from features.pipeline.jobs.artifact_wait import artifact_lock
from features.pipeline.jobs.job import Job
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.planning.run_loader import open_job_run
from features.pipeline.state.receipts import Receipt
from features.pipeline.state.run import Run
from features.store.inspection.damage import discard_damaged
from features.store.layout import kind_of


def repairs_damaged[Outcome](step: Callable[[Job], Outcome]) -> Callable[[Job], Outcome]:
    """Decorate a dataset-wide step so that it repairs the damaged features that it reads, and then restarts."""

    @wraps(step)
    def run(job: Job) -> Outcome:
        repaired: list[str] = []
        outcome = with_repairs(partial(step, job), lambda: open_job_run(job), job.threads, repaired)
        if isinstance(outcome, Receipt):
            outcome.repaired += repaired
        return outcome

    return run


def with_repairs[Outcome](
    work: Callable[[], Outcome], look: Callable[[], Run], threads: int, repaired: list[str]
) -> Outcome:
    """Call `work`, repairing each damaged artifact that it hits and retrying. Appends their names to `repaired`.

    Raises Damaged if the same artifact is damaged again.
    """
    while True:
        try:
            return work()
        except Damaged as error:
            name = repair_artifact(look(), error, threads)
            if name in repaired:
                raise
            repaired.append(name)


def repair_artifact(run: Run, damaged: Damaged, threads: int) -> str:
    """Recompute a damaged feature and any damaged inputs. Returns its name, such as `flow of test/01`.

    Raises StoreError for other artifacts, such as models, which the next run recomputes, and if the file is intact.
    """
    kind, key = damaged.kind, damaged.key
    discard_damaged(run.store, kind, key, damaged)
    name = next((name for name, keys in run.keys.items() if kind_of(name) == kind and key in keys), None)
    if name is None:
        raise StoreError(f"{kind} {key[:12]} was damaged and has been discarded; run snakemake again to recompute it")
    row = run.keys[name].index(key)
    label = f"{name} of {run.videos[row].id}"
    LOGGER.warning("%s; recomputing %s", damaged, label)
    with artifact_lock(run.store, kind, key) as must_compute:
        if must_compute:
            _recompute_artifact(run, name, row, threads)
    return label


def _recompute_artifact(run: Run, name: str, row: int, threads: int) -> None:
    from features.pipeline.steps.extraction.video import Extraction  # slow to import, and rarely needed

    work = Extraction(run.config, run.stages, name, threads)
    write = partial(work.write, run.videos[row], run.index(row), run.store)
    with_repairs(write, lambda: run, threads, [])
