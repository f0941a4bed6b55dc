"""An artifact whose rows a test writes itself."""

from features.recipe import Recipe
from features.store.store import Store

POSES, LABELS = "1" * 64, "2" * 64


class MockRecipe(Recipe):
    kind = "poses"
    backend = "made"


def stored(folder, kind, write, file_format="zarr"):
    store = Store(folder / "store", create=True, format=file_format)
    with store.create(kind, POSES, recipe=MockRecipe(), inputs={}) as out:
        write(out)
    return store.open(kind, POSES)
