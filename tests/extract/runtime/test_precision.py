"""`precision: auto` is every network's default, has the keys of the earlier default, and is resolved per device."""

import pytest

from features.config.resolve import resolve
from features.config.schema import read_config
from features.config.stages import unfreeze_recipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.precision import in_float32, precision_on, recorded_precision
from features.models.arnet.recipe import ArNetRecipe
from features.models.stgnf.recipe import StgnfRecipe
from features.registry import BUILTIN, find
from features.store.lookup.variants import has_options
from features.store.store import Store

FLOAT16 = {("flow", "raft"), ("clips", "i3d")}
ONNX = {("boxes", "onnx"), ("poses", "onnx"), ("poses", "rtmo")}
SPELLED_OUT = ["arnet", "lad", "lbrspr", "rtfm", "flownet2"]


def recipe_of(name, **options):
    if name != "flownet2":
        return find("model", name)(**options)
    config = read_config({"features": {"flow": {"backend": name, "weights": "random", **options}}, "models": []})
    return resolve(config, "plaza").feature("flow")


@pytest.mark.integration
def test_the_default_of_every_network():
    recipes = {(group, name): find(group, name) for group, names in BUILTIN.items() for name in names}
    networks = {
        name: each.model_construct()
        for name, each in recipes.items()
        if "precision" in getattr(each, "model_fields", ())
    }
    assert len(networks) > 20
    for name, recipe in networks.items():
        on_gpu = "float16" if name in FLOAT16 else "float32" if name in ONNX else "tf32"
        assert [recipe.precision, precision_on("cuda:1", recipe), precision_on("cpu", recipe)] == [
            "auto",
            on_gpu,
            "float32",
        ]


@pytest.mark.parametrize(
    ("precision", "on_gpu", "on_cpu"),
    [("float32", "float32", "float32"), ("tf32", "tf32", "float32"), ("bfloat16", "bfloat16", "bfloat16")],
)
def test_an_explicit_precision(precision, on_gpu, on_cpu):
    recipe = ArNetRecipe(precision=precision)
    assert [precision_on("cuda:0", recipe), precision_on("cpu", recipe)] == [on_gpu, on_cpu]
    assert in_float32(recipe).precision == precision


def test_comparisons_with_others_values_replace_only_auto():
    assert in_float32(ArNetRecipe()).precision == "float32"
    assert in_float32(other := FramesRecipe()) is other


@pytest.mark.parametrize("name", [*SPELLED_OUT, "stgnf", "gru"])
def test_each_precision_has_its_own_key_and_survives_the_store(name):
    recipes = {precision: recipe_of(name, precision=precision) for precision in ("auto", "float32", "tf32")}
    assert len({recipe.digest for recipe in recipes.values()}) == 3
    assert recipe_of(name).digest == recipes["auto"].digest

    for precision, recipe in recipes.items():
        rebuilt = unfreeze_recipe(recipe.frozen())
        assert (rebuilt.precision, rebuilt.digest) == (precision, recipe.digest)
        assert [each for each in recipes if has_options(recipes[each].content(), {"precision": precision})] == [
            precision
        ]


@pytest.mark.parametrize("name", SPELLED_OUT)
def test_auto_is_stored_as_the_default_of_earlier_releases(name):
    assert recipe_of(name).content()["parameters"]["precision"] == "float32"


def test_the_record_names_each_network_once():
    recipes = [ArNetRecipe(), StgnfRecipe(), StgnfRecipe(precision="float32"), FramesRecipe()]
    assert [recorded_precision(device, recipes) for device in ("cuda:0", "cpu")] == ["float32+tf32", "float32"]
    assert recorded_precision("cuda:0", recipes[-1:]) == ""


@pytest.mark.parametrize(
    ("parts", "recorded"),
    [([], None), (["float16", "float16"], "float16"), (["float32", "float16+tf32"], "float16+float32+tf32")],
)
def test_an_artifact_records_the_precisions_of_its_segments(parts, recorded, tmp_path):
    store = Store(tmp_path, create=True)
    with store.create("model", "a" * 64, recipe=ArNetRecipe(), inputs={}) as out:
        for precision in parts:
            out.credit({"software": {}, "seconds": 1, "precision": precision})
    with store.open("model", "a" * 64) as artifact:
        assert artifact.meta.get("precision") == recorded
