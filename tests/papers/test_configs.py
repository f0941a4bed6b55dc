"""Each paper's config plans on each of its datasets, and reaches its table with the paper's networks."""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

import features as api
from features.config.files.yaml_loader import parse_key_values
from features.config.schema import load_config
from features.evaluate.evaluation import Evaluation
from features.extract.costs import DETECTION_SECONDS
from features.installation import find_config_file
from features.pipeline.commands import launcher
from features.pipeline.planning.inspection import inspect_run
from features.pipeline.planning.planner import make_plan
from features.pipeline.planning.run_loader import open_dataset
from tests.papers.trees import TREES, write_tree
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.lab import do_all
from tests.support.paths import PROJECT

pytestmark = pytest.mark.integration
PAGE = PROJECT / "docs/guides/reproduce.md"
ROWS = json.loads((PROJECT / "bench/results/reproduce.json").read_text())["rows"]
SHORT_SCHEDULES = {
    "lbrspr": {"epochs": 2, "warmup": 1},
    "lad": {"max_steps": 2},
    "arnet": {"epochs": 1},
    "gru": {"steps": 2},
}


@pytest.fixture
def plan(capsys):
    def run(config, *settings):
        status, out, err = commands(capsys)("plan", "--json", "--config-file", config, "--config", *settings)
        assert status == 0, err
        return json.loads(out)

    return run


def rows_on_page():
    """Yield each row of estimates, with the command that a reader puts together for it."""
    for command, table in re.findall(r"`(features run [^`]+)`:\n\n((?:\|.*\n)+)", PAGE.read_text(encoding="utf-8")):
        for line in table.splitlines()[2:]:
            setting, gpu_hours, cpu_hours, disk = (cell.strip(" `") for cell in line.split("|")[2:6])
            whole = f"{command} --config {setting}" if setting else command
            yield {"command": whole, "gpu_hours": gpu_hours, "cpu_hours": cpu_hours, "disk": disk}


def test_page_has_the_recorded_estimates():
    assert list(rows_on_page()) == ROWS


@pytest.mark.parametrize("command", [row["command"] for row in ROWS])
def test_every_experiment_plans_without_weights(command, data, plan):
    words = shlex.split(command)
    file, settings = find_config_file(words[3]), words[5:]
    config = load_config(file, **parse_key_values(settings))
    dataset = open_dataset(config).name
    planned = plan(file, *settings, write_tree(data, dataset)[1])
    assert config.work == Path("work", file.stem, dataset)
    assert config.models and planned["missing_weights"] and not planned["skipped_models"]
    assert all(row["to_do"] == row["videos"] > 1 for row in planned["features"])
    assert not any("will stop a run" in note for note in planned["notes"])


def test_a_second_dataset_keeps_the_first_report(data, capsys, monkeypatch):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    light = ["features={boxes: motion}", "models=[]", "protocols=raw", "report=table"]
    for tree in ("avenue", "ucsdped1"):
        status, _, err = commands(capsys)("run", "--config-file", "lbrspr", "--config", *write_tree(data, tree), *light)
        assert status == 0, err
    assert sorted(path.name for path in Path("work/lbrspr").iterdir()) == ["avenue", "ucsdped1"]
    assert "Avenue" in Path("work/lbrspr/avenue/summary.txt").read_text()
    assert "Ped1" in Path("work/lbrspr/ucsdped1/summary.txt").read_text()


def test_options_under_only_are_defaults(configured):
    assert configured("stgnf", "ubnormal").dataset_options == {"supervised": True}
    renamed = configured("stgnf", "ubnormal", dataset={"name": "ubnormal", "supervised": False, "as": "mine"})
    assert (renamed.dataset_options, renamed.work) == ({"supervised": False}, Path("work/stgnf/mine"))


def test_a_missing_detector_is_estimated_by_its_published_size(configured):
    boxes = inspect_run(configured("stgnf", "shanghaitech")).stages.feature("boxes")
    assert boxes.estimated_seconds(480, 856) == pytest.approx(397 * DETECTION_SECONDS)


def with_short_schedules(name, folder):
    """Copy a shipped config, with fewer training steps and nothing else changed."""
    keys = yaml.safe_load(find_config_file(name).read_text())
    for part in (keys, *keys.get("only", {}).values()):
        models = [{"name": model} if isinstance(model, str) else model for model in part.get("models", [])]
        part["models"] = [model | SHORT_SCHEDULES.get(model["name"], {}) for model in models]
    (file := folder / f"{name}.yaml").write_text(yaml.safe_dump(keys))
    return file


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # of mmdet and mmpose, which build the random weights in this process
@pytest.mark.parametrize(
    ("name", "dataset", "frames", "models"),
    [
        ("lbrspr", "avenue", 2, "partial partial-flow merge merge-flow"),
        ("stgnf", "shanghaitech", 26, "sound published checkpoint"),
        ("stgnf-alphapose", "ubnormal", 20, "published checkpoint supervised supervised-checkpoint"),
        ("lad", "lad2000-ucf_crime", 20, "lad lad-rgb lad-flow arnet arnet-rgb arnet-flow"),
        ("cnn-gru", "ucsdped1", 4, "gru gru-vgg16"),
    ],
    ids=lambda value: str(value).partition(" ")[0],
)
def test_snakemake_reaches_the_table(name, dataset, frames, models, data, plan, tmp_path):
    from tests.papers.weights import write_weights

    config, settings = with_short_schedules(name, tmp_path), write_tree(data, dataset, frames)
    for weights in plan(config, *settings)["missing_weights"]:
        write_weights(tmp_path / "weights", weights)
    environment = {key: value for key, value in os.environ.items() if key != "FEATURES_PLAN"}
    environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{environment['PATH']}"  # AlphaPose's `python`
    words = ["--snakefile", PROJECT / "Snakefile", "--cores", "1", "--configfile", config, "--config", *settings]
    done = subprocess.run([sys.executable, "-m", "snakemake", *words], env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-3000:]
    assert (tmp_path / "work" / name / dataset / "report.html").is_file()
    assert evaluated_models(dataset) == set(models.split())


def evaluated_models(dataset):
    with api.open("store").read_named(dataset, "evaluation") as stored:
        rows = Evaluation.from_json(stored.meta["statistics"]["result"]).rows
    return {row.system for row in rows if row.role == "model" and row.metrics["micro_auc"].value is not None}


@pytest.mark.slow
def test_lad_and_arnet_train_on_the_raw_videos_of_every_dataset(configured, tmp_path):
    datasets = [name for name in TREES if name.startswith("lad2000")]
    datasets += ["ucsdped2", "avenue", "shanghaitech-weak", "ucf_crime"]
    file = with_short_schedules("lad", tmp_path)
    small = {"preset": "mobilenet", "weights": "random", "length": 16, "stride": 16, "shown": [0], "side": 32}
    for dataset in datasets:
        do_all(make_plan(configured(str(file), dataset, features={"clips": small}, report="table"), 1, file.name))
    # The store keeps the results of all datasets, although their config has one name.
    assert [evaluated_models(dataset) for dataset in datasets] == [{"lad", "arnet"}] * len(datasets)
