"""The entries of the model `import` that a release printed still work, and keep their keys after a new export."""

import json
from pathlib import Path

import numpy as np
import pytest
from sklearn.metrics import roc_auc_score

import features as package
from features.pipeline.commands import launcher
from tests.releases.samples import install_sample, release_samples
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True, params=release_samples("imported"))
def _project(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)


def stored_results():
    return set(Path("store/objects").rglob("*.zip"))


def test_a_row_with_its_list_and_a_table_with_classes_are_reused(features):
    released = stored_results()
    package.run("config.yaml", cores=1)  # reads the scores again, since 0.17.0 checked them less
    before = stored_results()
    assert released < before
    assert not [path for path in before - released if "clips" in path.parts]
    assert features("export", "clips", "--layout", "rtfm", "--out", "rtfm", "--replace")[0] == 0
    rows = {row["model"]: row for row in package.run("config.yaml", cores=1).rows}
    assert len(before) >= 5 and stored_results() == before

    entry = json.loads(Path("config.yaml").read_text())["models"][0]
    expected = roc_auc_score(np.load("rtfm/gt-yard.npy"), np.load(entry["file"]))
    assert rows["RTFM"]["micro_auc"] == pytest.approx(expected)
