"""The validation videos of a model that asks for them: those that `scored: validation` would score.

If the run does not score them, they join it with the split `validation`, which nothing else trains on or evaluates.
A model has the same key either way, so the one that was tuned is the one that is tested.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import astuple, replace
from typing import cast

from features.config.schema import Config
from features.config.stages import ModelStage
from features.datasets.annotations.folder_annotations import abnormal_runs
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, Split, Video
from features.datasets.holdout import HoldOut, scored_split, whole_dataset
from features.datasets.splits import VALIDATION, NoValidationVideos
from features.errors import DatasetError
from features.models.base import Features, FrameTruth
from features.pipeline.state.dataset.configured import create_with_options
from features.pipeline.state.dataset.videos import RunVideos
from features.store.digest import digest

VALIDATION_SOURCES = "validation_sources"  # a statistic of a model: the digests of its validation videos


def wants_validation(stage: ModelStage) -> bool:
    """Return whether a model is trained in this run, and takes validation videos."""
    return bool(stage.recipe._validation) and not stage.learned


def listed_with_validation(config: Config, dataset: Dataset) -> Sequence[Video]:
    """List the videos that a config's manifest may name: the dataset's, and those that a model validates on."""
    dataset._allow_estimated_times()  # only names and paths are needed
    with suppress(DatasetError):  # then no run has used them
        return with_validation_videos(dataset.videos(), labelled_validation_videos(open_validation(config, dataset)))
    return dataset.videos()


def open_validation(config: Config, dataset: Dataset) -> Dataset | None:
    """Open the dataset as with `scored: validation`, if it has such a split or a hold-out."""
    if scored_split(dataset) == VALIDATION:
        return dataset
    if dataset._scored_option != "test":
        return None
    whole = whole_dataset(dataset)
    validation = create_with_options(type(whole), config, {**config.dataset_options, "scored": VALIDATION})
    validation._configure_like(whole)
    if isinstance(validation, HoldOut):
        validation.needs_auc = False
    return validation


def labelled_validation_videos(validation: Dataset | None) -> list[Video]:
    """List the labelled videos that a dataset with `scored: validation` scores, with the digests of their labels."""
    if validation is None:
        return []
    videos = (replace(video, truth=validation.truth_digest(video.id)) for video in _scored_by(validation))
    return [video for video in videos if video.truth or video.annotation]


def with_validation_videos(videos: Sequence[Video], validation: Sequence[Video]) -> Sequence[Video]:
    """Add the validation videos to a dataset's. Those that it lists already keep their split."""
    if not validation:
        return videos
    by_id = {video.id: video for video in videos}
    for video in validation:
        listed = by_id.get(video.id) or replace(video, split=cast(Split, VALIDATION))
        by_id[video.id] = replace(listed, truth=video.truth)
    return list(by_id.values())


def _scored_by(validation: Dataset | None) -> list[Video]:
    try:
        return [video for video in validation.videos() if video.split == "test"] if validation else []
    except NoValidationVideos:
        return []


def find_validation_rows(videos: RunVideos, validation: Dataset | None) -> list[int]:
    """Return the rows of the labelled validation videos."""
    if rows := [row for row, video in enumerate(videos) if video.split == VALIDATION]:
        return rows
    names = {video.id for video in _scored_by(validation)}
    scored = ((row, video) for row, video in enumerate(videos) if video.split == "test" and video.id in names)
    return [row for row, video in scored if video.truth or video.annotation]


def without_copies(videos: RunVideos, rows: Sequence[int], withheld: Iterable[int]) -> list[int]:
    """Return `rows` without the withheld videos, and without those that have the same content."""
    excluded = set(withheld)
    sources = {videos.digests[row] for row in excluded} - {""}
    return [row for row in rows if row not in excluded and videos.digests[row] not in sources]


def validation_digest(videos: RunVideos, rows: Sequence[int], keys: Sequence[Sequence[str]]) -> list[str]:
    """Return [digest of a model's validation videos: each feature's `keys`, and labels], or [] if it gets none."""
    entries = [
        [
            [of_feature[row] for of_feature in keys],
            video.truth,
            video.annotation and astuple(video.annotation),
        ]
        for row in rows
        if (video := videos[row])
    ]
    return [digest(VALIDATION, sorted(entries, key=str))] if entries else []


def as_validation_video(video: Features, category: str, truth: FrameTruth) -> Features:
    """Return a video as `fit` gets it in `validation`. Without a category, its frame labels give one."""
    runs = abnormal_runs(truth.labels) if (truth.labels >= 0).any() else None
    annotation = Annotation(category or (ABNORMAL if runs else NORMAL), runs)
    return replace(video, split=VALIDATION, annotation=annotation, truth=truth)
