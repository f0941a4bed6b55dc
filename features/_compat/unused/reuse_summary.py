"""The summary of a run that had nothing to compute."""

from features.pipeline._notices.work_rows import record_reuse
from features.pipeline._state.run import Run


def update_summary(run: Run) -> None:
    """Replace the work table in `summary.txt` with this run's, in which everything is reused.

    The report job is skipped when the report is up to date, so the file has the counts of the run that wrote it. Its
    other paragraphs are still valid.
    """
    record_reuse(run)
