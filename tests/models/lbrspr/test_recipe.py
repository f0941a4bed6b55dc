"""Recipes of LBR-SPR from config entries."""

from typing import Any

import pytest

from features.errors import ConfigError
from features.extract.cubes.recipe import CubesRecipe
from features.extract.feature import Machine
from features.models.lbrspr.recipe import LbrsprRecipe
from features.recipe import Context, Recipe


def make_cubes(flow: str | None = "flow", patch: int = 32) -> Recipe:
    return CubesRecipe.model_construct(flow=flow, patch=patch)


def make_context(cubes: Recipe, dataset: str) -> Context:
    return Context(dataset, (), {"cubes": cubes})


@pytest.mark.parametrize(
    ("dataset", "shrink_rate", "blocks", "w_raw"),
    [
        ("ucsdped1", 0.0001, (4, 1), 0.5),
        ("ucsdped2", 0.005, (1, 1), 0.5),
        ("avenue", 0.0001, (1, 1), 0.5),
        ("shanghaitech", 0.005, (1, 1), 0.1),
        ("plaza", 0.005, (1, 1), 0.5),
    ],
)
def test_dataset_selects_the_reference_settings(
    dataset: str, shrink_rate: float, blocks: tuple[int, int], w_raw: float
) -> None:
    recipe = LbrsprRecipe.resolve({"name": "lbrspr"}, make_context(make_cubes(), dataset))
    assert (recipe.shrink_rate, recipe.blocks, recipe.w_raw) == (shrink_rate, blocks, w_raw)
    assert (recipe.epochs, recipe.batch, recipe.warmup, recipe.self_paced) == (30, 256, 5, "mixture")


def test_config_overrides_the_preset() -> None:
    recipe = LbrsprRecipe.resolve(
        {"name": "lbrspr", "label": "mine", "blocks": [2, 2]}, make_context(make_cubes(), "ucsdped1")
    )
    assert recipe.blocks == (2, 2)


def test_flow_is_used_where_the_cubes_have_it() -> None:
    assert LbrsprRecipe.resolve({}, make_context(make_cubes(), "ucsdped2")).use_flow
    assert not LbrsprRecipe.resolve({}, make_context(make_cubes(flow=None), "ucsdped2")).use_flow


@pytest.mark.parametrize(
    ("entry", "cubes", "message"),
    [
        ({"epoch": 3}, make_cubes(), "no parameter 'epoch' .*'epochs'"),
        ({"mode": "train"}, make_cubes(), "mode"),
        ({"epochs": 0}, make_cubes(), "epochs"),
        ({"use_flow": True}, make_cubes(flow=None), "the cubes have no flow"),
        ({}, make_cubes(patch=64), "cubes of 5 frames and 32x32 pixels"),
    ],
)
def test_invalid_entries_are_rejected(entry: dict[str, Any], cubes: Recipe, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        LbrsprRecipe.resolve(entry, make_context(cubes, "ucsdped2"))


@pytest.mark.parametrize(("mode", "splits"), [("test", ("test",)), ("merge", ("train", "test"))])
def test_mode_selects_the_training_and_scoring_splits(mode: str, splits: tuple[str, ...]) -> None:
    recipe = LbrsprRecipe.model_validate({"mode": mode})
    assert recipe.trains_on == recipe.scores_on == splits
    assert recipe.reads == ("cubes",)


def test_modes_have_different_keys() -> None:
    assert LbrsprRecipe(mode="test").digest != LbrsprRecipe(mode="merge").digest


def test_device_and_threads_are_not_part_of_the_recipe() -> None:
    recipe = LbrsprRecipe()
    assert recipe.load(Machine("cpu")).recipe.digest == recipe.digest
