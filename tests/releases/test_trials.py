"""A release's trials, which recorded no data, stay apart from their config's own run."""

import json

import pytest

import features
from features.cli import main
from features.store.manifest import manifest_name
from features.store.runs.identity import RunName
from features.store.runs.times import record_run_time
from tests.releases.samples import install_sample, release_samples
from tests.support.commands import commands


@pytest.mark.parametrize("sample", release_samples("trials"))
def test_trial_with_other_labels_is_named_and_a_deleted_video_stays_away(sample, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    run = commands(capsys)
    rows = json.loads(run("runs", "--json", "--config-file", "config.yaml")[1])
    assert sorted(row["overrides"] for row in rows) == ["", "dataset.labels=other.csv", "models.distance.power=1"]
    own = features.open("store", config="config.yaml").dataset("v")
    assert own["test/eb"].labels.any()
    assert list(features.open("store").dataset("v", ["boxes"])) == list(own) and "train/tb" not in own


@pytest.mark.parametrize(("overrides", "abnormal"), [((), 8), (("--config", "dataset.labels=other.csv"), 0)])
@pytest.mark.parametrize("has_run_again", [False, True])
@pytest.mark.parametrize("sample", release_samples("trials"))
def test_export_takes_the_labels_of_the_named_run(sample, overrides, abnormal, has_run_again, tmp_path, monkeypatch):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    if has_run_again:
        record_run_time(tmp_path / "store", manifest_name(RunName("config.yaml"), "v"))
    assert main(["export", "scores", "--config-file", "config.yaml", "--out", "out", *overrides]) == 0
    labels = [line.split(",")[2] for line in (tmp_path / "out/eb_scores.csv").read_text().splitlines()[1:]]
    assert labels.count("1") == abnormal


@pytest.mark.parametrize("sample", release_samples("trials"))
def test_freeing_a_config_keeps_its_trials(sample, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(install_sample(sample, tmp_path))
    run = commands(capsys)
    assert run("gc", "v", "--config-file", "config.yaml", "--delete")[0] == 0
    assert len(json.loads(run("runs", "--json", "--config-file", "config.yaml")[1])) == 2
