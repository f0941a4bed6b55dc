"""Helpers that train and score a model into a store."""

from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from features.extract.feature import Machine
from features.models.base import Features, ModelRecipe
from features.store.artifact import Artifact
from features.store.store import Store

CPU = Machine()


class Stop(Exception):
    """Raised to interrupt training."""


def train(
    store: Store,
    key: str,
    recipe: ModelRecipe,
    videos: Sequence[Features],
    resume: Path,
    stop_after: int | None = None,
    machine: Machine = CPU,
) -> Artifact:
    """Train under the key `key * 64`. Raises Stop once `stop_after` epochs or steps have been reported."""
    resume.mkdir(exist_ok=True)
    lines: list[str] = []

    def say(line: str) -> None:
        lines.append(line)
        if stop_after is not None and sum("epoch" in line or "step" in line for line in lines) == stop_after:
            raise Stop

    with store.create("model", key * 64, recipe=recipe, inputs={}) as out:
        recipe.load(machine).train(videos, out, resume, say)
    return store.open("model", key * 64)


def score(
    store: Store, key: str, trained: Artifact, recipe: ModelRecipe, videos: Sequence[Features], machine: Machine = CPU
) -> Artifact:
    """Score under the key `key * 64`."""
    with store.create("scores", key * 64, recipe=recipe, inputs={}) as out:
        recipe.load(machine).score(trained, videos, out, lambda line: None)
    return store.open("scores", key * 64)


def score_arrays(trained: Artifact, recipe: ModelRecipe, videos: Sequence[Features]) -> dict[str, np.ndarray]:
    """Score into a new store, and return all arrays by name."""
    with TemporaryDirectory() as folder, score(Store(folder, create=True), "b", trained, recipe, videos) as scores:
        return {name: scores[name][:] for name in scores.names}


def assert_equal(one: Artifact, other: Artifact) -> None:
    assert one.names == other.names
    for name in one.names:
        np.testing.assert_array_equal(one[name][:], other[name][:], err_msg=name)
