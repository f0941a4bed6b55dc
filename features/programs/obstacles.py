"""Why a trainer cannot take a run's videos, found before any feature is computed.

What only the features can show is assumed in the trainer's favour. Its job checks the real export again.
"""

import math
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from statistics import mode

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.errors import ConfigError, FeaturesError
from features.exchange.export.clips import StoredClips, derive_annotation, require_listable, with_intervals, write_lists
from features.exchange.export.cubes import require_cube_parameters
from features.exchange.export.output import file_names
from features.exchange.trainers.clips.shared.lists import ClipVideo
from features.exchange.trainers.clips.shared.text_prompts import CLIP_CHANNELS
from features.exchange.trainers.clips.table import TRAINERS
from features.exchange.trainers.layouts import Trainer
from features.exchange.trainers.script import plan_scripts
from features.exchange.trainers.steps import NO_OPTIONS
from features.extract.clips.imported import ClipImportRecipe
from features.extract.clips.recipe import ClipsRecipe
from features.pipeline.state.run import Run
from features.pipeline.state.run_model import usable_rows
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.shared_files import STEM
from features.programs.exports.unlabelled_layouts import write_unlabelled_lists
from features.utils.text.formatting import format_count

_SAMPLED_FILES = 5  # one faulty file must cost only its video

# Row -> int8 (frames,) labels, or None.
Labels = Mapping[int, np.ndarray | None]


def foreseen_obstacle(data: ModelData, trainer: Trainer, crop: int | None) -> str:
    """Return the line on why the trainer cannot run; "" if no reason is known."""
    run = data.run
    if not data.gets_test_labels:
        return _obstacle_without_labels(data, trainer, crop)
    try:
        labels = {row: _labels(run, row) for row in data.training_rows if not run.videos.problems[row]}
    except FeaturesError:  # the survey reports faulty labels, before any training
        return ""
    try:
        if trainer.kind == "clips" and labels:
            return _obstacle_of_clips(data, trainer, crop, labels)
        _require_one_class_benchmark(run, trainer, labels)
        if trainer.kind == "cubes":
            recipe = run.stages.feature(data.stage.reads["cubes"]).content()["parameters"]
            require_cube_parameters(trainer.layout, run.called, recipe)
    except ConfigError as error:
        return f"{trainer.repository.name} cannot run on this dataset: {error}"
    return ""


def _obstacle_without_labels(data: ModelData, trainer: Trainer, crop: int | None) -> str:
    """Check only the layout's lists. The user's code need not have the limits of the authors'."""
    run = data.run
    if trainer.kind != "clips" or not (rows := usable_rows(data)):
        return ""
    recipe = run.stages.feature(data.stage.reads["clips"])
    assert isinstance(recipe, ClipsRecipe)
    try:
        assumed = _assumed_clips(run, recipe, rows, crop, _clip_span(run, recipe) or (CLIP_FRAMES, CLIP_FRAMES))
        stored = replace(assumed, video=run.videos[rows[0]].id, rows=1, consecutive=assumed.aligned)
        with tempfile.TemporaryDirectory() as folder:
            write_unlabelled_lists(run, trainer, [stored], {("", STEM): rows[0]}, crop, Path(folder))
    except ConfigError as error:
        return f"{data.stage.label} cannot run on this dataset: {error}"
    return ""


def _labels(run: Run, row: int) -> np.ndarray | None:
    """Return a video's labels. If its length is unknown, it gets a normal clip after its last interval."""
    video = run.videos[row]
    intervals = video.annotation.runs if video.annotation else None
    assumed = max((stop for _, stop in intervals or ()), default=0) + CLIP_FRAMES
    frames = int(run.videos.frames[row]) or run.dataset.label_frames(video.id) or assumed
    return run.dataset._complete_labels(video.id, lambda: frames)


def _require_one_class_benchmark(run: Run, trainer: Trainer, labels: Labels) -> None:
    """Raise ConfigError without normal training videos, or without test videos on which an AUC is defined."""
    training = [run.videos[row] for row in labels if run.videos[row].split == "train"]
    if "train" in trainer.repository.splits and all(each.annotation and each.annotation.abnormal for each in training):
        raise ConfigError("it needs normal training videos; add some to train/, or mark them in split.csv")
    kinds: set[int] = set()
    for row in (row for row in labels if run.videos[row].split == "test"):
        if (values := labels[row]) is None:
            raise ConfigError(f"it needs labels for all test videos, but {run.videos[row].id} has none; label it")
        kinds.update(np.unique(values).tolist())
    if not kinds >= {0, 1}:
        raise ConfigError("its AUC needs both normal and abnormal test frames; add or label some")


def _obstacle_of_clips(data: ModelData, trainer: Trainer, crop: int | None, labels: Labels) -> str:
    """Write the layout's lists into a temporary folder, and plan the trainer's steps on them."""
    run = data.run
    layout = TRAINERS[trainer.layout]
    recipe = run.stages.feature(data.stage.reads["clips"])
    assert isinstance(recipe, ClipsRecipe)
    length, stride = _clip_span(run, recipe) or ((1, 1) if layout.timing == "frames" else (CLIP_FRAMES, CLIP_FRAMES))
    shared = _assumed_clips(run, recipe, list(labels), crop, (length, stride))
    stored = [
        replace(shared, video=run.videos[row].id, rows=1 if values is None else math.ceil(len(values) / stride))
        for row, values in labels.items()
    ]
    require_listable(stored, trainer.layout)
    videos = _clip_videos(run, stored, labels)
    layout.check(videos)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        export = write_lists(layout, stored, videos, run.dataset.classes, "rgb", crop, folder, folder)
        return plan_scripts([trainer.repository], export, folder, NO_OPTIONS)[0].obstacle


def _clip_span(run: Run, recipe: ClipsRecipe) -> tuple[int, int] | None:
    """Return the length and stride of the clips in source frames, unless they depend on the videos."""
    source = recipe.source
    if run.stages.sampling.policy != "native":
        return None
    if isinstance(source, ClipImportRecipe):
        return None if source.counts == "spread" else (source.length, source.stride)
    view = source._clip_view
    return (view.length, view.stride) if view and view.length and view.stride and not view.fps else None


def _assumed_clips(
    run: Run, recipe: ClipsRecipe, rows: Sequence[int], crop: int | None, span: tuple[int, int]
) -> StoredClips:
    """Return what the clips of all videos will have in common. Raises ConfigError if they lack the `crop`."""
    length, stride = span
    is_aligned = stride == CLIP_FRAMES and length <= CLIP_FRAMES
    source = recipe.source
    is_imported = isinstance(source, ClipImportRecipe)
    has_segments = isinstance(source, ClipImportRecipe) and source.layout == "segments"
    crops = source.crops or 1
    channels = source.channels or CLIP_CHANNELS
    if is_imported:
        crops, channels = mode(source.estimated_shape(run.videos[row]) for row in rows[:_SAMPLED_FILES])
    if crop is not None and crop >= crops and (source.crops or source.roles):
        raise ConfigError(f"the clips have {format_count(crops, 'crop')}, so 'crop: {crop}' is out of range")
    return StoredClips(
        dataset=run.called,
        video="",
        rows=0,
        crops=crops,
        segments=has_segments,
        aligned=is_aligned and not has_segments,
        untrained=recipe.untrained,
        channels=channels,
        consecutive=is_aligned,
        is_imported=is_imported,
    )


def _clip_videos(run: Run, stored: Sequence[StoredClips], labels: Labels) -> list[ClipVideo]:
    names = file_names([each.video for each in stored], together=True)
    videos = []
    for clips, (row, values) in zip(stored, labels.items(), strict=True):
        video = run.videos[row]
        annotation = with_intervals(video.annotation or derive_annotation(run.dataset, video, values), values)
        facts = (names[video.id], video.split, annotation, values, clips.rows, clips.aligned, video.id)
        videos.append(ClipVideo(*facts, is_imported=clips.is_imported))
    return videos
