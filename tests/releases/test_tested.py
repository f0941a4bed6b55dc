"""Scripts whose stored files have no times keep their rows and exports. Only one with `score` trains again."""

import json
from pathlib import Path

import numpy as np
import pytest

import features as package
from features.config.trained.loading import load_trained_stages
from features.errors import ConfigError
from features.pipeline.commands import launcher
from features.store.store import Store
from tests.releases.samples import install_sample, release_samples
from tests.releases.test_scripted import frame_scores
from tests.support.in_process import in_this_process
from tests.support.mock_trainer import commit_all

pytestmark = pytest.mark.integration

LABELS = ("alone", "frozen", "apart")


@pytest.fixture(autouse=True, params=release_samples("tested"))
def _sample(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    commit_all("method")


def stored_results():
    return {(artifact.kind, artifact.key) for artifact in Store("store").artifacts() if artifact.kind != "evaluation"}


def test_the_rows_and_files_are_as_they_were_stored(features):
    rows = {row["model"]: row["figures"] for row in json.loads(features("runs", "--json")[1])}
    assert rows == json.loads(Path("rows.json").read_text()) and rows.keys() == {*LABELS}
    assert features("export", "outputs", "--out", "outputs")[0] == 0
    assert [Path("outputs", label, "out/epoch_10").read_text() for label in LABELS] == ["10"] * 3


def test_only_the_script_with_score_trains_again_and_then_finds_its_last_checkpoint():
    released = stored_results()
    assert [frame_scores(label, "test/hall")[0] for label in LABELS] == [10, 10, 9]
    package.run("config.yaml", cores=1)
    library = package.open("store")
    assert stored_results() - released == {
        (kind, library.named_key("yard/apart", kind)) for kind in ("model", "scores")
    }
    for label in LABELS:
        np.testing.assert_array_equal(frame_scores(label, "test/hall"), 10 + np.arange(32))


def test_a_model_without_times_scores_no_other_dataset():
    config = json.loads(Path("config.yaml").read_text())
    Path("config.yaml").write_text(json.dumps(config | {"models": config["models"][2:]}))
    with pytest.raises(
        ConfigError, match=r"an earlier release has trained the script 'apart'.* run config\.yaml again"
    ):
        load_trained_stages(package.open("store"), "config.yaml")
