"""Estimate what a run would compute, how long it would take and how much disk space it needs. Nothing is computed."""

import argparse
from collections.abc import Iterator
from typing import Any

import numpy as np

from features.cli import common
from features.pipeline.checks.config_errors import check_config
from features.pipeline.checks.required_weights import describe, required_weights
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import free_bytes, measured_rates
from features.pipeline.inspection import inspect_run
from features.pipeline.run import Run
from features.utils.formatting import count, duration, printable, roughly, size

EXAMPLE = """
features plan
features plan --config-file config/ucsdped2.yaml --config root=/data/ucsd weights=/data/weights
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    common.add_config(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print one row per feature of the config."""
    if not args.config:
        args.config_file = common.config_to_run(args)
    planned = inspect_run(check_config({**common.file_keys(args), **common.changed_keys(args.config)}))
    result = {"dataset": planned.called, "free": _free(planned), "features": list(table_rows(planned))}
    result |= {
        "skipped_models": planned.stages.skipped,
        "missing_weights": [weights.name for weights in required_weights(planned)],
    }
    common.emit(args, result, lambda: plan_text(planned))
    return 0


def _free(run: Run) -> int:
    return free_bytes(run.config.store[0])


def table_rows(run: Run) -> Iterator[dict[str, Any]]:
    """Yield each feature's stored and remaining work and its cost. `seconds` is an estimate unless `measured`.

    `cores` is the number of cores needed to keep a GPU busy, or 0 if no GPU run has measured it.
    """
    return _rows(Forecast(run, measured_rates(run.config.work, update_cache=False)))


def _rows(forecast: Forecast) -> Iterator[dict[str, Any]]:
    run = forecast.run
    for name, recipe in run.stages.features.items():
        yield {
            "feature": name,
            "videos": len(run.videos),
            "there": int(np.count_nonzero(run.present[name])),
            "failed": len(run.failed[name]),
            **_work(forecast, name),
            "bytes": forecast.stored_bytes(name),
            "cores": forecast.rates.cores(recipe),
        }


def _work(forecast: Forecast, rule: str) -> dict[str, Any]:
    wanted = forecast.wanted[rule]
    return {
        "to_do": int(np.count_nonzero(wanted)),
        "frames": int(forecast.frames("index")[wanted].sum()),
        "seconds": float(forecast.seconds(rule)[wanted].sum()),
        "measured": forecast.measured(rule),
    }


def plan_text(run: Run) -> str:
    """Format the table of stored and remaining work, with notes below it."""
    forecast = Forecast(run, measured_rates(run.config.work, update_cache=False))
    rows = list(_rows(forecast))
    counts = ("feature", "videos", "there", "failed", "to_do", "frames")
    cells = [(*(row[name] for name in counts), _time(row), size(row["bytes"])) for row in rows]
    head = ("feature", "videos", "stored", "failed", "to do", "frames", "time", "size")
    stores = ", ".join(map(str, run.config.store))
    lines = [f"dataset {run.called}, store {stores}", "", common.table(head, cells), ""]
    lines.append(f"{size(sum(row['bytes'] for row in rows))} needed, {size(_free(run))} free")
    if unknown := int(np.count_nonzero(~run.videos.known)):
        indexing = duration(_work(forecast, "index")["seconds"])
        lines.append(f"{count(unknown, 'video is', 'videos are')} not indexed yet, which takes about {indexing}")
    if any(row["to_do"] and not row["measured"] for row in rows):
        lines.append("~ estimated from frame size and codec; this recipe has not been timed on this machine yet")
    lines += [
        f"{row['feature']}: a GPU needs {count(row['cores'], 'core')} to stay busy" for row in rows if row["cores"]
    ]
    if run.stages.models:
        lines.append(f"models: {', '.join(stage.label for stage in run.stages.models)}")
    return "\n".join([*lines, *_warnings(run)])


def brief_plan(run: Run) -> str:
    """Summarize the plan in one line, for the start of a run. Skipped models and missing weights add lines."""
    forecast = Forecast(run, measured_rates(run.config.work, update_cache=False))
    rows = [row for row in _rows(forecast) if row["to_do"]]
    seconds, needed = (sum(row[name] for row in rows) for name in ("seconds", "bytes"))
    cost = f"about {roughly(seconds)} of work, {size(needed)}"
    work = f"computing {', '.join(row['feature'] for row in rows)} ({cost})" if rows else "no features to compute"
    return "\n".join([printable(f"{run.called}: {count(len(run.videos), 'video')}, {work}"), *_warnings(run)])


def _warnings(run: Run) -> list[str]:
    lines = [f"skipping model {label}: {reason}" for label, reason in run.stages.skipped.items()]
    if missing := required_weights(run):
        lines.append(f"before a run, {describe(missing, run.config)}")
    return lines


def _time(row: dict[str, Any]) -> str:
    return ("" if row["measured"] or not row["to_do"] else "~") + duration(row["seconds"])
