"""The models of a `script` keep their keys, scores and files, and so does a class that reads names and a mapping."""

from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pytest

import features as package
from features.errors import ConfigError
from features.evaluate.scores import Scores
from features.pipeline.commands import launcher
from features.store.inspection.verify import verify_artifact
from features.store.store import Store
from tests.releases.samples import install_sample, release_samples, releases_since
from tests.support.in_process import in_this_process
from tests.support.mock_trainer import commit_all

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True, params=release_samples("scripted"))
def sample(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    commit_all("method")
    return request.param


def stored_results():
    return {artifact.path for artifact in Store("store").artifacts() if artifact.kind != "evaluation"}


def frame_scores(model, video):
    library = package.open("store")
    with library.read_named(f"yard/{model}", "scores") as artifact:
        return Scores(artifact).frames(str(library.source("yard", video)))


def test_the_scores_are_read():
    assert [problem for artifact in Store("store").artifacts() for problem in verify_artifact(artifact.path)] == []
    np.testing.assert_array_equal(frame_scores("method 3", "test/hall"), 3 + np.arange(32))
    np.testing.assert_array_equal(frame_scores("named", "test/fall2"), np.full(32, 2))


def test_the_files_of_each_seed_are_exported(features):
    status, _, errors = features("export", "outputs", "--out", "outputs")
    assert status == 0, errors
    for seed in (0, 3):
        folder = Path(f"outputs/method {seed}")
        assert next(folder.rglob("best.pt")).read_bytes() == bytes(range(seed, 256))
        assert next(folder.rglob("train.log")).read_text() == f"seed {seed}"


def test_a_run_reuses_every_feature_model_and_score():
    released = stored_results()
    package.run("config.yaml", cores=1)
    assert stored_results() == released


def test_a_reordered_mapping_stops_a_run_only_if_the_release_recorded_its_order(sample):
    config = Path("config.yaml")
    config.write_text(config.read_text().replace('"fall": 2, "hall": 1', '"hall": 1, "fall": 2'))
    released = stored_results()
    has_order = sample.parent.name in releases_since(0, 19)
    with pytest.raises(ConfigError, match="order of") if has_order else nullcontext():
        package.run("config.yaml", cores=1)
    assert stored_results() == released
