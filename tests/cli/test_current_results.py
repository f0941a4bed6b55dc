"""A run leaves current results, and each caller gets its own."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import features
from features.config.schema import load_config
from features.pipeline.commands import launcher
from features.pipeline.planning.planner import make_plan
from tests.support.commands import commands
from tests.support.finished_project import ABNORMAL, CHANGES, write_labels, write_project
from tests.support.in_process import in_this_process
from tests.support.lab import do

FIGURES = True
pytestmark = pytest.mark.integration
FLIPPED = "models=[{name: idea.py:Distance, sign: -1}]"


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Run a command that must succeed in a new project, and return its output. `started` counts the workflows."""

    def run(*words):
        status, output, errors = commands(capsys)(*words)
        assert status == 0, errors
        return output

    run.started = []
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", lambda *given: run.started.append(given) or in_this_process(*given))
    write_project()
    return run


def test_edited_training_labels_reach_the_store_without_a_model(run):
    write_project(models=[])
    run("run")
    for text in (ABNORMAL, "1\n" * 12):
        write_labels("train/a", text)
        run("run")
        assert features.open("store").dataset("v")["train/a"].labels.tolist() == [*map(int, text.split())]
    Path("v/train/b.mp4").rename("v/test/b.mp4")
    run("run")
    assert features.open("store").dataset("v")["test/b"].split == "test"
    run.started.clear()
    run("run")
    assert not run.started


def test_the_summary_follows_labels_that_another_target_has_stored(run):
    run("run")
    write_labels("train/a", ABNORMAL)
    plan = make_plan(load_config(Path("config.yaml")), 1, "config.yaml")
    do(plan, "survey", plan.batches["survey"][0].id)
    assert "labels for 3 of 4 videos" in run("run")
    Path("v/labels.txt").touch()  # changes only a note
    assert "labels.txt is ignored" in run("run")


def test_every_deleted_or_truncated_output_is_restored(run):
    run("run")
    outputs = [path for path in Path("work").rglob("[!.]*.*") if "plans" not in path.parts]
    names = {path.name for path in outputs}
    assert {"events.csv", "outages.csv", "events.json", "summary.txt", "roc.svg"} <= names
    for path in {path.parent / path.suffix: path for path in outputs if path.suffix != ".json"}.values():
        path.unlink()
        run("run")
        assert path.exists(), path
    table = Path("work/outages.csv").read_text()
    Path("work/outages.csv").write_text("")
    CHANGES["deleted figures"]()
    run("run")
    assert Path("work/outages.csv").read_text() == table and Path("work/figures/roc.svg").exists()


def test_concurrent_calls_get_their_own_results(run, monkeypatch, capsys):
    second_started = threading.Event()

    def slow_start(*given):
        """Give the other call time to replace the config, as Snakemake's start does."""
        if run.started:
            second_started.set()
        run.started.append(given)
        second_started.wait(1)
        return in_this_process(*given)

    def auc(sign):
        result = features.run("config.yaml", cores=1, models=[{"name": "idea.py:Distance", "sign": sign}])
        return next(row["micro_auc"] for row in result.rows if row["role"] == "model")

    monkeypatch.setattr(launcher, "run_workflow", slow_start)
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(auc, (1, -1))) == [1, 0]
    assert "waiting for another run in work" in capsys.readouterr().err


def test_a_second_config_option_adds_to_the_first(run):
    run("run", "--config", "work=elsewhere", "device=cuda:7", "--config", "models=[]", "device=cpu")
    assert json.loads(Path("elsewhere/events.json").read_text())["model"] is None


def test_runs_with_overrides_are_found_by_their_config_file(run):
    def listed(*words):
        rows = json.loads(run("runs", "--json", "--config-file", "c.yaml", *words))
        return {row["config"]: row["figures"]["micro_auc"] for row in rows}

    Path("config.yaml").rename("c.yaml")
    flipped = {f"c.yaml {FLIPPED}": 0}
    run("run", "--config-file", "c.yaml", "--config", "device=cpu")
    assert listed() == {"c.yaml": 1}
    run("run", "--config-file", "c.yaml", "--config", FLIPPED)
    assert listed() == {"c.yaml": 1, **flipped} == listed("--earlier")
    assert listed("--config", FLIPPED) == flipped
    assert [row["config"] for row in json.loads(run("runs", "--json", "--config", FLIPPED))] == [*flipped]
    with features.open("store", config="c.yaml").read_named("v/distance", "scores") as scores:
        assert scores["scores"][:].min() > 0
    # The generated file means the run that it was last written for.
    (latest,) = json.loads(run("runs", "--json", "--config-file", "work/config.yaml"))
    assert (latest["config"], latest["figures"]["micro_auc"]) == (f"c.yaml {FLIPPED}", 0)

    Path("copy.yaml").write_text(Path("work/config.yaml").read_text().replace("sign: -1", "sign: 2"))
    run("run", "--config-file", "copy.yaml")
    run("run", "--config-file", "c.yaml")
    assert listed() == {"c.yaml": 1, **flipped}


def test_an_ignored_store_variable_is_reported(run, monkeypatch, caplog):
    write_project(models=[])
    monkeypatch.setenv("FEATURES_STORE", "elsewhere")
    for call in (lambda: run("run"), features.run, lambda: features.compute("v/test/slow.mp4", boxes="motion")):
        caplog.clear()
        call()
        assert "$FEATURES_STORE (elsewhere)" in caplog.text
    caplog.clear()
    run("run", "--store", "store")
    monkeypatch.setenv("FEATURES_STORE", str(Path("store").absolute()))
    run("run")
    assert "FEATURES_STORE" not in caplog.text
