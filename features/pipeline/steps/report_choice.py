"""The `report` rule's choice between the page and the table alone, which needs none of the page's imports."""

from features.pipeline.jobs.job import Job
from features.pipeline.state.receipts import Receipt
from features.pipeline.steps.reporting.summary import write_table
from features.utils.startup import rare_collections


@rare_collections()
def write_page_or_table(job: Job) -> Receipt:
    """Write what the config key `report` asks for."""
    if job.config.report == "table":
        return write_table(job)
    from features.pipeline.steps.report import write_report

    return write_report(job)
