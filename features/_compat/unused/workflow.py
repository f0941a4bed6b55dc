"""A released function of the Snakefile's interface."""

from pathlib import Path

from features.pipeline._state.report_outputs import read_page_digest


def read_report_digest(page: Path) -> str:
    """Read the content digest from the head of a report; "" if there is no report."""
    return read_page_digest(page)
