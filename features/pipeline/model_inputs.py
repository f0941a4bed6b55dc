"""The features and metadata of a run's videos, in the form that models get."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import chdir
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

import numpy as np

from features.config.stages import ModelStage
from features.models.base import Features, FrameTruth
from features.pipeline._training.validation_videos import as_validation_video
from features.pipeline.ground_truth import load_ground_truth
from features.pipeline.run import Run
from features.store.artifact import Artifact
from features.store.store import Store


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
        truth=_portable(load_ground_truth(run, row)) if taught and stage.recipe.taught == "pixels" else None,
        open=partial(_open_feature, _anchored(run.store, Path.cwd()), keys),
        id=run.videos[row].id,
        clock=_Lazy(partial(run.seconds, row)),
        began=run.began(stage, row),
    )


def _open_validation_video(run: Run, row: int, stage: ModelStage) -> Features:
    """Open a validation video's features, with all its labels, whatever the model's supervision."""
    category = annotation.category if (annotation := run.videos[row].annotation) else ""
    return as_validation_video(open_features(run, row, stage), category, _portable(load_ground_truth(run, row)))


def _open_feature(store: Store, keys: Mapping[str, str], kind: str) -> Artifact:
    return store.open(kind, keys[kind])


@lru_cache(maxsize=1)
def _anchored(store: Store, folder: Path) -> Store:
    """Return the same store with absolute paths."""
    return Store(folder / store.path, store.format, others=[folder / other.path for other in store.others])


@dataclass(frozen=True)
class _Lazy:
    """A function that needs the run and its working folder. It is pickled as its result."""

    function: Callable[[], Any]
    folder: Path = field(default_factory=Path.cwd)

    def __call__(self) -> Any:
        if self.folder == Path.cwd():
            return self.function()
        with chdir(self.folder):
            result = self.function()
            return iter(list(result)) if isinstance(result, Iterator) else result

    def __reduce__(self) -> Any:
        result = self()
        return (partial, (iter, list(result))) if isinstance(result, Iterator) else (partial, (np.array, result))


def _portable(truth: FrameTruth) -> FrameTruth:
    return replace(truth, masks=truth.masks and _Lazy(truth.masks))
