"""Stored recipes show the backends that a config names."""

import pytest

from features.cli.provenance import format_recipe_line
from features.config.resolve import resolve
from features.config.schema import read_config
from features.pipeline.state.backend_names import own_backends
from features.store.inspection.backend_names import backend_name, with_backend_names

FEATURES = {
    "flow": "dis",
    "boxes": "motion",
    "cubes": "lbrspr",
    "motion": {},
    "poses": {"backend": "import", "provenance": "my own"},
    "tracks": "bytetrack",
    "clips": {"backend": "import", "provenance": "my own"},
}


@pytest.fixture(scope="module")
def recipes():
    return resolve(read_config({"dataset": "folder", "features": FEATURES, "models": []}), "folder").features


def test_each_feature_has_the_backends_that_the_report_shows(recipes):
    names = {name: backend_name(recipe.frozen()) for name, recipe in recipes.items()}
    assert names == {name: " + ".join(each.backend for each in own_backends(recipes[name])) for name in recipes}
    assert (names["poses"], names["tracks"]) == ("import", "bytetrack")


def test_nested_recipes_are_named_too(recipes):
    tracks = recipes["tracks"].frozen()
    assert not [
        name for name in ("persons", "rows", "merge") if f"'backend': '{name}'" in str(with_backend_names(tracks))
    ]
    assert format_recipe_line(tracks).startswith("bytetrack, version")
