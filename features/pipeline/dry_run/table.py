"""The table of stored and remaining work: one row per feature, with its estimated time and size."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from features.pipeline.dry_run import requests
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.rows import assumes_typical_scene
from features.utils.text.formatting import format_duration, format_size
from features.utils.text.layout import align_table

HEAD = ("feature", "videos", "stored", "failed", "to do", "frames", "time", "size")
COUNTS = ("feature", "videos", "there", "failed", "to_do", "frames")
_NO_REQUEST = requests.Request(0, 0, 0, 0)

Row = Mapping[str, Any]


def forecast_rows(forecast: Forecast) -> Iterator[dict[str, Any]]:
    """Yield one row per feature with its video counts and its estimated time and size."""
    run = forecast.run
    for name in run.stages.features:
        yield {
            "feature": name,
            "videos": len(run.videos),
            "there": int(np.count_nonzero(run.present[name])),
            "failed": len(run.failed[name]),
            **remaining_work(forecast, name),
            "bytes": forecast.stored_bytes(name),
            "cores": forecast.feeding_cores(name) if forecast.on_gpu(name) else 0,
            "bytes_assumed": assumes_typical_scene(run, name, forecast.wanted[name], forecast.frames(name)),
        }


def remaining_work(forecast: Forecast, rule: str) -> dict[str, Any]:
    """Return the videos, sampled frames and seconds that a rule has left, and whether its speed was measured."""
    wanted = forecast.wanted[rule]
    return {
        "to_do": int(np.count_nonzero(wanted)),
        "frames": int(forecast.frames(rule)[wanted].sum()),
        "seconds": float(forecast.seconds(rule)[wanted].sum()),
        "measured": forecast.measured(rule),
    }


def format_rows(rows: Sequence[Row]) -> str:
    """Format the counts, time and size of each row as a table, and its `request` if Snakemake has listed its jobs."""
    cells = [[*(str(row[name]) for name in COUNTS), _format_time(row), format_total_size([row])] for row in rows]
    if not any("request" in row for row in rows):
        return align_table(HEAD, cells)

    for row, of_row in zip(rows, cells, strict=True):
        of_row += row.get("request", _NO_REQUEST).cells()
    return align_table((*HEAD, *requests.HEAD), cells)


def format_total_size(rows: Sequence[Row], more: int = 0) -> str:
    """Format the size of these rows and `more` bytes, after "~" if it depends on people who are not counted yet."""
    is_assumed = any(row["bytes_assumed"] and row["bytes"] for row in rows)
    return ("~" if is_assumed else "") + format_size(more + sum(row["bytes"] for row in rows))


def _format_time(row: Row) -> str:
    """Format a row's estimated duration, prefixed with "~" unless it is based on a measured speed."""
    is_modelled = row["to_do"] and not row["measured"]
    return ("~" if is_modelled else "") + format_duration(row["seconds"])
