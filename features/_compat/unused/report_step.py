"""Released functions of the `report` step."""

import sys
from pathlib import Path

from features.config.stages import ModelStage
from features.datasets.people import People
from features.pipeline._notices.work_rows import work_rows as work_rows
from features.pipeline._state.evaluation_key import evaluation_key as evaluation_key
from features.pipeline._state.run import Run
from features.pipeline.steps import _summary
from features.pipeline.steps._model_output import read_people_between
from features.pipeline.steps._summary import model_info as model_info
from features.pipeline.steps._summary import recorded_failures as recorded_failures
from features.pipeline.steps.report import _with_videos
from features.report.data import ReportData
from features.store.artifact import Artifact


def report_data(run: Run, artifact: Artifact, films: Path, threads: int = 1) -> ReportData:
    """Collect the report's content, except the work table and the Features section. Renders previews into `films`."""
    return _with_videos(run, artifact, _summary.results_data(run, artifact), films, threads)


def read_model_people(run: Run, row: int, stage: ModelStage) -> People:
    """Read the people of a video as a model sees them. They have IDs if the tracks were built from poses."""
    return read_people_between(run, row, stage, 0, sys.maxsize)
