"""Runs without a user name or a writable home, as under `docker run --user`."""

import os
import subprocess
import sys
from pathlib import Path

import platformdirs
import pytest

from features.extract.pretrained.hub_cache import find_cached_model
from features.utils.process import environment
from features.utils.process.environment import limit_hub_timeout, writable_folders
from tests.datasets import layouts

FOLDERS = ("XDG_CACHE_HOME", "XDG_CONFIG_HOME", "HF_HOME", "HF_HUB_CACHE", "TORCH_HOME", "MPLCONFIGDIR")


@pytest.fixture(autouse=True)
def _no_settings(tmp_path, monkeypatch):
    for name in ("USER", "LOGNAME", "LNAME", "USERNAME", *FOLDERS):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))


def test_a_writable_home_is_used(tmp_path):
    assert writable_folders(tmp_path / "scratch") == {}


def test_hub_models_are_still_found_in_an_unwritable_cache(tmp_path, monkeypatch):
    snapshot = tmp_path / "home/.cache/huggingface/hub/models--a--b/snapshots/main"
    layouts.files(snapshot, "config.json", "model.safetensors", "preprocessor_config.json")
    (tmp_path / "home/.cache/snakemake").touch()  # even root cannot write into a file
    for name, value in writable_folders(tmp_path / "scratch").items():
        monkeypatch.setenv(name, value)
    assert os.environ["XDG_CACHE_HOME"] == str(tmp_path / "scratch") and find_cached_model("a/b") == snapshot


@pytest.mark.parametrize("variable", [None, "HOME", "XDG_CACHE_HOME"], ids=["unset", "empty", "only a cache"])
def test_snakemake_finds_its_folders_without_a_home(tmp_path, monkeypatch, variable):
    monkeypatch.delenv("HOME")
    monkeypatch.setattr("pwd.getpwuid", {}.__getitem__)
    monkeypatch.setattr(environment, "_can_write", lambda folder: folder.is_relative_to(tmp_path))
    if variable:
        monkeypatch.setenv(variable, "" if variable == "HOME" else str(tmp_path / "cache"))
    assert find_cached_model("a/b") is None
    for name, value in writable_folders(tmp_path / "scratch").items():
        monkeypatch.setenv(name, value)
    assert platformdirs.user_config_path("snakemake").is_relative_to(tmp_path)
    assert platformdirs.user_cache_path("snakemake").is_relative_to(tmp_path)


@pytest.mark.slow
@pytest.mark.integration
def test_a_run_finishes(tmp_path, monkeypatch, scheduler):
    layouts.images(tmp_path / "videos" / "a", 3, ".png")
    layouts.files(tmp_path, "home", "site/sitecustomize.py")
    (tmp_path / "site" / "sitecustomize.py").write_text("import pwd; pwd.getpwuid = {}.__getitem__")
    (tmp_path / "job.yaml").write_text("{dataset: folder, root: videos, features: {}, models: []}")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "site"))
    command = [Path(sys.executable).with_name("features"), "run", "--config-file", "job.yaml", "--cores", "1"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert (tmp_path / "work" / "report.html").exists()


@pytest.mark.parametrize(("given", "used"), [("30", "30"), ("1500000000", "86400"), ("", "")])
def test_a_timeout_of_decades_is_capped(monkeypatch, given, used):
    monkeypatch.setenv("HF_HUB_ETAG_TIMEOUT", given)
    limit_hub_timeout()
    assert os.environ["HF_HUB_ETAG_TIMEOUT"] == used
