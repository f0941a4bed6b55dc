"""The features and metadata of a run's videos, in the form that models get."""

from functools import partial
from pathlib import Path

from features.config.stages import ModelStage
from features.models.base import Features
from features.pipeline.state.dataset.ground_truth import load_ground_truth
from features.pipeline.state.run import Run
from features.pipeline.state.training.lazy_inputs import Lazy, open_stored_feature, portable, with_absolute_paths
from features.pipeline.state.training.validation_videos import as_validation_video


def open_features(run: Run, row: int, stage: ModelStage, taught: bool = False) -> Features:
    """Open a video's features. With `taught`, include the part of the annotation that this model may see.

    The result can be sent to worker processes, and used after the working folder has changed.
    """
    keys = {kind: run.keys[name][row] for kind, name in stage.reads.items()}
    height, width = run.size(row)
    return Features(
        source=run.videos.digests[row],
        frames=run.frames(row),
        height=height,
        width=width,
        split=run.videos[row].split,
        annotation=run.annotation(stage, row) if taught else None,
        truth=portable(load_ground_truth(run, row)) if taught and stage.recipe.taught == "pixels" else None,
        open=partial(open_stored_feature, with_absolute_paths(run.store, Path.cwd()), keys),
        id=run.videos[row].id,
        clock=Lazy(partial(run.seconds, row)),
        began=run.began(stage, row),
        _footage_clock=Lazy(partial(run._footage_seconds, row)),
    )


def open_validation_video(run: Run, row: int, stage: ModelStage) -> Features:
    """Open a validation video's features, with all its labels, whatever the model's supervision."""
    annotation = run.videos[row].annotation
    category = annotation.category if annotation else ""
    features = open_features(run, row, stage)
    return as_validation_video(features, category, portable(load_ground_truth(run, row)))
