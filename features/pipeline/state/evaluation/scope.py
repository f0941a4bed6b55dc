"""What a config's evaluation covers: its recipe, its splits and the features that it reads."""

from collections.abc import Sequence

from features.config.schema import Config
from features.config.stages import ModelStage, Stages
from features.datasets.base import Video
from features.errors import ConfigError
from features.evaluate.baselines.catalogue import BASELINES, frame_number, middle_of_video
from features.evaluate.protocols import find_protocols
from features.evaluate.recipe import EvaluationRecipe, build_evaluation_recipe
from features.extract.frames.recipe import FramesRecipe

EVALUATED_SPLITS = ("test",)


def resolve_evaluation(config: Config, stages: Stages, videos: Sequence[Video]) -> EvaluationRecipe:
    """Build the evaluation recipe of a config.

    Raises ConfigError for an unknown protocol, or for a model that has the name of a baseline.
    """
    smoothings = filter(None, map(smoothing_name, stages.models))
    frames = stages.recipes["frames"]
    assert isinstance(frames, FramesRecipe)
    has_pixels = all(video.recording is None for video in videos if video.split in EVALUATED_SPLITS)
    recipe = build_evaluation_recipe(
        config.protocols, stages.features, all_test_videos_annotated(videos), smoothings, frames if has_pixels else None
    )
    for stage in stages.models:
        if stage.label in recipe.beside:
            raise ConfigError(f"model {stage.label!r} has the same name as a baseline; give it another 'label'")
    return _without_length_baselines(recipe, stages, videos) if has_estimated_lengths(videos) else recipe


def smoothing_name(stage: ModelStage) -> str:
    """Name a model's smoothing; "" if it has none. A filter over clips differs for each variant of them."""
    smoothing = stage.recipe.smoothing
    if smoothing is None:
        return ""
    clips = stage.feature("clips")
    return smoothing.name if clips == "clips" else f"{smoothing.name} of {clips}"


def has_estimated_lengths(videos: Sequence[Video]) -> bool:
    """Return whether the length of any test video is inferred from its features."""
    return any(video.recording.estimated for video in videos if video.recording and video.split in EVALUATED_SPLITS)


def _without_length_baselines(recipe: EvaluationRecipe, stages: Stages, videos: Sequence[Video]) -> EvaluationRecipe:
    """Drop the baselines that would measure how the lengths were estimated.

    A frame's relative position needs no true length. But it ranks whole videos by whether their length is even.
    The number of a frame with a label of its own is exact, unless the features give the video no time axis.
    """
    annotations = [video._listed_annotation for video in videos if video.split in EVALUATED_SPLITS]
    has_intervals = any(annotation and annotation.runs for annotation in annotations)
    has_label_files = not any(annotations)
    dropped = {baseline.compute for baseline in BASELINES.values() if baseline.uses_length}
    if not (has_intervals or has_label_files):
        dropped.add(middle_of_video)
    if has_label_files or (has_intervals and _clips_have_a_stride(stages)):
        dropped.remove(frame_number)
    kept = {name: version for name, version in recipe.baselines.items() if BASELINES[name].compute not in dropped}
    return recipe.model_copy(update={"baselines": kept})


def _clips_have_a_stride(stages: Stages) -> bool:
    """Return whether each imported clip starts at a known frame. Segments are spread over a video of any length."""
    from features.pipeline.state.dataset.clip_imports import resolved_imports  # lazy: few datasets need it

    recipes = resolved_imports(stages)
    return bool(recipes) and not any(recipe.layout == "segments" or recipe.counts == "spread" for recipe in recipes)


def all_test_videos_annotated(videos: Sequence[Video]) -> bool:
    """Return whether there are test videos and the dataset lists all of them with an annotation."""
    test_videos = [video for video in videos if video.split in EVALUATED_SPLITS]
    return bool(test_videos) and all(video._listed_annotation is not None for video in test_videos)


def needs_test_annotations(stage: ModelStage) -> bool:
    """Return whether a model trains on the test videos' annotations, which a run derives if the dataset omits them."""
    return stage.recipe.taught in ("videos", "frames") and "test" in stage.recipe.trains_on


def evaluated_features(recipe: EvaluationRecipe, stages: Stages) -> list[str]:
    """Return the features that the baselines and models read."""
    return list(dict.fromkeys([*recipe.reads, *(name for stage in stages.models for name in stage.reads.values())]))


def select_baselines(
    recipe: EvaluationRecipe, stages: Stages, test: Sequence[int], labelled: Sequence[int]
) -> tuple[list[str], Sequence[int]]:
    """Return the baselines to compute, and for which rows. Without a model, the report plots one for every video."""
    names = list(recipe.baselines)
    if stages.models:
        return (names if labelled else []), labelled
    return (names if labelled else names[:1]), test


def merges_training(config: Config) -> bool:
    """Return whether a protocol of the config also evaluates the training videos."""
    return any(protocol.merges for protocol in find_protocols(config.protocols))


def merged_stages(config: Config, stages: Stages) -> list[ModelStage]:
    """Return the models that such a protocol evaluates: those that score the training videos."""
    return [stage for stage in stages.models if "train" in stage.recipe.scores_on and merges_training(config)]


def merged_features(recipe: EvaluationRecipe, config: Config, stages: Stages) -> list[str]:
    """Return the features that such a protocol needs of the training videos."""
    read = [name for stage in merged_stages(config, stages) for name in stage.reads.values()]
    return list(dict.fromkeys([*recipe.reads, *read])) if read else []
