"""The choice of the model whose scores colour the skeletons."""

from features.evaluate.scores import Scores
from features.exchange.view.videos import scoring_models, select_scores
from features.store.library import Library


def select_pose_scores(library: Library, dataset: str, video: str, model: str | None) -> str:
    """Like `select_scores`, but prefer the first model whose scores have track IDs."""
    candidates = [] if model else scoring_models(library, dataset, video)
    for name in candidates:
        with library.read_named(name, "scores") as artifact:
            if Scores(artifact).identified:
                return name
    return select_scores(library, dataset, video, model)
