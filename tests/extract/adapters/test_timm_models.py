"""Finding a model whose repository has another name, which only timm knows."""

import pytest

from features.errors import MissingWeights
from features.extract.adapters import timm_models
from features.extract.adapters.timm_models import find_timm_model

REPO = "timm/net.in1k"
CONFIG = {"size": 5, "pretrained_cfg": {"hf_hub_id": REPO}}


@pytest.fixture(autouse=True)
def mock_timm(monkeypatch):
    monkeypatch.setattr(timm_models, "_query_config", lambda name: CONFIG)


def test_weights_in_a_folder_are_preferred_to_the_cache(tmp_path, monkeypatch):
    snapshot = tmp_path / "snapshot"
    snapshot.mkdir()
    (snapshot / "config.json").write_text('{"architecture": "cached"}')
    monkeypatch.setattr(timm_models, "find_cached_model", {REPO: snapshot}.get)
    repo, config = find_timm_model("net", True, [tmp_path])
    assert (repo, config["architecture"]) == (REPO, "cached")

    (tmp_path / REPO).mkdir(parents=True)
    (tmp_path / REPO / "model.safetensors").touch()
    assert find_timm_model("net", True, [tmp_path]) == (REPO, CONFIG)


def test_missing_weights_are_an_error_only_if_they_are_required(tmp_path, monkeypatch):
    with pytest.raises(MissingWeights, match="5 MB, licence not stated"):
        find_timm_model("net", True, [tmp_path])
    assert find_timm_model("net", False, [tmp_path]) == (REPO, CONFIG)

    monkeypatch.setattr(timm_models, "missing_allowed", lambda: True)
    assert find_timm_model("net", True, [tmp_path]) == (REPO, CONFIG)
