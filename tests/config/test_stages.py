"""Resolving a config into recipes: dependencies, and explicit values for every parameter."""

import hashlib
from pathlib import Path
from typing import Any

import pytest

from features.config.keys import VideoFacts, feature_inputs, feature_keys, row_of, video_keys
from features.config.resolve import resolve
from features.config.schema import read_config
from features.config.stages import Stages
from features.config.trained.loading import relocate_weights
from features.errors import ConfigError, MissingWeights
from features.pipeline.state.evaluation.key import resolve_evaluation
from features.recipe import Recipe
from features.store.digest import artifact_key
from features.store.lookup.stored_precision import stored_parameters

FEATURES = {"flow": "dis", "boxes": "motion", "cubes": "lbrspr"}


def stages(features: Any = FEATURES, models: Any = ()) -> Stages:
    return resolve(read_config({"features": features, "models": list(models)}), "plaza")


@pytest.mark.parametrize(
    ("features", "models", "message"),
    [
        ({"cubes": "lbrspr"}, [], "'cubes' needs 'boxes'; add it under 'features'"),
        ({"flow": "dis", "cubes": "lbrspr"}, [], "'cubes' needs 'boxes'"),
        ({"boxes": "motion", "cubes": {"with_flow": True}}, [], "'cubes' needs 'flow'"),
        ({"boxes": {"motion": "flow"}}, [], "needs the feature 'flow'; add 'flow' under 'features'"),
        ({"flow": "dis"}, [{"name": "lbrspr"}], "model 'lbrspr' needs 'cubes'"),
    ],
)
def test_missing_dependency_is_named(features: Any, models: Any, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        stages(features, models)


@pytest.mark.parametrize("labels", [({}, {}), ({"label": "a"}, {"label": "a"}), ({"label": "lbrspr"}, {})])
def test_duplicate_model_labels_are_rejected(labels: tuple[dict, dict]) -> None:
    models = [{"name": "lbrspr", "seed": seed, **label} for seed, label in enumerate(labels)]
    with pytest.raises(ConfigError, match=r"two models are named .* give each a unique 'label'"):
        stages(models=models)


def test_models_with_the_same_name_are_distinguished_by_label() -> None:
    resolved = stages(models=[{"name": "lbrspr"}, {"name": "lbrspr", "label": "other seed", "seed": 1}])
    assert [stage.label for stage in resolved.models] == ["lbrspr", "other seed"]
    assert resolved.model("other seed").recipe.digest != resolved.model("lbrspr").recipe.digest


def test_models_that_differ_only_by_seed_are_recognised() -> None:
    resolved = stages(models=[{"name": "lbrspr", "label": label, **more} for label, more in {
        "one": {}, "two": {"seed": 1}, "other": {"seed": 1, "epochs": 2},
    }.items()])  # fmt: skip
    one, two, other = (stage.recipe.unseeded for stage in resolved.models)
    assert one == two != other


@pytest.mark.parametrize("ask", [lambda resolved: resolved.feature("frames"), lambda resolved: resolved.model("stgnf")])
def test_unconfigured_stage_is_rejected(ask: Any) -> None:
    with pytest.raises(ConfigError, match="the config has no"):
        ask(stages())


def test_features_are_in_dependency_order_regardless_of_the_config() -> None:
    assert list(stages(dict(reversed(FEATURES.items()))).features) == ["flow", "boxes", "cubes"]


@pytest.mark.parametrize("frames", ["native", "lossless", "jpeg", {"every": 2}])
def test_every_field_of_every_recipe_is_written_out(frames: Any) -> None:
    resolved = stages({"frames": frames, **FEATURES}, [{"name": "lbrspr"}])
    for recipe in [*resolved.recipes.values(), *(stage.recipe for stage in resolved.models)]:
        assert_written_out(recipe, recipe.content())


def assert_written_out(recipe: Recipe, content: dict[str, Any]) -> None:
    assert content["kind"] == recipe.kind
    assert content["version"] == recipe.version
    # A field with `exclude_if` is omitted at its default, so that existing keys stay valid.
    fields = type(recipe).model_fields
    omitted = {name for name, field in fields.items() if field.exclude_if and getattr(recipe, name) == field.default}
    spelled_out = stored_parameters(recipe.kind, recipe.backend, {}).keys()
    assert content["parameters"].keys() == fields.keys() - omitted | spelled_out
    for name in type(recipe).model_fields:
        value = getattr(recipe, name)
        if isinstance(value, Recipe):
            assert_written_out(value, content["parameters"][name])


def test_explicit_default_gives_the_same_recipe() -> None:
    explicit = stages({"frames": {"policy": "native", "codec": "none"}, "flow": {"backend": "dis", "quality": "medium"},
                   "boxes": "motion", "cubes": {"preset": "lbrspr", "patch": 32}})  # fmt: skip
    assert {k: r.digest for k, r in explicit.recipes.items()} == {k: r.digest for k, r in stages().recipes.items()}


def inputs_of(resolved, name, files):
    video = VideoFacts.of_one("ab" * 32, files)
    return row_of(feature_inputs(resolved, name, video, feature_keys(resolved, video)), 0)


def test_keys_follow_from_the_source_and_the_keys_that_are_read() -> None:
    resolved = stages()
    keys = video_keys(resolved, "ab" * 32, {})
    cubes = resolved.feature("cubes")
    assert set(cubes.reads) == {"flow", "boxes"}
    assert keys["cubes"] == artifact_key(cubes.digest, ["ab" * 32, keys["flow"], keys["boxes"]])
    assert inputs_of(resolved, "cubes", {}) == {
        "source": "ab" * 32,
        "boxes": keys["boxes"],
        "flow": keys["flow"],
    }


def test_precomputed_file_digest_enters_only_its_dependents_keys() -> None:
    resolved = stages({"flow": "dis", "poses": "import", "tracks": "import"})
    assert resolved.roles == ("poses",)
    one, other = (video_keys(resolved, "ab" * 32, {"poses": digest * 32}) for digest in ("01", "02"))
    assert one["flow"] == other["flow"]
    assert {kind for kind in one if one[kind] != other[kind]} == {"poses", "tracks"}
    assert inputs_of(resolved, "poses", {"poses": "01" * 32}) == {
        "source": "ab" * 32,
        "published poses": "01" * 32,
    }


def test_unstored_frames_are_a_recipe_but_not_a_stage() -> None:
    resolved = stages()
    assert "frames" not in resolved.features
    assert "frames" in resolved.recipes


def test_model_cannot_take_a_baselines_name() -> None:
    resolved = stages(FEATURES, [{"name": "lbrspr", "label": "widest box"}])
    with pytest.raises(
        ConfigError, match="model 'widest box' has the same name as a baseline; give it another 'label'"
    ):
        resolve_evaluation(read_config({}), resolved, ())


def test_weights_files_may_have_moved_when_a_model_is_reused(tmp_path: Path) -> None:
    (tmp_path / "net.pt").write_bytes(b"weights")
    sha256 = hashlib.sha256(b"weights").hexdigest()
    frozen = {"models": {"mine": [{"name": "net.pt", "sha256": sha256, "path": "/gone/net.pt"}]}, "features": []}
    (weights,) = relocate_weights(frozen, [tmp_path])["models"]["mine"]
    assert weights == {"name": "net.pt", "sha256": sha256, "path": tmp_path / "net.pt"}
    with pytest.raises(MissingWeights, match=r"'net.pt' not found in"):
        relocate_weights(frozen, [tmp_path / "empty"])
