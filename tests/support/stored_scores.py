"""A `scores` artifact with given curves and statistics, in which one object is too fast in every frame."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import numpy as np

from features.evaluate.scores import Scores
from features.extract.frames.recipe import FramesRecipe
from features.models.scores import ScoresWriter
from features.store.store import Store

FPS, THRESHOLD, KEY = 10, 8.0, "5" * 64
BOX = (10.0, 20.0, 30.0, 40.0)


def curve(frames: int, *highs: tuple[int, int, float]) -> np.ndarray:
    """Return scores of 1 with higher intervals, each given as (start frame, stop frame, score)."""
    scores = np.ones(frames)
    for start, stop, high in highs:
        scores[start:stop] = high
    return scores


@contextmanager
def stored_scores(folder: Path, curves: Mapping[str, np.ndarray], **statistics: Any) -> Iterator[Scores]:
    """Store and open the scores of these sources, with a threshold from an hour of normal footage."""
    store = Store(folder / "store", create=True)
    threshold = {"quantile": 0.99, "value": THRESHOLD, "per_hour": 1.0, "hours": 1.0, "estimated": True}
    with store.create("scores", KEY, recipe=FramesRecipe(), inputs={}) as out:
        writer = ScoresWriter(out, reasons=("too fast",), times=True)
        for source, scores in curves.items():
            objects = np.array([[frame, *BOX, score] for frame, score in enumerate(scores)])
            writer.video(source, scores, objects, reasons=scores[:, None], times=np.full(len(scores), 3.0))
        writer.close()
        out.note(**{"threshold": threshold, **statistics})
    with store.open("scores", KEY) as artifact:
        yield Scores(artifact)
