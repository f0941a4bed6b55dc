"""`grid` in a model's entry: its expansion, its errors, and models that have an option of that name."""

from typing import ClassVar

import pytest

from features import registry
from features.config.resolve import resolve
from features.config.schema import read_config
from features.config.stages import Stages
from features.config.yaml_loader import parse_yaml
from features.errors import ConfigError
from features.models.base import ModelRecipe

CLIPS = {"clips": {"backend": "import", "provenance": "arnet-segments"}}
METHODS = """
    reads = ("clips",)
    def fit(self, videos): pass
    def score(self, state, video): pass
"""


def stages_of(*models, features=CLIPS):
    return resolve(read_config({"features": features, "models": list(models)}), "plaza")


def own_class(tmp_path, head):
    (tmp_path / "idea.py").write_text(f"from dataclasses import dataclass\n{head}{METHODS}")
    return f"{tmp_path}/idea.py:Idea"


def test_every_combination_gets_every_seed_and_the_key_of_the_model_written_out():
    entry = parse_yaml("{name: arnet, seeds: [0, 1], grid: {learning_rate: [1e-4, 1e-3], sample_size: [1, 3]}}")
    points = [(rate, size, seed) for rate in (0.0001, 0.001) for size in (1, 3) for seed in (0, 1)]
    models = stages_of(entry).models
    assert [stage.label for stage in models] == [
        "arnet,learning_rate={},sample_size={} {}".format(*point) for point in points
    ]
    for stage, (rate, size, seed) in zip(models, points, strict=True):
        (written,) = stages_of({"name": "arnet", "learning_rate": rate, "sample_size": size, "seed": seed}).models
        assert (stage.recipe.digest, stage.grid, written.grid) == (written.recipe.digest, "arnet", "")


def test_a_plan_keeps_the_grid():
    stages = stages_of({"name": "arnet", "grid": {"sample_size": [1, 3]}}, "rtfm")
    assert [stage.grid for stage in Stages.unfrozen(stages.frozen()).models] == ["arnet", "arnet", ""]
    assert "grids" not in stages_of("rtfm").frozen()


@pytest.mark.parametrize(
    "head",
    [
        "class Idea:\n    def __init__(self, lr, sizes): pass",
        "class Idea:\n    def __init__(self, **options): grid = None",
        "@dataclass\nclass Idea:\n    lr: float\n    sizes: list",
    ],
)
def test_an_own_class_gets_numbers_and_lists_outside_the_grid_stay_options(tmp_path, head):
    name = own_class(tmp_path, head)
    models = stages_of({"name": name, "sizes": [4, 2], "grid": parse_yaml("lr: [1e-4, 0.5]")}).models
    assert [stage.recipe.options for stage in models] == [{"lr": 0.0001, "sizes": [4, 2]}, {"lr": 0.5, "sizes": [4, 2]}]
    assert models[0].recipe.digest == stages_of({"name": name, "lr": 0.0001, "sizes": [4, 2]}).models[0].recipe.digest


@pytest.mark.parametrize("grid", [4, [2, 3], {"rows": 2}, {"C": [1, 10]}])
@pytest.mark.parametrize(
    "head",
    [
        "class Idea:\n    def __init__(self, grid=None): pass",
        "class Base:\n    def __init__(self, *, grid): pass\nclass Idea(Base):",
        "class Idea:\n    def __init__(self, **options): self.cells = options['grid']",
        "class Idea:\n    def __init__(self, **options): vars(self).update(options); print(self.grid)",
        "@dataclass\nclass Idea:\n    grid: object",
    ],
)
def test_an_own_class_keeps_its_option_named_grid(tmp_path, head, grid):
    (stage,) = stages_of({"name": own_class(tmp_path, head), "grid": grid}).models
    assert (stage.recipe.options, stage.grid) == ({"grid": grid}, "")


class Plain(ModelRecipe):
    backend: ClassVar[str] = "plug"
    reads: ClassVar[tuple[str, ...]] = ("clips",)
    k: int = 1


class WithGrid(Plain):
    grid: dict[str, list[int]] | int = 1


class Renaming(Plain):
    @classmethod
    def resolve(cls, choice, context):
        return cls(k=len(choice.get("grid", {}).get("k", [0])))


@pytest.mark.parametrize(("recipe", "values"), [(Plain, [5, 6]), (WithGrid, [1]), (Renaming, [2])])
def test_a_plug_in_has_a_grid_unless_it_reads_that_option(monkeypatch, recipe, values):
    monkeypatch.setitem(registry.BUILTIN["model"], "plug", f"{__name__}:{recipe.__name__}")
    assert [stage.recipe.k for stage in stages_of({"name": "plug", "grid": {"k": [5, 6]}}).models] == values


def test_labels_are_distinct_and_safe_as_file_names(tmp_path):
    name = own_class(tmp_path, "class Idea:\n    def __init__(self, **options): pass")
    grid = {"path": ["../a/b", "c d"], "sizes": [[1, 2], {"a": None}], "mode": ["A", "a", ""]}
    labels = [stage.label for stage in stages_of({"name": name, "label": "m", "grid": grid}).models]
    assert labels[0] == "m,path=.._a_b,sizes=1_2,mode=no1"
    assert len({label.casefold() for label in labels}) == 12 and not set("/\\ :*?\"'") & set("".join(labels))


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ({"grid": [1, 2]}, "'grid' is .1, 2., expected a list of values for each option"),
        ({"grid": {}}, "expected a list of values for each option"),
        ({"grid": {"sample_size": 3}}, "'sample_size' in 'grid' is 3, expected a list"),
        ({"grid": {"sample_size": []}}, "expected a list of values"),
        ({"grid": {"learning_rate": ["1e-3", 0.001]}}, "lists a value twice"),
        ({"grid": {"sample_size": [1]}, "sample_size": 2}, "set both in 'grid' and beside it"),
        ({"grid": {"seed": [0, 1]}}, r"set seeds: \[0, 1, 2\] beside it"),
        ({"grid": {"sample_sise": [1, 2]}}, "sample_sise.*sample_size"),
        ({"grid": {"sample_size": [1, 0]}}, "sample_size"),
        ({"grid": {"sample_size": list(range(40)), "snapshots": list(range(40))}}, "1,600 combinations"),
    ],
)
def test_an_invalid_grid_gets_one_line(entry, message):
    with pytest.raises(ConfigError, match=message) as raised:
        stages_of({"name": "arnet", **entry})
    assert "\n" not in str(raised.value)
