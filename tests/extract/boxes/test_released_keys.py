"""Which boxes keep the keys of 0.9.0, whose filter and decoder had other defaults.

The golden file is the output of this file, run as a script by the Python of a checkout of 0.9.0.
"""

import json
from pathlib import Path

import pytest

from features.config.defaults import default_features
from features.config.resolve import resolve
from features.config.schema import read_config, read_config_keys
from features.config.stages import unfreeze_recipe
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import find_config_file
from features.recipe import recipe_digest

GOLDEN = Path(__file__).parents[2] / "golden/keys/boxes-0.9.0.json"
BENCHMARKS = ("ucsdped1", "ucsdped2", "avenue", "shanghaitech", "shanghaitech-hr")
EVERYWHERE = (*BENCHMARKS, "lobby")
NANO = {"backend": "onnx", "weights": "yolox_nano.onnx"}
FORMER = {"best_class": False}  # what the page on upgrading tells users to add
GENERATED = {
    "frames": {"fps": 10, "max_side": 640},
    "motion": "dis",
    "boxes": {"detector": NANO, "per_class": True},
    "poses": {"backend": "onnx", "weights": "ultralight_simplepose_256x192.onnx"},
    "tracks": {"track_activation_threshold": 0.5, "high_conf_det_threshold": 0.4},
}
# Case -> the features, or the name of a shipped config, and the datasets on which the keys stay.
KEPT = {
    **{
        name: (name, EVERYWHERE)
        for name in (
            *("chain", "chain-small", "chain-hub", "falls", "folder-poses", "wide-view", "stgnf", "lbrspr"),
            *("lbrspr-released", "shanghaitech", "ucsdped2", "ucsdped2-merge", "ucsdped2-places"),
            *("ucsdped2-aivad", "ucsdped2-aivad-tvl1"),
        )
    },
    **{
        f"preset {name}": ({"flow": "dis", "boxes": {"preset": name, "detector": NANO}}, EVERYWHERE)
        for name in ("lbrspr", "vec", "hf2vad")
    },
    "motion": ({"boxes": "motion"}, EVERYWHERE),
    "plain": ({"boxes": "yolo"}, BENCHMARKS),
    "both settings": ({"boxes": {"preset": "yolo", "per_class": False, "best_class": False}}, EVERYWHERE),
    "lower limit": ({"boxes": {**NANO, "limit": 50}}, BENCHMARKS),
    "generated": (GENERATED | {"boxes": GENERATED["boxes"] | FORMER}, EVERYWHERE),
    "generated, with best_class": (GENERATED | {"boxes": GENERATED["boxes"] | {"best_class": True}}, EVERYWHERE),
    "copy of falls": (
        {"boxes": {"detector": NANO | {"floor": 0.02}, "score": 0.02, "per_class": True} | FORMER},
        EVERYWHERE,
    ),
}
CHANGED = {
    "plain": NANO,
    "per_class": GENERATED["boxes"],
    "limit": {"preset": "vec", "detector": NANO | {"limit": 101}},
}


def boxes_recipe(features, dataset="lobby"):
    if isinstance(features, str):
        features = read_config_keys(find_config_file(features))["features"]
    with allow_missing_weights():
        return resolve(read_config({"dataset": "plaza", "features": features, "weights": "none"}), dataset).recipes[
            "boxes"
        ]


def digests(features, datasets):
    return " ".join(boxes_recipe(features, dataset).digest[:12] for dataset in datasets)


@pytest.fixture(autouse=True)
def _no_downloaded_weights(monkeypatch, tmp_path):
    monkeypatch.setattr("features.installation.SHARED_WEIGHTS_DIR", tmp_path)


@pytest.fixture(scope="module")
def released():
    return json.loads(GOLDEN.read_text())


@pytest.mark.integration
@pytest.mark.parametrize("case", KEPT)
def test_keys_stay(case, released):
    assert digests(*KEPT[case]) == released["kept"][case]


@pytest.mark.parametrize("case", CHANGED)
def test_a_config_gets_a_new_key_but_its_trained_model_does_not(case, released):
    """`learned`, `score` and `watch` rebuild the recipes that the training recorded."""
    recorded = released["changed"][case]
    assert boxes_recipe({"boxes": CHANGED[case]}).digest != recipe_digest(recorded)
    assert unfreeze_recipe(recorded).digest == recipe_digest(recorded)


def test_the_default_detector_is_the_one_that_existing_projects_have(released, monkeypatch):
    monkeypatch.setattr("features.config.defaults._first_available", lambda names, weights: names[0])
    assert digests(default_features([]), EVERYWHERE) == released["kept"]["generated"]


if __name__ == "__main__":
    kept = {case: digests(*arguments) for case, arguments in KEPT.items()}
    changed = {case: boxes_recipe({"boxes": entry}).content() for case, entry in CHANGED.items()}
    print(json.dumps({"kept": kept, "changed": changed}, indent=1))
