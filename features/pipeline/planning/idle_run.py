"""Recognition of a run that has nothing to do, so that a command need not start Snakemake to find that out."""

from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.planning.planner import step_batches
from features.pipeline.state.report_outputs import is_report_current, outputs_digest
from features.pipeline.state.run import Run


def has_all_features(run: Run) -> bool:
    """Return whether every video is indexed, and no feature is left to compute."""
    return bool(run.videos.known.all()) and not any(rows.any() for rows in run.wanted().values())


def is_up_to_date(run: Run) -> bool:
    """Return whether the plan of a run would have no job and its report is current. `named` and `origin` must be set.

    A run with failed videos is never up to date, because its report is always rewritten.
    """
    if not has_all_features(run) or run.has_failures:
        return False
    if any(step_batches(Forecast(run, MeasuredRates([])), settled=True, computing=False).values()):
        return False
    return is_report_current(run.config.work, outputs_digest(run), run.config.report)
