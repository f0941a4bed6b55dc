"""Manifests of each version give the same reads as in their release. In version 1, trials shared a name."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

import features as package
from features.store.manifest import parse_manifest, serialise_manifest
from features.store.store import Store
from features.utils.text.formatting import format_size
from tests.releases.many_runs import kept_keys, read_keys
from tests.releases.samples import install_sample, release_samples

SOURCE, KEY = "ab" * 32, "cd" * 32
# A manifest as 0.20.0 writes it. Later versions must read this text, and give it the same file name.
VERSION_2 = {
    **{"version": 2, "project": "0123456789abcdef", "owner": "ann", "path": "/lab", "time": 1.0},
    **{"config": "c.yaml", "overrides": ["features.flow=dis", "root=v"], "generated": "work/config.yaml"},
    **{"partial": False, "replaces": {}, "frozen": {}, "asked": {}, "named": {}},
    "datasets": {"v": {"videos": ["a"], "sources": SOURCE, "features": {"flow": KEY}}},
}


@pytest.fixture(params=release_samples("runs"))
def observed(request, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(request.param, tmp_path))
    return json.loads(Path("observed.json").read_text())


def test_version_2_keeps_its_fields_and_its_name():
    manifest = parse_manifest(json.dumps(VERSION_2).encode(), "a sample")
    assert (str(manifest.identity), manifest.key("v", "a", "flow")) == ("c.yaml features.flow=dis root=v", KEY)
    assert manifest.name == "0123456789abcdef.669af661687d1a2911c9"
    assert json.loads(serialise_manifest(manifest)) == VERSION_2


def test_reads_are_the_same_also_after_gc(observed, features):
    assert read_keys() == observed["reads"]
    assert set(observed["kept"]) <= set(kept_keys()) < {file.key for file in Store("store").artifacts()}

    assert features("gc", "--changed", "--days", 0, "--delete")[0] == 0
    assert read_keys() == observed["reads"]


def test_every_trial_has_a_row_and_a_copy(observed, features):
    overrides = ["", "features.clips.gain=5", "limit=1", "models.distance.power=3", "models.distance.power=4"]
    for options in ((), ("--config-file", "config.yaml")):
        rows = json.loads(features("runs", "--json", *options)[1])
        assert sorted(row["overrides"].replace("root=disk/v", "").strip() for row in rows) == overrides

    assert features("pull", "store", "v", "--store", "copy")[0] == 0
    trial = "config.yaml models.distance.power=4"
    assert package.open("copy", config=trial).named_key("v", "evaluation") == observed["reads"][trial][-1]


def test_gc_frees_the_trials_that_are_old_and_not_pinned(observed, features):
    def runs(project=None):
        return {str(run.identity) for run in package.open("store", project).selection.runs}

    before = runs("all")
    assert features("gc", "--trials", "--days", 36500, "--delete")[0] == 0
    assert runs("all") == before

    assert features("gc", "--trials", "--days", 0, "--delete")[0] == 0
    of_folder = {f"config.yaml features.boxes={backend}" for backend in ("motion", "gradient")}
    assert runs() == {"config.yaml root=disk/v", "config.yaml models.distance.power=3", *of_folder}
    assert len(runs("all") - runs()) == 2  # the colleague's
    assert not Store("store").has("scores", observed["reads"]["config.yaml models.distance.power=4"][3])
    assert Store("store").has("scores", observed["reads"]["config.yaml models.distance.power=3"][3])


def test_the_advice_of_gc_with_trials_is_what_the_further_flag_frees(observed, features):
    def freed(*flags):
        return sum(row["bytes"] for row in json.loads(features("gc", "--days", 0, "--json", *flags)[1])["kinds"])

    further = freed("--trials", "--changed") - freed("--trials")
    assert further > 0
    assert f"--changed --days 0 would free another {format_size(further)}" in features("gc", "--trials", "--days", 0)[1]


def test_the_rows_of_several_projects_name_theirs(observed, features):
    own = package.open("store", config="config.yaml").roots[0]
    theirs = replace(own, project="ab" * 8, path="/lab/bob")
    Store("store").write_manifest(theirs.name, theirs)

    assert "project" not in features("runs")[1].splitlines()[0]
    head, *rows = features("runs", "--project", "all")[1].splitlines()
    assert head.endswith("project")
    assert [sum(row.endswith(run.path) for row in rows) for run in (own, theirs)] == [5, 1]
