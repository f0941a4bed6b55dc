"""The Snakefile's `onsuccess` and `onerror` hooks."""

import sys
from collections import Counter
from collections.abc import Collection, Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any

from features.errors import FeaturesError
from features.pipeline.jobs.killed_jobs import describe_killed_jobs
from features.pipeline.state.plan import Plan
from features.pipeline.state.receipts import failed_models, failed_videos, read_receipts
from features.pipeline.state.run import Run
from features.pipeline.steps.reporting.partial_report import only_models_failed, record_failures, write_partial_report
from features.utils.text.formatting import format_count, format_size, printable

# (step, what its receipts count, what it stores)
_STEP_RESULTS = (("train", "model", "{}"), ("score", "model", "the scores of {}"), ("evaluate", "evaluation", "{}"))


def earlier_failures(run: Run, rules: Collection[str]) -> dict[str, str]:
    """Return video ID -> reason, for the videos that these features and steps skip because they have failed before."""
    if not rules:
        return {}
    names = [name for name in run.stages.features if name in rules]
    failed = run.select_usable_videos(names, range(len(run.videos))).failed
    return {run.videos[row].id: reason for row, reason in failed.items()}


def stored_lines(plan: Plan) -> list[str]:
    """Return a line on what the jobs of a plan have added to the store; none if no job has finished."""
    receipts = list(read_receipts(plan.folder))
    if not receipts:
        return []

    counts: Counter[str] = Counter()
    sizes: Counter[str] = Counter()
    for receipt in receipts:
        counts[receipt.rule] += len(receipt.computed)
        sizes[receipt.rule] += receipt.bytes

    parts = [
        f"{name} of {format_count(counts[name], 'video')} ({format_size(sizes[name])})"
        for name in plan.stages.features
        if counts[name]
    ]
    parts += [text.format(format_count(counts[rule], noun)) for rule, noun, text in _STEP_RESULTS if counts[rule]]
    return [printable(f"stored {', '.join(parts) or 'no new artifacts'} in {plan.config.store[0].absolute()}")]


def exit_on_failures(plan: Plan, earlier: Mapping[str, str] = MappingProxyType({})) -> None:
    """Name the failed models and the first failed video, and exit with status 1 if there are any.

    `earlier` are the failures of videos that no job has tried again.
    """
    models = _print_failed_models(plan)
    if failed := {**earlier, **failed_videos(plan.folder)}:
        video, reason = next(iter(failed.items()))
        sys.exit(f"features: {format_count(len(failed), 'video')} failed, all others are done; {video}: {reason}")
    if models:
        sys.exit(1)


def report_remaining_models(plan: Plan, run: Any, report: str) -> None:
    """Write the report after a failed run, if only models failed. `run` is Snakemake's workflow object."""
    receipts = [Path(file) for job in run.scheduler.failed for file in job.output]
    failed = [(path.parent.name, path.stem) for path in receipts]
    if not only_models_failed(plan, failed):
        if killed := describe_killed_jobs(plan):
            print(f"features: {killed}", file=sys.stderr)
        return
    record_failures(plan, failed)
    try:
        if any(report in job.output for job in run.dag.jobs):
            write_partial_report(plan, run.resource_settings.cores or 1)
    except FeaturesError as error:
        print(f"features: the report could not be written: {error}", file=sys.stderr)
    _print_failed_models(plan)


def _print_failed_models(plan: Plan) -> bool:
    """Print why each model failed, and return whether any did."""
    failed = failed_models(plan.folder)
    for label, reason in failed.items():
        print(f"features: model {label} failed: {reason}", file=sys.stderr)
    return bool(failed)
