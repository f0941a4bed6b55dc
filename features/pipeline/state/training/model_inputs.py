"""The features and metadata of a run's videos, in the form that models get."""

from functools import partial
from pathlib import Path

from features.models.base import Features
from features.pipeline.state.dataset.ground_truth import load_ground_truth
from features.pipeline.state.training.lazy_inputs import Lazy, open_stored_feature, portable, with_absolute_paths
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.validation_videos import as_validation_video


def open_features(data: ModelData, row: int, taught: bool = False) -> Features:
    """Open a video's features. With `taught`, include the part of the annotation that this model may see.

    The result can be sent to worker processes, and used after the working folder has changed.
    """
    run = data.run
    height, width = run.size(row)
    return Features(
        source=run.videos.digests[row],
        frames=run.frames(row),
        height=height,
        width=width,
        split=run.videos[row].split,
        annotation=data.annotation(row) if taught else None,
        truth=portable(load_ground_truth(run, row)) if taught and data.recipe.taught == "pixels" else None,
        open=partial(open_stored_feature, with_absolute_paths(run.store, Path.cwd()), data.feature_keys(row)),
        id=run.videos[row].id,
        clock=Lazy(partial(run.seconds, row)),
        began=data.began(row),
        _footage_clock=Lazy(partial(run._footage_seconds, row)),
    )


def open_validation_video(data: ModelData, row: int) -> Features:
    """Open a validation video's features, with all its labels, whatever the model's supervision."""
    annotation = data.run.videos[row].annotation
    category = annotation.category if annotation else ""
    features = open_features(data, row)
    return as_validation_video(features, category, portable(load_ground_truth(data.run, row)))
