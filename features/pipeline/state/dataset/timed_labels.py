"""Labels in seconds, which need each video's index; `features.datasets.timeline` describes the stages."""

from dataclasses import replace
from functools import cache
from pathlib import Path

from features.datasets.base import Dataset
from features.datasets.splits import VALIDATION
from features.errors import SourceError
from features.pipeline.state.dataset.videos import write_relabelled
from features.pipeline.state.plan import Plan
from features.pipeline.state.run import Run
from features.video.index import VideoIndex


def use_indexes_of(run: Run, dataset: Dataset) -> Dataset:
    """Give a dataset the indexes of a job's run, which the scan cache may not have yet, and return it."""

    @cache
    def rows() -> dict[Path, int]:
        return {video.path: row for row, video in enumerate(run.videos)}

    def index_of(path: Path) -> VideoIndex | None:
        row = rows().get(path)
        if row is not None and run.videos.problems[row]:
            raise SourceError(run.videos.problems[row])
        return None if row is None else run.index(row)

    dataset._use_planned_indexes(index_of)
    dataset._allow_estimated_times()  # for the videos of other batches
    return dataset


def with_exact_labels(plan: Plan, run: Run) -> Run:
    """Replace the annotations that planning estimated from headers, also for all later jobs."""
    if not plan.batches.get("index"):
        return run
    validates = any(video.split == VALIDATION for video in run.videos)  # an empty validation split cannot be listed
    datasets = [run.validation_dataset, run.dataset] if validates and run.validation_dataset else [run.dataset]
    if not any(dataset._has_timed_labels() for dataset in datasets):
        return run
    current = {video.id: video for dataset in datasets for video in dataset.videos()}
    listed = list(run.videos)
    for row, video in enumerate(listed):
        if video.id in current:
            dataset = run._dataset_of(video)
            annotation = video.annotation and dataset.annotation(current[video.id])
            listed[row] = replace(video, annotation=annotation, truth=video.truth and dataset.truth_digest(video.id))
    videos = replace(run.videos, listed=listed)
    write_relabelled(plan, videos)
    return replace(run, videos=videos)
