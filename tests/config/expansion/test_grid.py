"""`grid` in a model or a feature: its expansion, its errors, and code that has an option of that name."""

from typing import ClassVar

import pytest

from features import registry
from features.config.expansion.grid import large_grid_notices
from features.config.files.yaml_loader import parse_yaml
from features.config.resolve import resolve
from features.config.schema import load_config, read_config
from features.config.stages import Stages
from features.errors import ConfigError
from features.models.base import ModelRecipe
from features.models.user_model import recipe as user_recipe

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
        "import matplotlib.pyplot as plt\nclass Idea:\n    def __init__(self, **options): plt.grid(True)",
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
    assert labels[0] == "m,path=.._a_b,sizes=1_2,mode=value1"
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
        ({"grid": {"sample_size": list(range(1, 1001))}, "seeds": list(range(100))}, "100,000 models"),
    ],
)
def test_an_invalid_grid_gets_one_line(entry, message):
    with pytest.raises(ConfigError, match=message) as raised:
        stages_of({"name": "arnet", **entry})
    assert "\n" not in str(raised.value)


def cube_stages(*models, **features):
    return stages_of(*models, features={"flow": "dis", "boxes": "motion", "cubes": "lbrspr", **CLIPS, **features})


def test_a_feature_grid_equals_its_list_and_names_only_the_models_that_depend_on_it():
    models = {"name": "lbrspr", "seeds": [0, 1]}, "arnet"
    grid = cube_stages(*models, cubes={"preset": "lbrspr", "grid": {"border": ["hard", "elastic"]}})
    listed = cube_stages(
        *models, cubes=["lbrspr", {"preset": "lbrspr", "border": "elastic", "label": "border_elastic"}]
    )
    assert grid.recipes == listed.recipes and Stages.unfrozen(grid.frozen()).models == grid.models
    assert [(stage.label, stage.grid) for stage in grid.models[::2]] == [
        ("lbrspr,cubes.border=hard 0", "lbrspr"),
        ("lbrspr,cubes.border=elastic 0", "lbrspr"),
        ("arnet", ""),
    ]
    assert [stage.label for stage in listed.models[::2]] == ["lbrspr 0", "lbrspr-border_elastic 0", "arnet"]
    for stages in (grid, listed):
        assert [stage.feature_options for stage in stages.models[::2]] == [
            {"cubes.border": "hard"},
            {"cubes.border": "elastic"},
            {},
        ]


def test_grids_and_lists_multiply_through_the_inputs():
    stages = cube_stages(
        {"name": "lbrspr", "grid": {"epochs": [1]}},
        flow=["dis", {"backend": "dis", "label": "quick", "grid": {"quality": ["fast", "ultrafast"]}}],
        boxes={"preset": "motion", "grid": {"motion.threshold": [10, 20]}},
    )
    assert len({stage.reads["cubes"] for stage in stages.models}) == len(stages.models) == 6
    assert stages.models[-1].label == "lbrspr-quick,flow.quality=ultrafast,boxes.motion.threshold=20,epochs=1"
    assert stages.models[0].feature_options == {"flow.quality": "medium", "boxes.motion.threshold": 10}


def test_own_functions_can_be_varied_and_keep_an_option_named_grid(tmp_path):
    (tmp_path / "idea.py").write_text("def a(clips, **options): pass\ndef b(clips, grid=None): pass")
    (tmp_path / "idea.yaml").write_text("features: {clips: {grid: {backend: [idea.py:a, idea.py:b]}}}\nmodels: arnet")
    last = resolve(load_config(tmp_path / "idea.yaml"), "plaza").models[1]
    assert (last.label, last.feature_options) == ("arnet,clips.backend=idea.py_b", {"clips.backend": "idea.py:b"})
    for name, grid, variants in (("a", {"k": [1, 2]}, 2), ("a", 4, 1), ("b", {"k": [1, 2]}, 1)):
        clips = {"backend": f"{tmp_path}/idea.py:{name}", "grid": grid}
        assert len(stages_of("arnet", features={"clips": clips}).models) == variants


@pytest.mark.parametrize(
    ("features", "message"),
    [
        ({"cubes": {"grid": {"patch": 8}}}, "feature cubes: 'patch' in 'grid' is 8"),
        ({"cubes": {"grid": {"pach": [8, 16]}}}, "pach.*patch"),
        ({"frames": {"grid": {"every": [1, 2]}}}, "'frames' cannot have variants"),
        ({"boxes": {"detector": "yolo", "grid": {"detector.size": [1]}}}, "set 'detector' to a mapping"),
        ({"cubes": {"grid": {"border": ["hard", "elastic"]}}}, "1,002 models"),
    ],
)
def test_an_invalid_feature_grid_gets_one_line(features, message):
    with pytest.raises(ConfigError, match=message) as raised:
        cube_stages({"name": "lbrspr", "seeds": list(range(501 if "models" in message else 1))}, **features)
    assert "\n" not in str(raised.value)


def test_a_released_grid_that_its_seeds_take_over_the_limit_still_resolves_with_a_notice():
    models = stages_of({"name": "arnet", "grid": {"sample_size": list(range(1, 202))}, "seeds": list(range(5))}).models
    (notice,) = large_grid_notices(model.grid for model in models)
    assert notice.startswith("arnet: its grid and seeds give 1,005 models")
    assert not large_grid_notices(model.grid for model in models[:1000])


@pytest.mark.integration
@pytest.mark.parametrize("fused", [False, True])
def test_too_many_own_models_are_rejected_before_each_is_parsed(tmp_path, monkeypatch, fused):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.py").write_text(
        "def embed(clips, n=0): pass\nclass M:\n reads = 'clips'\n def __init__(self, k): pass\n"
        " def fit(self, videos): pass\n def score(self, state, video): pass"
    )
    calls, read = [], user_recipe.read_source
    monkeypatch.setattr(user_recipe, "read_source", lambda *given: calls.append(given) or read(*given))
    model, clips = {"name": "a.py:M", "grid": {"k": list(range(100))}}, {"backend": "a.py:embed"}
    models = [model, model | {"label": "n"}, {"name": "fusion", "of": {"m": 1, "n": 1}}] if fused else [model]
    clips |= {} if fused else {"grid": {"n": list(range(100))}}
    with pytest.raises(ConfigError, match="models or more; list values for at most 1,000"):
        resolve(read_config({"features": {"clips": clips}, "models": models}), "folder")
    assert len(calls) < 30


@pytest.mark.parametrize(
    "clips",
    [
        {"backend": "import", "grid": {"provenance": ["rgb", "flow"]}},
        ["import", {"backend": "import", "provenance": "flow", "label": "flow"}],
    ],
)
def test_one_folder_cannot_have_two_provenances(clips):
    with pytest.raises(ConfigError, match="would read the same files"):
        stages_of("arnet", features={"clips": clips})
