"""No run is lost to an overlapping run, to `gc --trials` or to an override, and no copy takes a removed video."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import features
from features.cli import main
from features.config.schema import Config, read_config
from features.pipeline.commands import launcher
from features.pipeline.jobs.job import Job
from features.pipeline.planning.planner import make_plan
from features.pipeline.state.receipts import write_receipt
from features.pipeline.steps.report import write_report
from features.store.garbage.references import References
from features.store.runs.identity import DATA_KEYS, RESULT_KEYS
from features.store.store import Store
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import do, do_all
from tests.support.tried_project import TriedProject

pytestmark = pytest.mark.integration

FILE = ("--config-file", "config.yaml")
WEIGHTED = """\
def embed(clips, weights):
    return clips.mean((1, 2, 3)) * float(weights.read_text())
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = TriedProject(tmp_path / "tried")
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.chdir(project.folder)
    project.run()
    return project


@pytest.fixture
def run(project, capsys):
    def output(*words):
        capsys.readouterr()
        status, out, errors = commands(capsys)(*words)
        assert status == 0, errors
        return out

    return output


def rows(run, *options):
    return json.loads(run("runs", "--json", *options))


def stored(folder="store"):
    return {artifact.key for artifact in Store(folder).artifacts()}


def plan_power(project, power):
    models = [{"name": "idea.py:Distance", "power": power}]
    return make_plan(read_config(project.config | {"models": models}), 1, "config.yaml")


def do_rules(plan, rules):
    for rule in rules:
        for batch in plan.batches.get(rule, ()):
            write_receipt(plan, do(plan, rule, batch.id))


def finish(plan, done):
    do_rules(plan, [rule for rule in plan.rules if rule not in done])
    write_report(Job(plan, "report", "report", 1))


@pytest.mark.parametrize("done", [(), ("survey",)], ids=["queued", "surveyed"])
@pytest.mark.parametrize("later_power", [4, 2], ids=["edited", "edit undone"])
def test_of_two_overlapping_runs_the_later_plan_stays_current(project, run, done, later_power):
    earlier = plan_power(project, 3)
    do_rules(earlier, done)
    later = plan_power(project, later_power)
    do_all(later)
    finish(earlier, done)

    powers = [(row["options"]["power"], row["earlier"]) for row in rows(run, "--earlier")]
    assert [power for power, is_earlier in powers if not is_earlier] == [later_power] and (3, True) in powers

    run("gc", "--changed", "--days", 0, "--delete")
    assert not plan_power(project, later_power).batches


def test_a_run_gets_its_row_if_the_same_config_was_started_again_and_cancelled(project, run):
    first = plan_power(project, 3)
    do_rules(first, ["survey"])
    second = plan_power(project, 3)
    do_rules(second, ["survey"])
    finish(first, ["survey"])
    assert [(row["options"]["power"], row["time"]) for row in rows(run)] == [(3, second.planned)]


def test_a_version_from_a_clock_that_is_ahead_is_replaced(project, run):
    (manifest,) = features.open("store").roots
    Store("store").write_manifest(manifest.name, replace(manifest, time=manifest.time + 3600))
    do_all(plan_power(project, 3))
    assert [row["options"]["power"] for row in rows(run)] == [3]


def test_gc_waits_only_until_a_run_has_written_its_manifest(project):
    plan = plan_power(project, 3)
    with plan.announced():
        assert References(Store("store")).starting
        do_rules(plan, ["survey"])
        assert not References(Store("store")).starting


def extract_from_folder(run):
    run("run", "v", "--cores", 1, "--config", "boxes=motion")


def extract_without_file(run):
    Path("config.yaml").rename("aside.yaml")
    run("run", "--cores", 1, "--config", "root=v", "features={boxes: motion}", "report=table")
    Path("aside.yaml").rename("config.yaml")


def extract_in_python(run):
    features.run(root="v", features={"boxes": "motion"}, report="table", cores=1)


def import_clips(run):
    for video in Path("v").glob("*/*.avi"):
        Path("rows", video.parent.name).mkdir(parents=True, exist_ok=True)
        np.save(Path("rows", video.parent.name, video.stem), np.ones((1, 8), np.float32))
    run("import", "clips", "rows")


@pytest.mark.parametrize("compute", [extract_from_folder, extract_without_file, extract_in_python, import_clips])
def test_gc_frees_only_the_trials_of_a_config_file(project, run, compute):
    before = stored()
    compute(run)
    kept = stored()
    assert kept > before

    project.trial({"features.clips.gain": 5})
    run("gc", "--trials", "--days", 0, "--delete")
    assert stored() == kept


@pytest.fixture
def weighted(project):
    """The clips depend on a file of weights. `same` has a copy of it, and `tuned` another."""
    for folder, scale in {"weights": "1", "same": "1", "tuned": "2", "more": "3"}.items():
        Path(folder).mkdir()
        Path(folder, "w.txt").write_text(scale)
    Path("net.py").write_text(WEIGHTED)
    project.config["features"] = {"clips": {"backend": "net.py:embed", "length": 4, "weights": "w.txt"}}
    project.run()
    return project


@pytest.mark.parametrize("option", [("--config", "weights=./tuned/"), ("--weights", "tuned")])
def test_other_weights_make_a_trial(weighted, run, option):
    own = features.open("store").key("v", "test/ea", "clips")
    run("run", "--cores", 1, *FILE, *option)
    run("gc", "--changed", "--days", 0, "--delete")

    assert sorted((row["overrides"], row["caveats"]) for row in rows(run)) == [("", []), ("weights=tuned", [])]
    assert features.open("store", config="config.yaml").key("v", "test/ea", "clips") == own and own in stored()
    assert features.open("store", config="config.yaml weights=tuned").key("v", "test/ea", "clips") != own

    run("gc", "v", *FILE, "--config", "weights=tuned", "--delete")
    assert [row["overrides"] for row in rows(run)] == [""]


def test_the_same_weights_in_another_folder_make_no_run(weighted, run):
    weighted.model_option()
    Path("config.yaml").write_text(json.dumps(weighted.config))
    weighted.trial({"weights": ["same", "tuned"]})
    assert [(row["config"], row["options"]["power"]) for row in rows(run)] == [("config.yaml", 1)]


def test_two_folders_of_weights_stay_apart_without_a_file(weighted, run):
    shutil.rmtree("weights")
    for folder in ("tuned", "more"):
        run("run", "v", "--cores", 1, "--weights", folder, "--config", "clips=net.py:embed", "clips.weights=w.txt")
    run("gc", "--changed", "--days", 0, "--delete")
    keys = [each.key("v", "test/ea", "clips") for each in features.open("store").roots if each.videos]
    assert len(set(keys)) == 2 and set(keys) <= stored()


OTHER_KEYS = {
    "store": "elsewhere",
    "work": "elsewhere-work",
    "format": "hdf5",
    "device": "auto",
    "reader": "decord",
    "index": "decode",
    "batch": 1,
    "segment_frames": 8,
    "missing_labels": "skip",
    "on_demand": ["clips"],
    "names": "off",
    "report": "page",
    "plan": "all",
    "retry": "failed",
    "force": True,
}


def test_each_key_that_names_no_run_leaves_all_keys_alone(project):
    assert {*OTHER_KEYS, *RESULT_KEYS, *DATA_KEYS} == Config.model_fields.keys()
    (own,) = features.open("store").roots

    for key, value in OTHER_KEYS.items():
        assert getattr(read_config(project.config | {key: value}), key) != getattr(read_config(project.config), key)
        project.trial({key: value})
        (repeated,) = features.open("elsewhere" if key == "store" else "store").roots
        assert (repeated.name, set(repeated.keys())) == (own.name, set(own.keys())), key


def try_feature(project):
    return project.trial({"features.clips.gain": 5})


def try_other_labels(project):
    return project.trial(project.other_labels() | {"features.clips.gain": 5})


def run_second_config(project):
    return project.other_config({"features.boxes": "motion"})


def run_limited_config(project):
    return project.other_config({"features.boxes": "motion", "limit": 5})


def copy_to(run, command, name):
    Path("copy").mkdir()
    if command == "pull":
        run("pull", "store", name, "--store", "copy")
    elif command == "push":
        run("push", "copy", name)
    else:
        run("publish", "copy", name)


@pytest.mark.parametrize("older_run", [try_feature, try_other_labels, run_second_config, run_limited_config])
def test_no_copy_takes_a_removed_video(project, run, older_run):
    older_run(project)
    older = features.open("store").roots[0]
    source = older.datasets["v"]["test/ec"]
    private = {keys[source] for keys in older.features["v"].values()}
    private |= {*older.named["scores"].values(), *older.named["evaluation"].values()}
    Path("v/test/ec.avi").unlink()
    project.run()

    # `publish` rejects a config whose list is outdated, if a name leads to it.
    for command in ("push", "pull") if older_run is run_second_config else ("push", "pull", "publish"):
        for name in ("v", "v/test", "v/clips"):
            copy_to(run, command, name)
            assert stored("copy") and stored("copy").isdisjoint(private), (command, name)
            texts = [file.read_text() for file in Path("copy/roots").iterdir()]
            assert not any("test/ec" in text or source in text for text in texts), (command, name)
            shutil.rmtree("copy")


def test_a_trial_is_copied_whole_if_it_has_no_removed_video(project, run, caplog):
    try_feature(project)
    project.trial(project.subset())
    project.add()
    project.run()
    copy_to(run, "push", "v")
    assert len(rows(run, "--store", "copy")) == 3 and "leaving out" not in caplog.text


def test_a_copy_keeps_the_other_videos_of_an_older_trial(project, run, caplog):
    options = try_feature(project)
    Path("v/test/ec.avi").unlink()
    project.run()
    copy_to(run, "push", "v")
    assert "leaving out 1 video that v no longer has" in caplog.text and options[-1] in caplog.text

    trial = features.open("copy", config="config.yaml features.clips.gain=5")
    assert [trial.key("v", video, "clips") in stored("copy") for video in trial.videos("v")] == [True] * 4


def test_the_model_of_an_older_training_scores_with_the_videos_that_remain(project, run):
    Path("v/train/tb.avi").unlink()
    do_rules(plan_power(project, 2), ["survey"])
    Path("copy").mkdir()
    assert main(["push", "copy", "v"]) == 1  # the next training is missing
    shutil.copytree("v", "other")
    values = {key: project.config[key] for key in ("features", "models", "report")}
    Path("apply.yaml").write_text(json.dumps(values | {"root": "other", "store": "copy", "learned": "v"}))
    run("run", "--cores", 1, "--config-file", "apply.yaml")
    assert [(row["dataset"], row["model"]) for row in rows(run, "--store", "copy")] == [("other", "distance")]
