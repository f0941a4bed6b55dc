"""Stored trees and timm features stay usable, although each sample was recorded with its release's own libraries."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

import features as package
from features.config.schema import load_config
from features.evaluate.scores import Scores
from features.pipeline.commands import launcher
from features.pipeline.planning.run_loader import open_run
from features.store.store import Store
from tests.releases.keep import LIBRARIES_CONFIG
from tests.releases.samples import install_sample, release_samples
from tests.support.in_process import in_this_process

pytestmark = [pytest.mark.integration, pytest.mark.filterwarnings("ignore:Trying to unpickle estimator")]


@pytest.fixture(autouse=True, params=release_samples("libraries"))
def _project(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)


def stored(*kinds):
    return {
        artifact.path: artifact.path.stat().st_ino for artifact in Store("store").artifacts() if artifact.kind in kinds
    }


def read_scores(model, video):
    library = package.open("store")
    with library.read_named(f"yard/{model}", "scores") as artifact:
        return Scores(artifact).frames(str(library.source("yard", video)))


def test_a_run_reuses_every_feature_and_model_and_gives_the_same_scores():
    released = stored("clips", "maps", "model")
    recorded = {model: read_scores(model, "test/run") for model in ("forest", "regressors")}
    for path in stored("scores", "evaluation"):
        path.unlink()

    package.run("config.yaml", cores=1)

    assert stored("clips", "maps", "model") == released
    for model, scores in recorded.items():
        assert np.ptp(scores) > 0
        np.testing.assert_array_equal(read_scores(model, "test/run"), scores)


def test_the_models_score_a_video_whose_features_are_computed_today():
    recorded = read_scores("regressors", "test/run")
    Path("hall/test").mkdir(parents=True)
    shutil.copy("yard/test/run.mp4", "hall/test")
    for path in stored("clips", "maps", "scores"):
        path.unlink()
    Path("hall.yaml").write_text(json.dumps(LIBRARIES_CONFIG | {"root": "hall", "learned": "yard"}))

    package.run("hall.yaml", cores=1)

    library = package.open("store")
    with library.read_named("hall/regressors", "scores") as artifact:
        np.testing.assert_array_equal(Scores(artifact).frames(str(library.source("hall", "test/run"))), recorded)


def test_compute_finds_features_that_no_manifest_lists():
    released = stored("clips", "maps")
    shutil.rmtree("store/roots")
    package.compute("yard/test/run.mp4", **LIBRARIES_CONFIG["features"])
    assert stored("clips", "maps") == released


def test_a_recipe_that_is_not_stored_gets_the_key_of_an_empty_store():
    config = load_config(Path("config.yaml"))
    config = config.model_copy(update={"features": {"clips": config.features["clips"] | {"seed": 1}}})
    elsewhere = config.model_copy(update={"store": (Path("empty"),)})
    assert open_run(config).stages.recipes == open_run(elsewhere).stages.recipes
