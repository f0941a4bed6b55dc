"""The videos for which each feature is needed, under the config key `on_demand`."""

from collections.abc import Callable

import numpy as np

from features.config.schema import Config
from features.config.stages import ModelStage, Stages
from features.errors import ConfigError
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.evaluation.scope import (
    EVALUATED_SPLITS,
    evaluated_features,
    merged_features,
    resolve_evaluation,
)
from features.registry import did_you_mean

# The report draws the people of test videos, and a baseline and the event labeler read a model's normal footage.
READ_BY_REPORT, READ_WITH_MODELS = ("poses", "tracks"), ("motion",)
# Returns the rows of the videos that a model trains or validates on.
TrainingRows = Callable[[ModelStage], list[int]]


def needed_videos(
    config: Config, stages: Stages, videos: RunVideos, training_rows: TrainingRows
) -> dict[str, np.ndarray]:
    """Return feature -> bool (videos,): every video, or for a feature on demand, those of which something reads it.

    A kind stands for all its variants. Raises ConfigError if `on_demand` names a feature that the config lacks.
    """
    features, listed = stages.features, config.on_demand
    for name in listed:
        if name not in features:
            raise ConfigError(
                f"config key 'on_demand': {name!r} is not among the features{did_you_mean(name, features)}; "
                f"available: {', '.join(features) or 'none'}"
            )
    needed = {
        name: np.full(len(videos), name not in listed and recipe.kind not in listed)
        for name, recipe in features.items()
    }
    if listed:
        _add_direct_reads(config, stages, videos, training_rows, needed)
        for name in reversed(features):
            for read in stages.reads(name).values():
                needed[read] |= needed[name]
    return needed


def _add_direct_reads(
    config: Config, stages: Stages, videos: RunVideos, training_rows: TrainingRows, needed: dict[str, np.ndarray]
) -> None:
    """Mark what the models, the baselines and the report read."""
    evaluated = _in_splits(videos, EVALUATED_SPLITS)
    evaluation = resolve_evaluation(config, stages, videos.listed)
    for name in evaluated_features(evaluation, stages):
        needed[name] |= evaluated
    for name in merged_features(evaluation, config, stages):
        needed[name] |= _in_splits(videos, ("train",))
    for stage in stages.models:
        rows = _in_splits(videos, stage.recipe.scores_on)
        rows[training_rows(stage)] = True
        for name, recipe in stages.features.items():
            if name in stage.reads.values() or recipe.kind in READ_WITH_MODELS:
                needed[name] |= rows
            elif recipe.kind in READ_BY_REPORT:
                needed[name] |= evaluated


def _in_splits(videos: RunVideos, splits: tuple[str, ...]) -> np.ndarray:
    return np.fromiter((video.split in splits for video in videos), bool, len(videos))
