"""A small store with the flow of two videos, for CLI tests."""

import numpy as np

from features.recipe import Recipe
from features.store.arrays.specs import ArraySpec
from features.store.store import Store


class Dis(Recipe):
    """A recipe with one parameter."""

    kind = "flow"
    backend = "dis"

    iterations: int = 12


FIRST, SECOND, MISSING, FAILED = "11" * 32, "22" * 32, "33" * 32, "44" * 32


def put(store: Store, key: str, recipe: Recipe, source: str) -> None:
    with store.create("flow", key, recipe=recipe, inputs={"source": source}, names=[f"Test/{source}"]) as out:
        out.add(ArraySpec("flow", "int16", (2, 4, 4), scale_factor=1 / 64, units="pixel"))
        out.append("flow", np.full((3, 2, 4, 4), 64, np.int16))
        out.note(pairs=3)
