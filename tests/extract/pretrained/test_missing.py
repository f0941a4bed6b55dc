"""Planning without weights files, and reporting the missing ones."""

import hashlib
import re
from pathlib import Path
from typing import Any

import pytest

from features import installation
from features.config.keys import video_keys
from features.config.resolve import resolve
from features.config.schema import Config
from features.config.stages import Stages
from features.errors import MissingWeights, WeightsError, WeightsUnavailable
from features.extract.adapters.huggingface import find_recorded_weights
from features.extract.pretrained import downloads
from features.extract.pretrained.catalog import CatalogEntry, load_catalog
from features.extract.pretrained.missing import (
    can_download,
    download_all,
    download_command,
    missing_weights,
    offline_instructions,
    weights_table,
)
from features.extract.pretrained.weights import (
    allow_missing_weights,
    find_weights,
    is_placeholder,
    placeholder_weights,
    weights_path,
)

HUB = {"backend": "transformers", "model": "owner/model"}


@pytest.fixture(autouse=True)
def empty_installation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(installation, "SHARED_WEIGHTS_DIR", tmp_path / "installation")
    monkeypatch.setenv("HF_HUB_CACHE", str(tmp_path / "hub"))


def plan(folder: Path, features: dict[str, Any], models: Any = ()) -> Stages:
    with allow_missing_weights():
        return resolve(Config(features=features, models=models, weights=(folder,)), "folder")


def names(stages: Stages) -> list[str]:
    return [weights.name for weights in missing_weights([stages.recipes, [model.recipe for model in stages.models]])]


@pytest.mark.parametrize(
    ("features", "models", "expected"),
    [
        ({"flow": "lbrspr", "boxes": "a.onnx", "cubes": "lbrspr"}, "lbrspr", ["FlowNet2_checkpoint.pth.tar", "a.onnx"]),
        ({"boxes": HUB | {"only": ["person"]}, "poses": "b.onnx"}, (), ["hf-hub:owner/model", "b.onnx"]),
        ({"boxes": "a.onnx", "poses": HUB}, (), ["a.onnx", "hf-hub:owner/model"]),
        ({"clips": HUB}, "sentences", ["hf-hub:owner/model"]),
        ({"clips": HUB | {"weights": "random", "crops": "whole"}}, (), ["hf-hub:owner/model"]),
        ({"things": "siglip"}, (), ["hf-hub:facebook/detr-resnet-50", "hf-hub:google/siglip-base-patch16-224"]),
        ({"boxes": "motion", "objects": "corrected", "maps": "mobilenet"}, (), ["mobilenet_v2_imagenet.pt"]),
        ({"poses": "import", "tracks": "import"}, [{"name": "stgnf", "weights": "a.tar"}], ["a.tar"]),
        ({"boxes": "yolox_s.onnx", "things": {"detector": "onnx/yolox_s.onnx", "look": "clip"}}, (),
         ["yolox_s.onnx", "ViT-B-32.pt"]),
        ({"flow": "dis", "clips": {"preset": "i3d", "weights": "random"}}, (), []),
    ],
)  # fmt: skip
def test_every_missing_file_is_listed_once(tmp_path: Path, features: Any, models: Any, expected: list[str]) -> None:
    stages = plan(tmp_path, features, models)
    assert names(stages) == expected
    assert names(Stages.unfrozen(stages.frozen())) == expected


def test_missing_weights_raise_again_after_the_context(tmp_path: Path) -> None:
    with pytest.raises(KeyError), allow_missing_weights():
        raise KeyError
    with pytest.raises(MissingWeights):
        find_weights("yolox_s.onnx", [tmp_path])


def test_keys_are_the_same_with_and_without_the_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(load_catalog(), "net.onnx", CatalogEntry(sha256=hashlib.sha256(b"net").hexdigest()))  # type: ignore[arg-type]
    features = {"boxes": "onnx/net.onnx", "poses": "net.onnx", "tracks": "bytetrack"}
    without = plan(tmp_path, features)
    (tmp_path / "net.onnx").write_bytes(b"net")
    present = plan(tmp_path, features)
    assert video_keys(without, "0" * 64, {}) == video_keys(present, "0" * 64, {})
    assert (names(without), names(present)) == (["onnx/net.onnx"], [])
    assert not without.recipes["poses"].untrained


@pytest.mark.parametrize(
    "name", ["own.pth", "r2plus1d_18-91a641e6.pth", "finetuned/yolox_s.onnx", "/data/yolox_s.onnx"]
)
def test_without_a_full_digest_no_key_can_match(tmp_path: Path, name: str) -> None:
    with allow_missing_weights():
        weights = find_weights(name, [tmp_path])
    assert is_placeholder(weights) and not re.fullmatch("[0-9a-f]{64}", weights.sha256)
    with pytest.raises(MissingWeights, match="are needed but were not found"):
        weights_path(weights)


def test_the_hub_model_of_a_trained_model_is_listed_with_its_commit(tmp_path: Path) -> None:
    recorded = [f"owner/model@{'a' * 40}", "owner/model/model.safetensors"]
    with allow_missing_weights():
        resolved = [find_recorded_weights(name, [tmp_path]) for name in recorded]
    assert [weights.name for weights in missing_weights(resolved)] == [f"hf-hub:{recorded[0]}"]


@pytest.mark.parametrize(
    ("asked", "stored"), [("onnx/a.onnx", "a.onnx"), ("a.onnx", "onnx/a.onnx"), ("stgnf/a.tar", "a.tar")]
)
def test_the_usual_subfolder_is_optional(tmp_path: Path, asked: str, stored: str) -> None:
    first, second = tmp_path / "first", tmp_path / "second"
    for path in (first / stored, second / asked):
        path.parent.mkdir(parents=True)
        path.write_text(str(path))
    assert find_weights(asked, [first]).path == first / stored
    assert find_weights(asked, [first, second]).path == second / asked  # the exact name wins, so keys do not change


def test_another_subfolder_is_not_optional(tmp_path: Path) -> None:
    (tmp_path / "yolox_s.onnx").write_text("the published one")
    with pytest.raises(MissingWeights):
        find_weights("finetuned/yolox_s.onnx", [tmp_path])


@pytest.mark.parametrize(
    ("name", "nearest"),
    [
        ("rtmpose-s.onnx", r"rtmpose-s_.*\.onnx"),
        ("rtmpose-s.pth", r"rtmpose-s_.*\.pth"),
        ("yolx_s.onnx", "yolox_s.onnx"),
    ],
)
def test_unknown_file_error_suggests_the_closest_name(tmp_path: Path, name: str, nearest: str) -> None:
    with pytest.raises(MissingWeights, match=f"did you mean '{nearest}'"):
        find_weights(name, [tmp_path])


MISSING = [
    placeholder_weights(name)
    for name in ("yolox_s.onnx", "own.pth", "onnx/yolox_s.onnx", "rgb_imagenet.pt", "hf-hub:a/b")
]


def test_one_table_and_one_command_cover_all_files() -> None:
    assert [re.split(r"\s\s+", line) for line in weights_table(MISSING).splitlines()] == [
        ["file", "size", "licence", "publisher"],
        ["yolox_s.onnx", "36 MB", "Apache-2.0", "Megvii"],
        ["own.pth", "unknown", "unknown", "unknown"],
        ["rgb_imagenet.pt", "51 MB", "Apache-2.0", "piergiaj (port of DeepMind's)"],
        ["hf-hub:a/b", "unknown", "see its model card", "a on Hugging Face"],
        ["4 files, at least 87.0 MB in total"],
    ]
    assert [can_download(weights) for weights in MISSING] == [True, False, True, True, True]
    command = "features weights get yolox_s.onnx rgb_imagenet.pt hf-hub:a/b --weights 'my weights'"
    assert download_command(MISSING, [Path("my weights"), Path("other")]) == command
    assert download_command(MISSING[1:2], [Path("weights")]) == ""


def test_offline_instructions_list_each_path_and_source(tmp_path: Path) -> None:
    text = offline_instructions(MISSING, [tmp_path])
    paths = [line.strip() for line in text.splitlines() if line.startswith("  /")]
    assert paths == [str(tmp_path / name) for name in ("yolox_s.onnx", "own.pth", "rgb_imagenet.pt", "a/b")]
    entry = load_catalog()["yolox_s.onnx"]
    assert all(part in text for part in (entry.url, *entry.mirrors, "not listed by", "/a/b"))


def test_a_failed_download_does_not_stop_the_others(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def get(name: str, folder: Path, progress: downloads.DownloadProgress) -> Path:
        if name == "yolox_s.onnx":
            raise WeightsError("the server is down")
        (folder / name).write_text(name)
        return folder / name

    monkeypatch.setattr(downloads, "download_catalog_file", get)
    with pytest.raises(WeightsUnavailable) as raised:
        download_all(MISSING[:4], [tmp_path])
    assert (tmp_path / "rgb_imagenet.pt").is_file()
    assert str(raised.value).splitlines()[:2] == ["could not download 2 weights files of 3", "  the server is down"]
    assert str(raised.value).endswith(offline_instructions(MISSING[:2], [tmp_path]))
