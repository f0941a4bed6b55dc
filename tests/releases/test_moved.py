"""A release's record of a moved folder, and its trial with `limit`, keep their meaning."""

import json

import pytest

from tests.releases.samples import install_sample, release_samples
from tests.support.moved_project import observe


@pytest.mark.parametrize("sample", release_samples("moved"))
def test_the_run_on_the_new_folder_is_the_configs_own(sample, tmp_path, monkeypatch, features):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    rows = json.loads(features("runs", "--json")[1])
    assert [(row["options"]["version"], row["videos"]) for row in rows] == [(1, 3), (2, 2)]

    assert features("gc", "--changed", "--days", 0, "--delete")[0] == 0
    observed = observe("v")
    assert observed["own row"] == observed["all rows"] == [observed["exported scores"]] == [[1, 3]]
    assert observed["videos"] == ["Test001", "Test002", "Test003", "Train001", "Train002"]
