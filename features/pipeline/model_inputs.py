"""The features and metadata of a run's videos, in the form that models get."""

from collections.abc import Mapping
from functools import partial

from features.config.stages import ModelStage
from features.models.base import Features
from features.pipeline.ground_truth import load_ground_truth
from features.pipeline.run import Run


def open_features(run: Run, row: int, stage: ModelStage, taught: bool = False) -> Features:
    """Open a video's features. With `taught`, include the part of the annotation that this model may see."""
    keys = {kind: run.keys[name][row] for kind, name in stage.reads.items()}

    def open_kind(keys: Mapping[str, str], kind: str) -> object:
        return run.store.open(kind, keys[kind])

    height, width = run.size(row)
    return Features(
        source=run.videos.digests[row],
        frames=run.frames(row),
        height=height,
        width=width,
        split=run.videos[row].split,
        annotation=run.annotation(stage, row) if taught else None,
        truth=load_ground_truth(run, row) if taught and stage.recipe.taught == "pixels" else None,
        open=partial(open_kind, keys),  # type: ignore[arg-type]
        id=run.videos[row].id,
        clock=partial(run.seconds, row),
        began=run.began(stage, row),
    )
