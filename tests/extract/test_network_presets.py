"""Presets that are named after a network: `raft`, `yolo`, `rtmpose`, `i3d`, and those of mmdet and mmpose."""

from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest
import yaml

from features.config.resolve import resolve
from features.config.schema import Config
from features.errors import ConfigError
from features.extract.boxes.detectors import DETECTORS
from features.extract.poses.presets import PRESETS
from features.extract.pretrained.catalog import load_catalog
from features.extract.pretrained.missing import can_download, missing_weights
from features.extract.pretrained.weights import allow_missing_weights, is_placeholder

RTMPOSE = "rtmpose-s_simcc-body7_pt-body7_420e-256x192-acd4a1ef_20230504.onnx"
OPENMMLAB = {name: entry for name, entry in (DETECTORS | PRESETS).items() if "config" in entry}


def recipe(kind: str, choice: Any, dataset: str = "folder") -> Any:
    config = Config(features={"boxes": "yolo", kind: choice}, models=(), weights=("/no/such/folder",))
    with allow_missing_weights():
        return resolve(config, dataset).recipes[kind]


@pytest.mark.parametrize(
    ("kind", "name", "file"),
    [
        ("flow", "raft", "raft_large_C_T_SKHT_V2-ff5fadd5.pth"),
        ("flow", "raft-small-torchvision", "raft_small_C_T_V2-01064c6d.pth"),
        ("flow", "raft-small", "raft-small.pth"),
        ("boxes", "yolo", "yolox_s.onnx"),
        ("boxes", "yolo-tiny", "yolox_tiny.onnx"),
        ("boxes", "yolo-nano", "yolox_nano.onnx"),
        ("poses", "rtmpose", RTMPOSE),
        ("clips", "i3d", "rgb_imagenet.pt"),
    ],
)
def test_a_preset_selects_weights_with_a_known_digest(kind: str, name: str, file: str) -> None:
    resolved = recipe(kind, name)
    assert resolved == recipe(kind, {"preset": name})
    assert missing_weights(resolved) == missing_weights(recipe(kind, name, "avenue"))
    (weights,) = [each for each in missing_weights(resolved) if each.name == file]
    assert can_download(weights) and not is_placeholder(weights)


@pytest.mark.parametrize(
    ("kind", "short", "explicit"),
    [
        ("flow", "flownet2", {"backend": "flownet2"}),
        ("flow", {"preset": "raft", "size": 128}, {"backend": "raft", "size": 128}),
        ("boxes", "own.onnx", {"backend": "onnx", "weights": "own.onnx"}),
        ("boxes", {"preset": "yolo", "detector": "yolox_nano.onnx"}, "yolo-nano"),
        ("boxes", {"preset": "yolo", "weights": "yolox_nano.onnx"}, "yolo-nano"),
        (
            "boxes",
            {"preset": "yolo", "nms": 0.6, "score": 0.5, "motion": "gradient"},
            {
                "detector": {"backend": "onnx", "weights": "yolox_s.onnx", "nms": 0.6},
                "score": 0.5,
                "motion": "gradient",
            },
        ),
        ("poses", {"preset": "rtmpose", "weights": "own.onnx"}, "own.onnx"),
        ("poses", {"preset": "rtmpose", "backend": "import"}, "import"),
        (
            "clips",
            {"preset": "i3d", "weights": "random"},
            {"preset": "deepmil", "crops": "centre-rounded", "weights": "random"},
        ),
        ("clips", "i3d-r50", {"preset": "rtfm", "crops": "centre-rounded"}),
    ],
)
def test_a_short_form_equals_its_explicit_form(kind: str, short: Any, explicit: Any) -> None:
    assert recipe(kind, short).digest == recipe(kind, explicit).digest


@pytest.mark.parametrize(
    ("kind", "choice", "message"),
    [
        ("boxes", "yolo11n.pt", "yolo export model=yolo11n.pt format=onnx. and set boxes: yolo11n.onnx"),
        ("boxes", {"preset": "yolo", "wieghts": "a.onnx"}, "no parameter 'wieghts' .did you mean 'weights'"),
        ("poses", "rtmpos", "did you mean 'rtmpose'"),
        ("poses", {"preset": "rtmpos"}, "no preset 'rtmpos' .did you mean 'rtmpose'"),
    ],
)
def test_invalid_value_error_suggests_a_fix(kind: str, choice: Any, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        recipe(kind, choice)


@pytest.mark.integration
@pytest.mark.parametrize("name", OPENMMLAB)
def test_config_and_checkpoint_are_paired_as_in_the_package(name: str) -> None:
    preset = OPENMMLAB[name]
    if find_spec(preset["backend"]) is None:
        pytest.skip(f"{preset['backend']} is not installed")
    backend = recipe("boxes" if name in DETECTORS else "poses", name).backends[0]
    url = load_catalog()[backend.weights.name].url
    texts = [path.read_text(encoding="utf-8") for path in backend.config.path.parent.glob("*.yml")]
    models = [model for text in texts if url in text for model in yaml.safe_load(text)["Models"]]
    assert {Path(model["Config"]).stem for model in models if model["Weights"] == url} == {preset["config"]}
