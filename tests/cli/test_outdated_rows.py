"""A row says that it is outdated if its config file or its code differs in the file's latest run."""

import csv
import json
from contextlib import chdir
from pathlib import Path

import pytest

from features.cli import main
from features.config.schema import load_config, read_config
from features.evaluate.caveats import BEFORE_EDIT
from features.pipeline.commands import launcher
from features.pipeline.planning.planner import make_plan
from features.store.runs.names import run_name
from tests.support.commands import commands
from tests.support.edited_project import CODE, write_video
from tests.support.in_process import in_this_process
from tests.support.lab import do_all
from tests.support.mock_trainer import commit_all
from tests.support.tried_project import TriedProject

pytestmark = pytest.mark.integration

GAIN = "features.clips.gain=5"
SCRIPT = """\
import csv, sys
import numpy as np
rows = csv.DictReader(open(sys.argv[1] + "/test.csv"))
np.savez(sys.argv[2] + "/scores.npz", **{row["video"]: np.arange(int(row["frames"])) for row in rows})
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


def save(project):
    """Write the edits, without a run."""
    Path("idea.py").write_text(CODE.format(**project.factors))
    Path("config.yaml").write_text(json.dumps(project.config))


def outdated(run, field="overrides"):
    return sorted(row[field] for row in json.loads(run("runs", "--json")) if BEFORE_EDIT in row["caveats"])


def edit_score(project):
    project.factors["score"] *= -1


def edit_feature_code(project):
    project.factors["embed"] = 2


def edit_labels(project):
    project.config["dataset"]["labels"] = project.other_labels()["dataset.labels"]


def relabel_model(project):
    project.config["models"][0]["label"] = "other"


EDITS = [
    edit_score,
    edit_feature_code,
    edit_labels,
    relabel_model,
    TriedProject.model_option,
    TriedProject.feature_option,
]


@pytest.mark.parametrize("edit", EDITS)
def test_an_edit_marks_the_other_runs_until_each_is_repeated(project, run, edit):
    project.trial({"features.clips.gain": 5})
    assert outdated(run) == []

    edit(project)
    save(project)
    project.trial({"features.clips.gain": 7})
    assert outdated(run) == ["", GAIN]

    project.run()
    run("gc", "--changed", "--days", 0, "--delete")
    assert outdated(run) == [GAIN]

    project.trial({"features.clips.gain": 5})
    assert outdated(run) == []


def test_a_loop_without_an_own_run_is_marked_in_every_output(project, run):
    run("gc", "v", "--delete")
    project.trial({"models.distance.power": 3})
    edit_score(project)
    save(project)
    project.trial({"models.distance.power": 4})

    rows = {row["overrides"]: row for row in json.loads(run("runs", "--json"))}
    assert outdated(run) == ["models.distance.power=3"]
    marked = [row for row in csv.DictReader(run("runs", "--csv").splitlines()) if BEFORE_EDIT in row["caveat"]]
    assert [(row["model"], row["overrides"]) for row in marked] == [("distance", "models.distance.power=3")]

    keys = [row["run"] for row in rows.values()]
    for options in ((), ("--latex",), ("--latex", "--wide"), ("--compare", *keys)):
        assert BEFORE_EDIT in run("runs", *options), options
    run("runs", "--html", "runs.html")
    assert BEFORE_EDIT in Path("runs.html").read_text()

    for key in keys:
        (lead,) = json.loads(run("runs", "--lead", key, "--json"))
        assert (lead["lead"], lead["significant"]) == (None, False)
        assert BEFORE_EDIT in lead["reason"] and BEFORE_EDIT in run("runs", "--lead", key)


def test_only_the_edited_model_is_marked(project, run):
    project.config["models"].append({"name": "idea.py:Distance", "label": "distance-b", "power": 3})
    project.run()
    project.trial({"models.distance.power": 4})
    project.config["models"][1]["power"] = 5
    project.run()
    assert outdated(run, "model") == ["distance-b"]


def test_what_no_row_depends_on_marks_none(project, run):
    project.trial({"features.clips.gain": 5})
    project.trial(project.subset())
    project.config["features"]["boxes"] = "motion"
    project.config["models"].append({"name": "idea.py:Distance", "label": "cubed", "power": 3})
    project.config |= {"batch": 2, "protocols": ["raw", "gaussian-per-video"]}
    write_video(Path("v/train/tc.avi"), 70)
    project.run()
    Path("idea.py").write_text("# a comment\n" + Path("idea.py").read_text())
    project.trial({"models": ["idea.py:Distance"], "features.frames": {"every": 2}})
    assert outdated(run) == []


def test_undoing_an_edit_clears_the_mark(project, run):
    project.trial({"features.clips.gain": 5})
    for expected in ([GAIN], []):
        project.model_option()
        project.run()
        assert outdated(run) == expected


def test_code_that_only_overrides_name_counts_too(project, run):
    def try_model(label):
        project.trial({"models": [{"name": "new.py:Distance", "label": label}]})

    Path("new.py").write_text(CODE.format(**project.factors))
    try_model("first")
    try_model("second")
    assert outdated(run) == []

    Path("new.py").write_text(CODE.format(**project.factors | {"score": -1}))
    try_model("third")
    assert outdated(run, "model") == ["first", "second"]


@pytest.mark.parametrize("defaults", [{"width": 1}, {}], ids=["complete", "needs its override"])
def test_an_edit_of_a_script_marks_its_trials(project, run, defaults):
    def try_width(width):
        project.trial({"models": [entry | {"width": width}]})

    Path("mine").mkdir()
    Path("mine/train.py").write_text(SCRIPT)
    commit_all("mine")
    entry = {"name": "script", "code": "mine", "command": "python train.py {data} {out} {width}"}
    project.config["models"] = [entry | defaults]
    run("gc", "v", "--delete")
    save(project)
    try_width(2)
    try_width(3)
    assert outdated(run) == []

    Path("mine/train.py").write_text(SCRIPT.replace("np.arange", "-np.arange"))
    try_width(3)
    assert [overrides[-10:] for overrides in outdated(run)] == ["width: 2}]"]


def test_snakemake_and_the_command_agree(project, run):
    def snakemake(**changes):
        do_all(make_plan(read_config(project.config | changes), 1, run_name(["config.yaml"], changes)))

    project.trial({"features.clips.gain": 5})
    snakemake(protocols="gaussian-per-video")
    assert outdated(run) == []

    project.model_option()
    save(project)
    snakemake(protocols="gaussian-per-video")
    assert outdated(run) == ["", GAIN]


def test_a_generated_config_stands_for_the_file_that_it_was_generated_from(project, run):
    project.trial({"features.clips.gain": 5})
    project.model_option()
    save(project)
    do_all(make_plan(load_config(Path("work/config.yaml")), 1, "work/config.yaml"))
    assert main(["run", "--cores", "1"]) == 0
    assert outdated(run) == [GAIN]


def apply_model(learned="config.yaml", name="yard"):
    """Score the same videos as another dataset."""
    values = {"root": "v", "dataset": {"name": "folder", "as": name}, "work": name, "report": "table"}
    trained = json.loads(Path("config.yaml").read_text())
    Path(f"{name}.yaml").write_text(json.dumps(trained | values | {"learned": learned}))
    assert main(["run", "--cores", "1", "--config-file", f"{name}.yaml"]) == 0


def test_an_edit_of_the_training_marks_the_rows_of_learned_until_each_is_repeated(project, run):
    apply_model()
    apply_model("yard", "hall")
    assert outdated(run) == []

    project.factors["fit"] = 2
    project.run()
    run("gc", "--changed", "--days", 0, "--delete")
    assert outdated(run, "dataset") == ["hall", "yard"]
    assert BEFORE_EDIT in run("runs", "--configs", "config.yaml", "yard.yaml", "--config", "none", "--latex", "--wide")
    assert BEFORE_EDIT in run("runs", "--config-file", "yard.yaml")

    apply_model()
    assert outdated(run, "dataset") == ["hall"]


def test_learned_is_not_marked_for_an_edit_that_it_has_or_that_is_of_another_model(project, run):
    project.config["models"].append({"name": "idea.py:Distance", "label": "cubed", "power": 3})
    project.run()
    edit_score(project)
    save(project)
    apply_model()
    assert outdated(run) == []

    project.config["models"][1]["power"] = 5
    project.run()
    assert outdated(run, "model") == ["cubed"]


def test_an_edit_in_another_project_marks_the_rows_of_its_model(project, run, tmp_path):
    other = TriedProject(tmp_path / "other")
    shared = {"store": str(Path("store").absolute()), "dataset": {"name": "folder", "as": "yard"}}
    other.run("yard.yaml", learned="v", **shared)
    project.factors["fit"] = 2
    project.run()
    with chdir(other.folder):
        rows = json.loads(run("runs", "--json", "--store", shared["store"]))
    assert [(row["dataset"], BEFORE_EDIT in row["caveats"]) for row in rows] == [("yard", True)]


def test_a_scripts_own_logs_are_no_edit_but_the_weights_beside_them_are(project, run):
    def try_width(width):
        project.trial({"models.mine.width": width})

    folder = Path("named").absolute()
    folder.mkdir()
    for name in ("2.log", "3.log", "net.pt"):
        (folder / name).write_text("start")
    Path("mine").mkdir()
    Path("mine/train.py").write_text(SCRIPT + 'open(f"{sys.argv[3]}/{sys.argv[4]}.log", "a").write("trained")\n')
    commit_all("mine")
    command = f"python train.py {{data}} {{out}} {folder} {{width}}"
    project.config["models"] = [{"name": "script", "code": "mine", "command": command, "width": 1}]
    run("gc", "v", "--delete")
    save(project)
    try_width(2)
    try_width(3)
    assert outdated(run) == []
    project.run()
    assert outdated(run) == []

    (folder / "net.pt").write_text("other")
    try_width(3)
    assert outdated(run) == ["", "models.mine.width=2"]
