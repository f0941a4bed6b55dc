"""How an artifact's recipe and inputs differ from those of the most similar artifact."""

from pathlib import Path

import pytest

from features.recipe import Recipe, Weights
from features.store.inspection.recipe_diff import RecipeComparison, compare_with_nearest, diff_metadata
from features.store.store import Store
from tests.store.engine.mocks import Smooth, key_of, put


class Network(Recipe):
    """A recipe that contains weights and another recipe."""

    kind = "flow"
    backend = "network"

    weights: Weights
    smooth: Smooth = Smooth()


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path, create=True)


def explain(store: Store, key: str, kind: str = "flow") -> RecipeComparison:
    return compare_with_nearest(store, kind, key)


def test_a_changed_parameter_is_named(store: Store) -> None:
    put(store, key_of(1), recipe=Smooth(iterations=12))
    put(store, key_of(2), recipe=Smooth(iterations=20))
    comparison = explain(store, key_of(2))
    assert comparison.kin is not None and comparison.kin.key == key_of(1)
    assert [str(difference) for difference in comparison.differences] == ["parameters.iterations: 12 -> 20"]


def test_a_changed_input_is_named_by_its_role(store: Store) -> None:
    put(store, key_of(1), inputs={"source": key_of("a"), "boxes": key_of("b")})
    put(store, key_of(2), inputs={"source": key_of("c"), "boxes": key_of("b")})
    [difference] = explain(store, key_of(2)).differences
    assert str(difference) == f"inputs.source: {key_of('a')[:12]} -> {key_of('c')[:12]}"


def test_nearest_artifact_has_the_fewest_differences(store: Store) -> None:
    put(store, key_of("far"), recipe=Smooth(iterations=1, size=(1, 1)), inputs={"source": key_of("x")})
    put(store, key_of("near"), recipe=Smooth(iterations=1), inputs={"source": key_of("a")})
    put(store, key_of("this"), recipe=Smooth(iterations=2), inputs={"source": key_of("a")})
    comparison = explain(store, key_of("this"))
    assert (comparison.kin and comparison.kin.key, comparison.compared, comparison.others) == (key_of("near"), 2, 2)


def test_ties_prefer_an_artifact_of_the_same_video(store: Store) -> None:
    for name in ("b", "a", "c"):
        put(store, key_of(name), recipe=Smooth(iterations=ord(name)), names=[name if name != "c" else "a"])
    comparison = explain(store, key_of("c"))
    assert comparison.kin is not None and comparison.kin.key == key_of("a")


def test_other_kinds_are_not_compared(store: Store) -> None:
    put(store, key_of(1), kind="boxes")
    put(store, key_of(2))
    comparison = explain(store, key_of(2))
    assert (comparison.kin, comparison.differences, comparison.others) == (None, (), 0)


def test_weights_and_nested_recipes_are_named_by_path() -> None:
    one = Network(weights=Weights(name="old.pth", sha256=key_of(1)))
    two = Network(weights=Weights(name="old.pth", sha256=key_of(2)), smooth=Smooth(iterations=3))
    before, after = ({"recipe": recipe.content(), "inputs": {}} for recipe in (one, two))
    assert [difference.path for difference in diff_metadata(before, after)] == [
        "parameters.weights.sha256",
        "parameters.smooth.parameters.iterations",
    ]


def test_input_order_is_not_a_difference() -> None:
    a, b, c = key_of("a"), key_of("b"), key_of("c")
    before = {"recipe": {}, "inputs": {"cubes": [a, b]}}
    assert diff_metadata(before, {"recipe": {}, "inputs": {"cubes": [b, a]}}) == ()
    added = diff_metadata(before, {"recipe": {}, "inputs": {"cubes": [b, a, c]}})
    assert [str(difference) for difference in added] == [f"inputs.cubes[{c[:12]}]: (absent) -> {c[:12]}"]


def test_damaged_artifacts_are_skipped(store: Store) -> None:
    put(store, key_of(1))
    put(store, key_of(2))
    path = store.find("flow", key_of(1))
    assert path is not None
    path.write_bytes(path.read_bytes()[:100])
    assert explain(store, key_of(2)).kin is None
