"""`features match` verifies that the keys and values of a feature set match its stated recipe."""

from features.recipe import Recipe
from features.store.digest import artifact_key
from features.store.manifest import Manifest
from features.store.store import Store
from tests.support.commands import Run
from tests.support.sample_store import Dis, put


def key_of(recipe: Recipe) -> str:
    return artifact_key(recipe.digest, ["a"])


def test_set_with_a_wrong_recipe_is_detected(features: Run, store: Store) -> None:
    code, out, _ = features("match", store.path)
    assert (code, out.count("the key does not match the recipe and inputs")) == (1, 2)


def test_set_with_the_correct_recipe_passes(features: Run, store: Store) -> None:
    put(store, key_of(Dis()), Dis(), "a")
    source = "a" * 64
    store.write_manifest(
        "mine", Manifest("mine", "ann", "/p", 1.0, {"x": {"v": source}}, {"x": {"flow": {source: key_of(Dis())}}})
    )
    code, out, _ = features("match", store.path)
    assert code == 0 and "x/flow, 1 video: dis, version 1: iterations 12" in out and "1 artifact: keys" in out
