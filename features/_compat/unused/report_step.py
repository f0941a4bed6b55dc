"""A released function of the `report` step."""

from pathlib import Path

from features.pipeline._notices.work_rows import work_rows as work_rows
from features.pipeline._state.evaluation_key import evaluation_key as evaluation_key
from features.pipeline._state.run import Run
from features.pipeline.steps import _summary
from features.pipeline.steps._summary import model_info as model_info
from features.pipeline.steps._summary import recorded_failures as recorded_failures
from features.pipeline.steps.report import _with_videos
from features.report.data import ReportData
from features.store.artifact import Artifact


def report_data(run: Run, artifact: Artifact, films: Path, threads: int = 1) -> ReportData:
    """Collect the report's content, except the work table and the Features section. Renders previews into `films`."""
    return _with_videos(run, artifact, _summary.results_data(run, artifact), films, threads)
