"""Hub models offline: cached in `HF_HOME`, during an outage, and in unsupported formats."""

import hashlib
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from huggingface_hub import constants, snapshot_download

from features.errors import ConfigError, MissingWeights, WeightsError
from features.extract.adapters import timm_models
from features.extract.boxes.transformers import TransformersDetectorRecipe
from features.extract.pretrained.catalog import HUB_MODELS, CatalogEntry
from features.extract.pretrained.downloads import download_from_hub
from features.extract.pretrained.hub_cache import read_commit
from features.extract.pretrained.missing import missing_weights
from features.extract.pretrained.weights import allow_missing_weights, find_weights
from features.recipe import Context
from tests.support.model_hub import ModelHub, running_model_hub

FILES = {"config__json": b"{}", "preprocessor_config__json": b"{}", "model__safetensors": b"weights"}


@pytest.fixture
def hub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[type[ModelHub]]:
    monkeypatch.setenv("HF_HOME", str(tmp_path / "home"))
    monkeypatch.delenv("HF_HUB_CACHE", raising=False)
    (tmp_path / "empty").mkdir()
    with running_model_hub() as hub:
        yield hub


def fill_cache(name: str, **options: Any) -> None:
    """Download a model as `from_pretrained` does."""
    snapshot_download(name, cache_dir=Path(os.environ["HF_HOME"]) / "hub", **options)


def detector(folder: Path, **parameters: Any) -> TransformersDetectorRecipe:
    return TransformersDetectorRecipe.configured({"model": "owner/net", **parameters}, Context("folder", (folder,), {}))


def test_a_cached_model_is_found_and_copied_offline(
    hub: type[ModelHub], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    commit = hub.add("owner/net", tmp_path / "empty", **FILES)
    download_from_hub("owner/net", tmp_path / "downloaded")
    fill_cache("owner/net")
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    cached = detector(tmp_path / "empty")
    assert cached.content() == detector(tmp_path / "downloaded").content() and missing_weights(cached) == []
    assert cached.model.name == f"owner/net@{commit}"
    assert download_from_hub("owner/net", tmp_path / "copied") == tmp_path / "copied/owner/net"
    copied = detector(tmp_path / "copied")
    assert copied.content() == cached.content() and copied.model.path == tmp_path / "copied/owner/net"
    with pytest.raises(WeightsError, match="is not on this machine, and HF_HUB_OFFLINE is set"):
        download_from_hub("owner/other", tmp_path / "copied")


def test_cached_timm_model_is_found(hub: type[ModelHub], tmp_path: Path) -> None:
    hub.add("timm/net", tmp_path / "empty", config__json=b'{"architecture": "resnet18"}', model__safetensors=b"weights")
    fill_cache("timm/net")
    location, config = timm_models.find_timm_model("timm/net", True, [tmp_path / "empty"])
    assert config["architecture"] == "resnet18"
    assert find_weights(f"{location}/model.safetensors", [tmp_path]).sha256 == hashlib.sha256(b"weights").hexdigest()


@pytest.mark.parametrize("lacking", ["model.safetensors", "preprocessor_config.json"])
def test_a_partly_cached_model_is_missing(hub: type[ModelHub], tmp_path: Path, lacking: str) -> None:
    hub.add("owner/net", tmp_path / "empty", **FILES)
    fill_cache("owner/net", ignore_patterns=[lacking])
    with pytest.raises(MissingWeights):
        detector(tmp_path / "empty")


def test_a_complete_model_needs_no_hub_during_an_outage(hub: type[ModelHub], tmp_path: Path) -> None:
    hub.add("owner/net", tmp_path / "empty", **FILES)
    model_dir = download_from_hub("owner/net", tmp_path)
    hub.down = True
    assert download_from_hub("owner/net", tmp_path) == model_dir
    with pytest.raises(WeightsError, match=r"cannot be downloaded \(.*503"):
        download_from_hub("owner/net@0123abc", tmp_path)
    (model_dir / "model.safetensors").unlink()
    with pytest.raises(WeightsError, match=r"cannot be downloaded \(.*503"):
        download_from_hub("owner/net", tmp_path)
    with allow_missing_weights():
        assert [weights.name for weights in missing_weights(detector(tmp_path))] == ["hf-hub:owner/net"]


def test_a_default_model_is_pinned_by_commit_and_digest(
    hub: type[ModelHub], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old, new = (hub.add("owner/net", tmp_path / "empty", **FILES, README__md=text) for text in (b"old", b"new"))
    monkeypatch.setitem(
        HUB_MODELS, "owner/net", CatalogEntry(revision=old, sha256=hashlib.sha256(b"weights").hexdigest())
    )
    assert read_commit(download_from_hub("owner/net", tmp_path)) == old
    assert read_commit(download_from_hub("owner/net@main", tmp_path)) == new
    monkeypatch.setitem(HUB_MODELS, "owner/net", CatalogEntry(revision=old, sha256="0" * 64))
    with pytest.raises(WeightsError, match=r"model\.safetensors: its sha256 is"):
        download_from_hub("owner/net", tmp_path)


def test_sharded_weights_are_reported(hub: type[ModelHub], tmp_path: Path) -> None:
    hub.add("owner/net", tmp_path / "empty", config__json=b"{}", model__safetensors__index__json=b"{}")
    with pytest.raises(WeightsError, match="several safetensors shards"):
        download_from_hub("owner/net", tmp_path)
    with allow_missing_weights(), pytest.raises(WeightsError, match=r"several safetensors shards.*merge the shards"):
        detector(tmp_path)


@pytest.mark.parametrize(("side", "advised"), [(360, 352), (96, 128), (480, None), (350, None), (128, None)])
def test_rt_detr_rejects_an_unsupported_side(tmp_path: Path, side: int, advised: int | None) -> None:
    (tmp_path / "owner/net").mkdir(parents=True)
    (tmp_path / "owner/net/config.json").write_text(json.dumps({"feat_strides": [8, 16, 32], "num_queries": 300}))
    if advised is None:
        assert detector(tmp_path, side=side, weights="random").side == side
        return
    with pytest.raises(ConfigError, match=f"multiple of 32 and at least 128, not {side}; set side: {advised}$"):
        detector(tmp_path, side=side, weights="random")
