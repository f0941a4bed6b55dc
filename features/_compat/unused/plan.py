"""A released function of `features plan`."""

from collections.abc import Iterator
from typing import Any

from features.cli.plan import _rows_with_jobs
from features.pipeline._state.run import Run
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import measured_rates


def plan_rows(run: Run) -> Iterator[dict[str, Any]]:
    """Yield each feature's stored and remaining work and its cost. `seconds` is an estimate unless `measured`.

    `cores` is the number of cores needed to keep a GPU busy, or 0 if no GPU run has measured it. `jobs` is
    the number of jobs in a run on all cores of this host.
    """
    return _rows_with_jobs(Forecast(run, measured_rates(run.config.work, update_cache=False)))
