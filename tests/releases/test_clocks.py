"""A stored model of `motion` scores only footage with the clock of its training videos."""

import json
import shutil
from pathlib import Path

import pytest

from features.pipeline.commands import launcher
from features.store.store import Store
from tests.releases.samples import install_sample, release_samples
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True, params=release_samples("clocks"))
def _project(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)


def restore_scan_cache():
    shutil.copytree("scan-cache", "store/sources")


def plan_scoring(features, model, footage):
    config = {"root": f"{footage}/test", "features": {}, "models": [], "learned": model}
    Path("new.yaml").write_text(json.dumps(config))
    status, _, errors = features("plan", "--config-file", "new.yaml")
    return status, " ".join(errors.split())


def test_the_manifests_hold_the_clocks():
    clocks = {manifest.config: manifest.clock for manifest in Store("store").manifests()}
    assert clocks == {"timed.yaml": "stated", "images.yaml": "assumed", "raw.yaml": "stated"}


@pytest.mark.parametrize(
    ("model", "footage", "refusal"),
    [
        ("timed", "timed", ""),
        ("timed", "images", "image-fps.txt"),
        ("timed", "raw", "ffmpeg"),
        ("images", "images", ""),
        ("images", "timed", "from images without a frame rate"),
    ],
)
def test_the_manifest_decides_without_the_scan_cache(features, model, footage, refusal):
    status, errors = plan_scoring(features, model, footage)
    assert status == (2 if refusal else 0) and refusal in errors, errors


@pytest.mark.parametrize(("footage", "refusal"), [("raw", ""), ("timed", "from raw streams without a frame rate")])
def test_the_scan_cache_corrects_the_clock_of_raw_streams(features, footage, refusal):
    restore_scan_cache()
    status, errors = plan_scoring(features, "raw", footage)
    assert status == (2 if refusal else 0) and refusal in errors, errors


def test_the_model_scores_a_new_video(features):
    status, _, errors = features("score", "timed/test/run.mp4", "--model", "timed", "--cores", 1)
    assert status == 0, errors
