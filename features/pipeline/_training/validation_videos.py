"""The validation videos of a model that asks for them: those that `scored: validation` would score.

If the run does not score them, they join it with the split `validation`, which nothing else trains on or evaluates.
A model has the same key either way, so the one that was tuned is the one that is tested.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import astuple, replace
from typing import TYPE_CHECKING, cast

from features.config.schema import Config
from features.config.stages import ModelStage
from features.datasets._holdout import HoldOut, create_dataset, scored_split, whole_dataset
from features.datasets._splits import VALIDATION, NoValidationVideos, says_validation_is_unused
from features.datasets.annotations.folder_annotations import abnormal_runs, format_first_few
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, Split, Video
from features.errors import DatasetError
from features.evaluate._caveats import SEEN_IN_TRAINING
from features.models.base import Features, FrameTruth
from features.store.digest import digest

if TYPE_CHECKING:
    from features.pipeline.run import Run

VALIDATION_SOURCES = "validation_sources"  # a statistic of a model: the digests of its validation videos


def wants_validation(stage: ModelStage) -> bool:
    """Return whether a model is trained in this run, and takes validation videos."""
    return bool(stage.recipe._validation) and not stage.learned


def listed_with_validation(config: Config, dataset: Dataset) -> Sequence[Video]:
    """List the videos that a config's manifest may name: the dataset's, and those that a model validates on."""
    with suppress(DatasetError):  # then no run has used them
        return with_validation_videos(dataset.videos(), labelled_validation_videos(open_validation(config, dataset)))
    return dataset.videos()


def open_validation(config: Config, dataset: Dataset) -> Dataset | None:
    """Open the dataset as with `scored: validation`, if it has such a split or a hold-out."""
    if scored_split(dataset) == VALIDATION:
        return dataset
    if not isinstance(dataset, HoldOut) and getattr(getattr(dataset, "options", None), "scored", "") != "test":
        return None
    whole, options = whole_dataset(dataset), {**config.dataset_options, "scored": VALIDATION}
    validation = create_dataset(type(whole), config._find_root(), config.work / "datasets", options)
    if isinstance(validation, HoldOut):
        validation.needs_auc = False
    from_config = ("crop_axis", "_computes_clips", "_config_inputs", "_default_root")  # as `open_dataset` has set them
    vars(whole_dataset(validation)).update({name: getattr(whole, name) for name in from_config if hasattr(whole, name)})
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


def find_validation_rows(run: "Run") -> list[int]:
    """Return the rows of the labelled validation videos."""
    if rows := [row for row, video in enumerate(run.videos) if video.split == VALIDATION]:
        return rows
    names = {video.id for video in _scored_by(run._validation_dataset)}
    scored = ((row, video) for row, video in enumerate(run.videos) if video.split == "test" and video.id in names)
    return [row for row, video in scored if video.truth or video.annotation]


def offered_rows(run: "Run", stage: ModelStage) -> list[int]:
    """Return the rows of a model's validation videos. An optional parameter never gets test videos, or their copies."""
    if not wants_validation(stage):
        return []
    test = set(withheld_rows(run, stage))
    sources = {run.videos.digests[row] for row in test} - {""}
    return [row for row in run._validation_rows if row not in test and run.videos.digests[row] not in sources]


def withheld_rows(run: "Run", stage: ModelStage) -> list[int]:
    """Return the rows of the test videos, if a model's validation videos are checked against them."""
    is_checked = stage.recipe._validation == "optional" and scored_split(run.dataset) == "test"
    return run._rows_in_splits(("test",), None) if is_checked else []


def withheld_warning(run: "Run", stage: ModelStage) -> str:
    """Explain why an optional `validation` lacks some or all of the validation videos; "" if it does not."""
    offered = len(offered_rows(run, stage))
    if not wants_validation(stage) or offered == len(run._validation_rows):
        return ""
    given = f"{offered:,} of {len(run._validation_rows):,} validation videos" if offered else "validation=None"
    return (
        f"fit gets {given}, since {'the others' if offered else 'the validation videos'} are also test videos; "
        "put different videos into val/ and test/"
    )


def validation_notices(run: "Run") -> list[str]:
    """Name the models that train again only because their optional `validation` is now filled."""
    labels = [
        stage.label
        for stage in run.stages.models
        if (rows := offered_rows(run, stage)) and run.store.has("model", run._model_key_with(stage, []))
        if not (run.videos.known[rows].all() and run.store.has("model", run.model_key(stage)))
    ]
    reason = "fit now gets validation videos, and the stored model got none; training again"
    return [f"{format_first_few(labels)}: {reason}"] if labels else []


def validation_digest(run: "Run", stage: ModelStage) -> list[str]:
    """Return [digest of a model's validation videos: their features and labels], or [] if it gets none."""
    entries = [
        [
            [run.keys[name][row] for name in stage.reads.values()],
            video.truth,
            video.annotation and astuple(video.annotation),
        ]
        for row in run._validated_on(stage).used
        if (video := run.videos[row])
    ]
    return [digest(VALIDATION, sorted(entries, key=str))] if entries else []


def as_validation_video(video: Features, category: str, truth: FrameTruth) -> Features:
    """Return a video as `fit` gets it in `validation`. Without a category, its frame labels give one."""
    runs = abnormal_runs(truth.labels) if (truth.labels >= 0).any() else None
    annotation = Annotation(category or (ABNORMAL if runs else NORMAL), runs)
    return replace(video, split=VALIDATION, annotation=annotation, truth=truth)


def validation_sources(run: "Run", stage: ModelStage) -> list[str]:
    """Return the digests of a model's validation videos, in this run or in the one that trained it."""
    if stage.learned and run.store.has("model", stage.learned):
        with run.store.open("model", stage.learned) as model:
            return list(model.meta["statistics"].get(VALIDATION_SOURCES, ()))
    return sorted(run.videos.digests[row] for row in run._validated_on(stage).used)


def validation_caveats(run: "Run", stage: ModelStage, evaluated: Sequence[int]) -> list[str]:
    """Return a caveat if `fit` got evaluated videos, or copies of them, to validate on. A fold never gets its own."""
    sources = set(validation_sources(run, stage))
    seen = sum(run.videos.digests[row] in sources for row in evaluated)
    if not seen or (isinstance(getattr(stage.recipe, "folds", None), int) and not stage.learned):
        return []
    return [SEEN_IN_TRAINING + (f" ({seen:,} of {len(evaluated):,})" if seen < len(evaluated) else "")]


def missing_validation(run: "Run", stage: ModelStage) -> str:
    """Explain that a model lacks validation videos, as a phrase to follow its name; "" if it does not."""
    if not wants_validation(stage) or stage.recipe._validation == "optional" or run._validation_rows:
        return ""
    folders = "put some into val/normal/ and val/abnormal/, or " if run.dataset.own else ""
    return f"needs labelled validation videos for fit, but there are none; {folders}set the dataset's holdout: 0.2"


def without_unused_notes(run: "Run", notes: Iterable[str]) -> list[str]:
    """Leave out a dataset's note that its validation videos are skipped, if a model gets them."""
    used = any(map(wants_validation, run.stages.models)) and run._validation_rows
    return [note for note in notes if not (used and says_validation_is_unused(note))]
