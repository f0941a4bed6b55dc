"""Runs that recorded no digests of their config file keep their rows, until the file or its code is edited."""

import json
from pathlib import Path

import pytest

from features.evaluate.caveats import BEFORE_EDIT
from features.pipeline.commands import launcher
from features.store.store import Store
from tests.releases.keep import LOOPED_OVERRIDES
from tests.releases.samples import install_sample, release_samples
from tests.support.in_process import in_this_process
from tests.support.mock_trainer import commit_all

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True, params=release_samples("looped"))
def sample(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path / "project"))
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    commit_all("method")


def output(features, *words):
    status, out, errors = features(*words)
    assert status == 0, errors
    return out


def comparable(text):
    """A row's key depends on the project's folder."""
    rows = [row | {"run": "", "time": 0} for row in json.loads(text)]
    return sorted(rows, key=lambda row: (row["config"], row["model"]))


def outdated(features):
    return {row["overrides"] for row in json.loads(output(features, "runs", "--json")) if BEFORE_EDIT in row["caveats"]}


def test_the_rows_and_pins_stay_and_nothing_is_computed(features):
    recorded = comparable(Path("rows.json").read_text())
    assert len(recorded) == 6 and comparable(output(features, "runs", "--json")) == recorded

    artifacts = {artifact.path for artifact in Store("store").artifacts()}
    for overrides in ((), *(("--config", word) for word in LOOPED_OVERRIDES)):
        output(features, "run", "--cores", 1, *overrides)
    assert {artifact.path for artifact in Store("store").artifacts()} == artifacts

    output(features, "gc", "--changed", "--trials", "--days", 0, "--delete")
    assert comparable(output(features, "runs", "--json")) == recorded
    assert len(json.loads(output(features, "pin", "--json"))) == 3


def test_unpinned_trials_are_freed(features):
    output(features, "pin", "yard", "--remove")
    output(features, "gc", "--trials", "--days", 0, "--delete")
    assert [row["overrides"] for row in json.loads(output(features, "runs", "--json"))] == ["", ""]


def test_an_edit_marks_them_until_they_are_repeated(features):
    output(features, "run", "--cores", 1, "--config", "models.named.bonus.hall=8")
    assert outdated(features) == set()

    Path("named.py").write_text(Path("named.py").read_text().replace("[sum(", "[-sum("))
    output(features, "run", "--cores", 1)
    output(features, "run", "--cores", 1, "--config", "models.named.bonus.hall=8")
    output(features, "gc", "--changed", "--days", 0, "--delete")
    assert outdated(features) == set(LOOPED_OVERRIDES)

    for word in LOOPED_OVERRIDES:
        output(features, "run", "--cores", 1, "--config", word)
    assert outdated(features) == set()
