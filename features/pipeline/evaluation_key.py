"""The key of an evaluation. It depends on protocols, baselines, the features that they read, and the labels."""

from collections.abc import Sequence

from features.config.event_labeler import namer
from features.config.schema import Config
from features.config.stages import Stages
from features.datasets.base import Video
from features.errors import ConfigError
from features.evaluate.protocols import EvaluationRecipe
from features.evaluate.protocols import evaluation_recipe as recipe_of
from features.pipeline.run import Run, Selection
from features.store.digest import artifact_key, digest

JUDGED = ("test",)


def evaluation_recipe(config: Config, stages: Stages, videos: Sequence[Video]) -> EvaluationRecipe:
    """The recipe of the config's evaluation.

    Raises ConfigError for an unknown protocol, and for a model with the name of a baseline.
    """
    recipe = recipe_of(config.protocols, stages.features, annotated(videos))
    for stage in stages.models:
        if stage.label in recipe.beside:
            raise ConfigError(f"a model is called {stage.label!r} as a baseline is; give it another 'label'")
    return recipe


def annotated(videos: Sequence[Video]) -> bool:
    """True if every test video has an annotation."""
    judged = [video for video in videos if video.split in JUDGED]
    return bool(judged) and all(video.annotation is not None for video in judged)


def judged_features(recipe: EvaluationRecipe, stages: Stages) -> list[str]:
    """The features that baselines and models read."""
    return list(dict.fromkeys([*recipe.reads, *(name for stage in stages.models for name in stage.reads.values())]))


def judged_videos(recipe: EvaluationRecipe, run: Run) -> Selection:
    """The test videos that the baselines and all models can score, and those that failed."""
    return run.select(judged_features(recipe, run.stages), JUDGED)


def evaluation_inputs(recipe: EvaluationRecipe, run: Run) -> dict[str, list[str]]:
    """Role -> keys and digests of everything that an evaluation depends on.

    Labels, classes and cameras are hashed together with the digests of their videos, and the names of models with
    their scores. A key sorts its inputs, so without this it would stay the same if two videos or two models swap their
    names.
    """
    rows = judged_videos(recipe, run).used
    videos, sources = [run.videos[row] for row in rows], [run.videos.digests[row] for row in rows]
    named, by_camera = list(classes(videos).values()), cameras(videos)
    return {
        "sources": sources,
        "scores": [run.scores_key(stage) for stage in run.stages.models],
        "models": [digest("models", [[stage.label, run.scores_key(stage)] for stage in run.stages.models])],
        "labels": [digest("labels", [run.dataset.labels_digest([video.id for video in videos]), sources])],
        **({"classes": [digest("classes", [named, sources])]} if annotated(run.videos.listed) else {}),
        **({"cameras": [digest("cameras", [list(by_camera.values()), sources])]} if by_camera else {}),
        **{kind: [run.keys[kind][row] for row in rows] for kind in recipe.reads},
    }


def classes(videos: Sequence[Video]) -> dict[str, str]:
    """Video id -> the class of its anomaly, or `normal`; only for annotated videos."""
    return {video.id: video.annotation.category for video in videos if video.annotation}


def cameras(videos: Sequence[Video]) -> dict[str, str]:
    """Video id -> the camera that made it; empty unless that is known of all, and there are several cameras."""
    found = {video.id: video.camera for video in videos}
    return found if len(set(found.values())) > 1 and all(found.values()) else {}


def evaluation_key(run: Run) -> str:
    """The key of a run's evaluation."""
    recipe = evaluation_recipe(run.config, run.stages, run.videos.listed)
    inputs = evaluation_inputs(recipe, run)
    return artifact_key(recipe.digest, [entry for listed in inputs.values() for entry in listed])


def report_digest(run: Run) -> str:
    """The digest of what a report shows: the evaluation, which features the videos have, and who names things."""
    detector = namer(run.config)
    names = detector.digest if detector else digest("names", run.config.names) if run.config.names else ""
    recipes = [recipe.digest for recipe in run.stages.features.values()]
    skipped = digest("skipped", dict(run.stages.skipped))
    return artifact_key(evaluation_key(run), filter(None, [*recipes, names, skipped, *run.videos.digests]))
