"""What a run would compute, how long it would take, and how much room; nothing is computed."""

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
from features.utils.formatting import count, duration, size

EXAMPLE = """
features plan
features plan --config-file config/ucsdped2.yaml --config root=/data/ucsd weights=/data/weights
"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's options."""
    common.add_config(parser)
    common.add_json(parser)


def run(args: argparse.Namespace) -> int:
    """Print a row for each feature of the config; 0."""
    if not args.config:
        args.config_file = common.config_to_run(args)
    asked = inspect_run(check_config({**common.file_keys(args), **common.changed_keys(args.config)}))
    result = {"dataset": asked.called, "free": _free(asked), "features": list(table_rows(asked))}
    result |= {
        "skipped_models": asked.stages.skipped,
        "missing_weights": [weights.name for weights in required_weights(asked)],
    }
    common.emit(args, result, lambda: plan_text(asked))
    return 0


def _free(run: Run) -> int:
    return free_bytes(run.config.store[0])


def table_rows(run: Run) -> Iterator[dict[str, Any]]:
    """What the store has of each feature, what is left to do, and its cost. `seconds` is a guess unless `measured`.

    `cores` keep a GPU busy; 0 if no run on a GPU has shown how many.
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
    """The table of what there is and what is to do, with notes below it."""
    forecast = Forecast(run, measured_rates(run.config.work, update_cache=False))
    rows = list(_rows(forecast))
    plain = ("feature", "videos", "there", "failed", "to_do", "frames")
    cells = [(*(row[name] for name in plain), _time(row), size(row["bytes"])) for row in rows]
    head = (*(name.replace("_", " ") for name in plain), "time", "size")
    stores = ", ".join(map(str, run.config.store))
    lines = [f"data set {run.called}, store {stores}", "", common.table(head, cells), ""]
    lines.append(f"{size(sum(row['bytes'] for row in rows))} needed, {size(_free(run))} free")
    if unknown := int(np.count_nonzero(~run.videos.known)):
        indexing = duration(_work(forecast, "index")["seconds"])
        lines.append(f"{count(unknown, 'video is', 'videos are')} not indexed yet, which takes about {indexing}")
    if any(row["to_do"] and not row["measured"] for row in rows):
        lines.append("~ estimated from frame size and codec; no run has measured this recipe here yet")
    lines += [f"{row['feature']}: a GPU needs {count(row['cores'], 'core')} to be busy" for row in rows if row["cores"]]
    if run.stages.models:
        lines.append(f"models: {', '.join(stage.label for stage in run.stages.models)}")
    lines += [f"skipping model {label}: {reason}" for label, reason in run.stages.skipped.items()]
    if missing := required_weights(run):
        lines.append(f"before a run, {describe(missing, run.config)}")
    return "\n".join(lines)


def _time(row: dict[str, Any]) -> str:
    return ("" if row["measured"] or not row["to_do"] else "~") + duration(row["seconds"])
