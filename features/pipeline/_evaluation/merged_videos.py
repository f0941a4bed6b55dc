"""The training videos that a protocol such as `lbrspr-merge` evaluates too."""

from features.evaluate.recipe import EvaluationRecipe
from features.pipeline._evaluation.evaluated import merged_features
from features.pipeline.run import Run, VideoSelection


def select_merged_videos(recipe: EvaluationRecipe, run: Run) -> VideoSelection:
    """Select the training videos that such a protocol counts as normal: all that are not labelled abnormal."""
    features = merged_features(recipe, run.config, run.stages)
    return run.select(features, ("train",), "") if features else VideoSelection([], {})
