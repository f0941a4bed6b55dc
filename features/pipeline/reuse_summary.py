"""The summary of a run that had nothing to compute."""

from features.pipeline.evaluation_key import evaluation_key
from features.pipeline.run import Run
from features.report.summary import summary
from features.utils.atomic import write_text


def update_summary(run: Run) -> None:
    """Replace the table in `summary.txt` by this run's, in which everything is reused.

    The report job does not run when its page is current, so the file still has the counts of the run that wrote it.
    The results below the table still hold.
    """
    from features.pipeline.steps.report import work_rows

    file = run.config.work / "summary.txt"
    title, _, *results = file.read_text(encoding="utf-8").split("\n\n")
    table = summary(title, work_rows(run, [], evaluation_key(run)), []).split("\n\n")[1]
    write_text(file, "\n\n".join([title, table, *results]))
