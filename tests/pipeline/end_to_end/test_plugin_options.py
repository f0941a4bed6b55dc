"""A plug-in may call its options anything: the pipeline never mistakes one for the built-in option of that name."""

import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
import pytest
import yaml
from pydantic import BaseModel, Field, create_model

import features
from examples.extending.farneback import FarnebackRecipe
from examples.extending.listed import Listed
from examples.extending.speed import SpeedRecipe
from examples.extending.usual import UsualRecipe
from features import registry
from features.cli import main
from features.config.stages import unfreeze_recipe
from features.datasets.base import DatasetOptions
from features.datasets.holdout import HoldOutOptions
from features.errors import ConfigError
from features.extract.clips.preprocessing.view import View
from features.pipeline.commands import launcher
from features.plugin import BoxBackend, Context, FrameBlock, Machine, unscored_rows
from features.recipe import Recipe, Weights
from tests.support import plugin_backends
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

LIST = "path,split,frames,first,last\nwalk.mp4,train,14,,\nrun.mp4,test,14,0,13\nstroll.mp4,test,14,,\n"
# Names that the pipeline has looked for, although no built-in recipe has such an option.
OTHER_NAMES = {"one_video_at_a_time", "moves", "reference", "expected_shape", "next_step", "unreadable"}
CONFIG = {
    "dataset": "listed",
    "root": "videos",
    "device": "cpu",
    "features": {
        "flow": "namesake",
        "speed": "percentile",
        "boxes": {"detector": {"backend": "namesake"}},
        "poses": "namesake",
        "tracks": "namesake",
        "clips": {"backend": "namesake"},
    },
    "models": [{"name": "namesake"}],
}


class BlindRecipe(plugin_backends.BrightRecipe):
    def load(self, machine: Machine) -> Blind:
        return Blind()


class Blind(BoxBackend):
    """A detector that finds nothing, so that the report must name it."""

    def boxes(self, block: FrameBlock, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        return [unscored_rows(np.empty((0, 4), np.float32)) for _ in block.frames]


RECIPES: Mapping[str, type[Recipe]] = {
    "flow": FarnebackRecipe,
    "boxes": BlindRecipe,
    "poses": plugin_backends.BrightestRecipe,
    "tracks": plugin_backends.RankedRecipe,
    "clips": plugin_backends.ColourRecipe,
    "feature": SpeedRecipe,
    "model": UsualRecipe,
}


def built_in_options() -> set[str]:
    """Return the option names of every built-in recipe and dataset."""
    classes = [registry.find(group, name) for group, entries in registry.BUILTIN.items() for name in entries]
    recipes = [each for each in classes if issubclass(each, Recipe)]
    datasets = [registry.find("dataset", name).offers for name in registry.BUILTIN["dataset"]]
    return {name for each in (*recipes, *datasets, HoldOutOptions, View) for name in each.model_fields} | OTHER_NAMES


def with_options(base: type[BaseModel], names: set[str], value: Any, **declared: Any) -> type[BaseModel]:
    """Return a subclass whose further options all default to `value`. Members of the base class keep their meaning."""
    free = [name for name in sorted(names) if name not in base.model_fields and not hasattr(base, name)]
    options: dict[str, Any] = {name: (type(value), Field(value)) for name in free}
    options |= {name: (ClassVar[str], text) for name, text in declared.items()}
    return create_model(base.__name__, __base__=base, __module__=__name__, **options)


def register(names: set[str], value: Any, folder: Path, patch: pytest.MonkeyPatch) -> None:
    """Install one plug-in of each kind, with options of these names."""
    dataset = type("Listed", (Listed,), {"offers": with_options(DatasetOptions, names, value)})
    classes: dict[tuple[str, str], type] = {("dataset", "listed"): dataset}
    for group, base in RECIPES.items():
        if group == "feature":
            classes[group, "speed"] = with_options(base, names, value)
        else:
            classes[group, "namesake"] = with_options(base, names, value, backend="namesake")
    for (group, _), plugin in classes.items():
        patch.setattr(sys.modules[__name__], f"registered_{group}", plugin, raising=False)
    groups = {f"features.{group}": {name: f"{__name__}:registered_{group}"} for group, name in classes}
    patch.syspath_prepend(plugin_backends.install(folder / "installed", groups))
    registry._plugin_entries.cache_clear()


@pytest.fixture(autouse=True, scope="module")
def forget_plugins() -> Iterator[None]:
    yield
    registry._plugin_entries.cache_clear()


def run_project(folder: Path, names: set[str], value: Any) -> dict[str, Any]:
    """Run and inspect a project of plug-ins. Return what must not depend on their unused options."""
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setattr(launcher, "run_workflow", in_this_process)
        register(names, value, folder, patch)
        for seed, name in enumerate(("walk", "stroll", "run")):
            write_video(folder / f"videos/{name}.mp4", speed=4 if name == "run" else 1, seed=seed)
        (folder / "videos/videos.csv").write_text(LIST)
        (folder / "config.yaml").write_text(yaml.safe_dump(CONFIG))
        for command in ("plan", "run", "runs", "verify", "export clips --out clips", "export poses --out poses"):
            assert main([*command.split(), "--config-file", "config.yaml"]) == 0, command
        assert (folder / "work/report.html").is_file()
        summary = (folder / "work/summary.txt").read_text()
        assert "No detections: namesake found nothing" in summary
        with features.open("store").read("listed", "run.mp4", "speed") as speed:
            return {"speed": speed["speed"][:].tolist(), "results": summary.split("\n\n")[1]}


@pytest.fixture(scope="module")
def without_options(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Any]:
    return run_project(tmp_path_factory.mktemp("plain"), set(), "")


@pytest.mark.integration
@pytest.mark.parametrize("value", ["text", 3, ["a", 1], {"name": 1}], ids=lambda value: type(value).__name__)
def test_options_named_like_built_in_ones_change_nothing(value: Any, tmp_path: Path, without_options: Any) -> None:
    assert run_project(tmp_path, built_in_options(), value) == without_options


def test_released_plugins_still_declare_things_by_attributes() -> None:
    class Declaring(plugin_backends.ColourRecipe):
        one_video_at_a_time: ClassVar[bool] = True
        view: View = View.model_construct(fps=12.5)
        weights: Weights = Weights(name="net.pt", sha256="0" * 64)

    recipe, plain = Declaring(), plugin_backends.ColourRecipe()
    assert (recipe._runs_alone, recipe._input_fps, recipe._network_name) == (True, 12.5, "net.pt")
    assert (plain._runs_alone, plain._input_fps, plain._network_name) == (False, None, "newcomer")


@pytest.mark.filterwarnings("ignore:Field name")
def test_an_option_that_a_property_hides_is_rejected_instead_of_ignored() -> None:
    class Windowed(UsualRecipe):
        window: int = 5

    class Smoothed(UsualRecipe):
        smoothing: float = 2.0

    context = Context("listed", (), {})
    with pytest.raises(ConfigError, match=r"model usual: .*hides the option 'window'; rename it"):
        Windowed.resolve({"name": "usual", "window": 7}, context)
    with pytest.raises(ConfigError, match="hides the option 'smoothing'"):  # no job could rebuild this recipe
        Smoothed.resolve({"name": "usual"}, context)
    unused = Windowed.resolve({"name": "usual"}, context)
    assert Windowed(**unfreeze_recipe(unused.frozen()["parameters"])).digest == unused.digest
