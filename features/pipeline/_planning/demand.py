"""The videos for which each feature is needed, under the config key `on_demand`."""

from typing import TYPE_CHECKING

import numpy as np

from features.config.stages import ModelStage
from features.errors import ConfigError
from features.pipeline._evaluation.evaluated import (
    EVALUATED_SPLITS,
    evaluated_features,
    merged_features,
    resolve_evaluation,
)
from features.registry import nearest

if TYPE_CHECKING:
    from features.pipeline.run import Run

# The report draws the people of test videos, and a baseline and the event labeler read a model's normal footage.
READ_BY_REPORT, READ_WITH_MODELS = ("poses", "tracks"), ("motion",)


def needed_videos(run: "Run") -> dict[str, np.ndarray]:
    """Return feature -> bool (videos,): every video, or for a feature on demand, those of which something reads it.

    A kind stands for all its variants. Raises ConfigError if `on_demand` names a feature that the config lacks.
    """
    features, listed = run.stages.features, run.config.on_demand
    for name in listed:
        if name not in features:
            raise ConfigError(
                f"config key 'on_demand': {name!r} is not among the features{nearest(name, features)}; "
                f"available: {', '.join(features) or 'none'}"
            )
    needed = {
        name: np.full(len(run.videos), name not in listed and recipe.kind not in listed)
        for name, recipe in features.items()
    }
    if listed:
        _add_direct_reads(run, needed)
        for name in reversed(features):
            for read in run.stages.reads(name).values():
                needed[read] |= needed[name]
    return needed


def _add_direct_reads(run: "Run", needed: dict[str, np.ndarray]) -> None:
    """Mark what the models, the baselines and the report read."""
    stages, evaluated = run.stages, _in_splits(run, EVALUATED_SPLITS)
    evaluation = resolve_evaluation(run.config, stages, run.videos.listed)
    for name in evaluated_features(evaluation, stages):
        needed[name] |= evaluated
    for name in merged_features(evaluation, run.config, stages):
        needed[name] |= _in_splits(run, ("train",))
    for stage in stages.models:
        rows = _rows_of_model(run, stage)
        for name, recipe in stages.features.items():
            if name in stage.reads.values() or recipe.kind in READ_WITH_MODELS:
                needed[name] |= rows
            elif recipe.kind in READ_BY_REPORT:
                needed[name] |= evaluated


def _rows_of_model(run: "Run", stage: ModelStage) -> np.ndarray:
    """Return bool (videos,): the videos that a model trains on, validates on or scores."""
    rows = _in_splits(run, stage.recipe.scores_on)
    rows[run._rows_in_key(stage)] = True
    return rows


def _in_splits(run: "Run", splits: tuple[str, ...]) -> np.ndarray:
    return np.fromiter((video.split in splits for video in run.videos), bool, len(run.videos))
