"""The table and the reasons at the end of `snakemake -n`, where the list of jobs cannot push them off the screen."""

import atexit
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any

import numpy as np

from features.pipeline.dry_run.comparison import Reason
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.dry_run.requests import Request
from features.pipeline.dry_run.summary import cost_notes, format_space, format_table_and_reasons
from features.pipeline.dry_run.table import Row, forecast_rows
from features.pipeline.estimates.sizes import free_bytes
from features.pipeline.planning.planner import PlanDraft
from features.pipeline.state.plan import Plan
from features.utils.startup import gc_disabled

# Rule -> batch ID -> what its job requests, for the batches that have one.
Scheduled = dict[str, dict[str, Request]]


class DryRunSummary:
    """The summary of a drafted plan, which is printed when Snakemake exits.

    Snakemake has no hook for the end of a dry run. At its exit, it has left its working folder and no thread can
    start, so everything is computed beforehand.

    `requested` are the features and steps of the targets. The caller may add to them until Snakemake exits.
    """

    @gc_disabled()
    def __init__(self, draft: PlanDraft, requested: Collection[str] = ()) -> None:
        forecast = draft.forecast
        assert forecast is not None
        self._draft = draft
        self._requested = requested
        self._rows = list(forecast_rows(forecast))
        self._reasons = find_reasons(draft.run)
        self._notes = list(cost_notes(forecast, self._rows))
        self._frames = {row["feature"]: forecast.frames(row["feature"]) for row in self._rows}
        self._free = free_bytes(draft.run.config.store[0])

    def print_at_exit(self, plan: Plan, snakemake: Any, imported: bool) -> None:
        """Print the summary of the jobs that Snakemake's workflow object will have listed for `plan`."""
        dag = snakemake.dag
        count_jobs = dag.stats
        scheduled: Scheduled = {rule: {} for rule in plan.batches}

        def record_and_count_jobs() -> Any:
            scheduled.update(_scheduled_batches(plan, dag))
            return count_jobs()

        dag.stats = record_and_count_jobs  # Snakemake calls it if there are jobs, and can then evaluate resources
        atexit.register(self._print, plan, scheduled, snakemake, imported)

    def _print(self, plan: Plan, scheduled: Scheduled, snakemake: Any, imported: bool) -> None:
        if snakemake.scheduler is None:  # the DAG could not be built
            return
        if imported and not any(scheduled.values()):  # the other workflow's targets need nothing from this one
            return
        with suppress(BrokenPipeError):  # as with `| head`
            print("", *self._lines(plan, scheduled), sep="\n", flush=True)

    def _lines(self, plan: Plan, scheduled: Scheduled) -> list[str]:
        run = self._draft.run
        rows = [_with_request(row, scheduled) for row in self._rows]
        is_whole_plan = all(len(scheduled[rule]) == len(batches) for rule, batches in plan.batches.items())
        if is_whole_plan:
            return [*format_table_and_reasons(run, rows, self._reasons), *self._notes]
        needed = {*self._requested, *(rule for rule, batches in scheduled.items() if batches)}
        for name in reversed(plan.stages.features):
            if name in needed:
                needed.update(plan.reads[name])
        rows = [self._scheduled_row(row, scheduled) for row in rows if row["feature"] in needed]
        reasons = list(_scheduled_reasons(self._reasons, plan, scheduled))
        note = "this is only the work for these targets; `features plan` shows all, with the time of models"
        return [*format_table_and_reasons(run, rows, reasons), format_space(rows, self._free), note]

    def _scheduled_row(self, row: Row, scheduled: Scheduled) -> Row:
        """Reduce a row to the videos of the scheduled batches. Time and size shrink with the frames."""
        name = row["feature"]
        is_scheduled = np.zeros(row["videos"], bool)
        for (rule, batch), members in self._draft.members.items():
            if rule == name and batch in scheduled.get(name, ()):
                is_scheduled[members] = True
        frames = int(self._frames[name][is_scheduled].sum())
        fraction = frames / max(1, row["frames"])
        work = {"to_do": int(is_scheduled.sum()), "frames": frames}
        return {**row, **work, "seconds": row["seconds"] * fraction, "bytes": int(row["bytes"] * fraction)}


def _scheduled_batches(plan: Plan, dag: Any) -> Scheduled:
    """Find the batches of a plan that Snakemake's DAG has to run. Several models may share a job."""
    jobs = {str(file): job for job in dag.needrun_jobs(exclude_finished=False) for file in job.output}
    scheduled: Scheduled = {rule: {} for rule in plan.batches}
    for rule, batches in plan.batches.items():
        for batch in batches:
            if job := jobs.get(str(plan.receipt(rule, batch.job or batch.id))):
                scheduled[rule][batch.id] = Request.of(job.resources)
    return scheduled


def _with_request(row: Row, scheduled: Scheduled) -> Row:
    """Add the most that a job of the row's feature requests, if it has any."""
    requests = scheduled.get(row["feature"])
    return {**row, "request": Request.largest(requests.values())} if requests else row


def _scheduled_reasons(reasons: Sequence[Reason], plan: Plan, scheduled: Scheduled) -> Iterator[Reason]:
    """Yield the reasons of the features and steps that have a job."""
    for reason in reasons:
        rule = reason.rule
        names = {batch.name for batch in plan.batches.get(rule, ()) if batch.id in scheduled[rule]}
        is_model = reason.step in ("train", "score")
        has_job = reason.name in names if is_model else bool(names)
        if has_job:
            yield reason
