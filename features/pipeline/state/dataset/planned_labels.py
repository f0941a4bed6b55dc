"""The check that a run's metrics come from one state of its dataset.

Videos and scores are those of the plan, but each job reads the labels anew. So the survey notes their digests, and the
evaluation compares.
"""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path

from features.datasets.base import Video
from features.datasets.splits import VALIDATION
from features.errors import ConfigError, DatasetError, SourceError
from features.pipeline.state.dataset.sources import has_digest
from features.pipeline.state.metadata_digest import NO_LABELS, labels_digest
from features.pipeline.state.plan import Plan
from features.pipeline.state.run import Run
from features.utils.files.atomic import write_text


def record_labels(plan: Plan, run: Run) -> None:
    """Write the digests of the usable videos' labels into the plan's folder."""
    digests = {video.id: _digest(run, row) for row, video in enumerate(run.videos) if not run.videos.problems[row]}
    write_text(_record_path(plan), json.dumps({video: digest for video, digest in digests.items() if digest}))


def require_planned_dataset(plan: Plan, run: Run, evaluated: Collection[int]) -> None:
    """Raise DatasetError if a video's split or labels have changed, or the content of a labelled one.

    Unlabelled videos may come, grow and go, as a recorder's do. So may one that has failed, unless it is `evaluated`.
    """
    failed = {row for rows in run.failed.values() for row in rows}.difference(evaluated)
    rows = [row for row, problem in enumerate(run.videos.problems) if not problem and row not in failed]
    recorded = _read_record(plan)

    # The videos come first, since new labels need not fit the old frames, and the error would blame the labels.
    changes = chain(_replaced_videos(run, rows, recorded), _changed_labels(run, rows, recorded))
    if change := next(changes, ""):
        raise DatasetError(f"{change} since the run was planned; run again, which reuses what is still valid")


def _replaced_videos(run: Run, rows: Sequence[int], recorded: Mapping[str, str]) -> Iterator[str]:
    """A video may also have been replaced with its labels before the survey read those."""
    for row in rows:
        video = run.videos[row]
        is_labelled = video.id in recorded or video._listed_annotation
        if is_labelled and _is_replaced(run, row):
            yield f"the video {video.id} has changed"


def _changed_labels(run: Run, rows: Sequence[int], recorded: Mapping[str, str]) -> Iterator[str]:
    listed = {video.id: video for video in run.dataset.videos()}
    for row in rows:
        video = run.videos[row]
        if not _is_listed_as(video, listed.get(video.id)) or _digest(run, row) != recorded.get(video.id, ""):
            yield f"the split or labels of {video.id} have changed"


def _digest(run: Run, row: int) -> str:
    """Hash a video's frame labels, and its masks if a model gets them; "" if it has no labels."""
    video = run.videos[row]
    dataset = run._dataset_of(video)
    labels = labels_digest(dataset, video.id, int(run.videos.frames[row]))
    if video.truth:
        return labels + dataset.truth_digest(video.id)
    return "" if labels == NO_LABELS else labels


def _is_listed_as(planned: Video, current: Video | None) -> bool:
    if planned.split == VALIDATION:  # another dataset lists it
        return True
    if current is None:
        return planned._listed_annotation is None
    return (planned.split, planned._listed_annotation) == (current.split, current.annotation)


def _is_replaced(run: Run, row: int) -> bool:
    try:
        return not has_digest(run.scans, run.videos[row], run.videos.digests[row])
    except SourceError:  # its labels tell if it is gone, and stored results outlast the permission to read it
        return False


def _read_record(plan: Plan) -> dict[str, str]:
    try:
        return dict(json.loads(_record_path(plan).read_bytes()))
    except FileNotFoundError:
        raise ConfigError(f"there is no {_record_path(plan)}; run snakemake again to create a new plan") from None


def _record_path(plan: Plan) -> Path:
    return plan.folder / "labels.json"
