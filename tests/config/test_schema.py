from pathlib import Path

import pytest

from features.config.resolve import resolve
from features.config.schema import load_config, read_config
from features.errors import ConfigError
from features.extract.pretrained.missing import can_download, missing_weights
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.planning.run_loader import open_dataset
from tests.support.shipped import demo_config, shipped_configs


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"datset": "plaza"}, "did you mean 'dataset'"),
        ({"dataset": "plazza"}, "did you mean 'plaza'"),
        ({"features": {"flwo": "dis"}}, "did you mean 'flow'"),
        ({"models": [{"name": "lbrsrp"}]}, "did you mean 'lbrspr'"),
        ({"format": "zip"}, "config key 'format'"),
        ({"batch": 0}, "config key 'batch'"),
        ({"batch": "many"}, "found 'many'"),
        ({"retry": "everything"}, "config key 'retry'"),
        ({"only": {"plasa": {}}}, "unknown dataset 'plasa' .did you mean 'plaza'"),
        ({"only": {"plaza": {"feature": {}}}}, "key 'only.plaza.feature': unknown name .did you mean 'features'"),
        ({"models": [{"epochs": 3}]}, "{'epochs': 3} has no name; available: .*lbrspr, .*arnet"),
        ({"dataset": [1]}, r"config key 'dataset': expected text or a mapping; found \[1\]"),
        ({"dataset": {"name": "folder", "as": "a/b"}}, "key 'dataset': 'as' is 'a/b'; expected a name without slashes"),
        ({"dataset": {"name": "folder", "as": 7}}, "key 'dataset': 'as' is 7; expected a name"),
        ({"dataset": {"name": "folder", "root": "/videos"}}, "'root' is a top-level key; put it next to 'dataset'"),
        ({"features": {"flow": 3}}, "config key 'features.flow': expected text or a mapping or a list; found 3"),
        ({"models": 3}, "config key 'models': expected a list; found 3"),
        ({"device": "gpu"}, "config key 'device': expected auto, cpu, cuda or cuda:N; found 'gpu'"),
        ({"only": {"plaza": {"models": ["stgfn"]}}}, "unknown model 'stgfn' .did you mean 'stgnf'"),
    ],
)
def test_invalid_config_is_rejected_with_the_key_and_a_suggestion(values: dict, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        read_config(values)


def test_the_default_config_is_the_demo(project: Path) -> None:
    config = load_config(demo_config())
    assert (config.dataset_name, config.root, config.format) == ("plaza", None, "zarr")


def test_dataset_may_have_options() -> None:
    config = read_config({"dataset": {"name": "ucsd", "part": "ped2"}})
    assert (config.dataset_name, config.dataset_options) == ("ucsd", {"part": "ped2"})


@pytest.mark.parametrize(
    ("values", "called"),
    [
        ({"dataset": "folder", "root": "/data/lobby"}, "lobby"),
        ({"dataset": "folder", "root": "/data/lobby/../yard/"}, "yard"),
        ({"dataset": "folder", "root": "/data/lobby\udcff"}, "lobby\\xff"),
        ({"dataset": {"name": "folder", "as": "our lobby"}, "root": "/data/lobby"}, "our lobby"),
        ({"dataset": "ucsd", "root": "/data/lobby"}, "ucsdped2"),
        ({"dataset": {"name": "ucsd", "as": "ped2"}}, "ped2"),
    ],
)
def test_dataset_is_named_by_the_config_or_after_its_folder(values: dict, called: str) -> None:
    config = read_config(values)
    assert config.called("ucsdped2") == called
    assert "as" not in config.dataset_options


def test_only_section_applies_to_its_dataset_alone() -> None:
    only = {"plaza": {"features": {"poses": "import"}, "models": ["stgnf"]}}
    values = {"features": {"flow": "dis"}, "models": ["lbrspr"], "only": only}
    plaza, folder = (read_config({**values, "dataset": name}) for name in ("plaza", "folder"))
    assert (plaza.features, plaza.models) == (
        {"flow": "dis", "poses": "import"},
        ({"name": "lbrspr"}, {"name": "stgnf"}),
    )
    assert (folder.features, folder.models) == ({"flow": "dis"}, ({"name": "lbrspr"},))
    assert read_config(plaza.model_dump()) == plaza


def test_one_weights_folder_needs_no_list() -> None:
    assert read_config({"weights": "/some/weights"}).weights == (Path("/some/weights"),)


@pytest.mark.parametrize(
    ("text", "message"),
    [("- a\n- b\n", "expected a mapping"), ("a: [", "not a valid YAML file"), ("ÿ: 1", "has no key 'ÿ'")],
)
def test_file_that_is_not_a_config_is_rejected(tmp_path: Path, text: str, message: str) -> None:
    (tmp_path / "config.yaml").write_text(text, encoding="utf-8")
    with pytest.raises(ConfigError, match=message):
        load_config(tmp_path / "config.yaml")


def test_exponentially_expanding_aliases_are_rejected(tmp_path: Path) -> None:
    doubled = ", ".join(f"&a{number} [*a{number - 1}, *a{number - 1}]" for number in range(1, 60))
    merged = "\n".join(f"a{number}: &a{number} {{<<: [*a{number - 1}, *a{number - 1}]}}" for number in range(1, 60))
    for text in (f"dataset: {{clips: [&a0 [], {doubled}]}}", f"a0: &a0 {{b: 1}}\n{merged}", "dataset: &a {a: *a}"):
        (tmp_path / "config.yaml").write_text(text, encoding="utf-8")
        with pytest.raises(ConfigError, match=r"aliases \(\*name\) in the config expand to more than 100,000 entries"):
            load_config(tmp_path / "config.yaml")


def test_exponentially_expanding_config_from_snakemake_is_rejected() -> None:
    value: list[object] = []
    for _ in range(60):
        value = [value, value]
    with pytest.raises(ConfigError, match="expand to more than 100,000 entries"):
        read_config({"dataset": {"name": "plaza", "clips": value}})


def test_missing_file_is_reported(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="no config file at"):
        load_config(tmp_path / "nothing.yaml")


@pytest.mark.integration
@pytest.mark.shared
def test_every_shipped_config_can_be_planned(project: Path, shared: Path) -> None:
    weights = (shared / "weights", shared / "data" / "ucsdped2")
    for path in shipped_configs():
        config = load_config(path, root=None if path.name == "config.yaml" else shared, weights=weights)
        with allow_missing_weights():
            stages = resolve(config, open_dataset(config).name)
        missing = missing_weights([stages.recipes, [stage.recipe for stage in stages.models]])
        assert all(can_download(file) or file.name.startswith("AlphaPose/") for file in missing), path
        recipes = [getattr(stage.recipe, "model", stage.recipe) for stage in stages.models]  # within folds
        assert {recipe.backend for recipe in recipes} == {model["name"] for model in config.models}


def test_every_shipped_config_is_valid(project: Path) -> None:
    for path in shipped_configs():
        load_config(path)
