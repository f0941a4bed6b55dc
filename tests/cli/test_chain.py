"""`features run` with a config file: weights in one step, all errors at once, reuse, and kept defaults."""

import hashlib
import io
import shutil
import sys
from pathlib import Path

import pytest
import yaml

import features as package
from features.config import defaults
from features.config.schema import load_config
from features.errors import FeaturesError, WeightsUnavailable
from features.extract.pretrained.catalog import load_catalog
from features.pipeline.commands import launcher, weights_prompt
from features.pipeline.jobs.job import Job
from features.pipeline.planning.planner import draft_plan, make_plan
from features.pipeline.state.plan import new_plan_folder
from features.pipeline.state.receipts import write_receipt
from features.pipeline.steps.prepare import survey
from tests.support.commands import Run, commands
from tests.support.in_process import in_this_process
from tests.support.lab import do, write_video

pytestmark = pytest.mark.integration


@pytest.fixture
def features(tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Run:
    """Run commands in a folder with one video in `vids`."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    write_video(tmp_path / "vids" / "a.mp4", frames=30)
    return commands(capsys)


@pytest.mark.parametrize("name", ["chain", "chain-small"])
def test_a_chain_plans_every_stage_without_weights_and_skips_models_without_labels(features: Run, project, name):
    draft = draft_plan(load_config(project / "config" / f"{name}.yaml", root="vids"), cores=4)
    assert list(draft.plan.stages.features) == ["frames", "flow", "boxes", "poses", "tracks", "cubes", "clips"]
    assert [batch.name for batch in draft.plan.batches["train"]] == ["lbrspr"]
    status, output, _ = features("plan", "--config-file", name, "--config", "root=vids")
    assert status == 0 and all(f"skipping model {model}: " in output for model in ("stgnf", "arnet", "lad"))
    assert [path.name for path in Path().iterdir()] == ["vids"]


def test_all_missing_weights_are_one_table_with_one_command(features: Run) -> None:
    status, _, errors = features("run", "vids", "--config-file", "chain-small")
    assert status == 2 and "3 files, " in errors and errors.count("features weights get ") == 1
    assert ["yolox_nano.onnx", "3.7", "MB", "Apache-2.0", "Megvii"] in [line.split() for line in errors.splitlines()]
    assert [path.name for path in Path().iterdir()] == ["vids"]


@pytest.mark.parametrize(("typed", "flags", "files"), [("y\n", (), 3), ("\n", (), 0), ("", ("--get-weights",), 3)])
def test_weights_are_downloaded_after_one_prompt_or_with_the_flag(features: Run, monkeypatch, typed, flags, files):
    asked = []

    def download_all(missing, folders) -> None:
        asked.extend(missing)
        raise FeaturesError(f"into {folders[0].name}")

    monkeypatch.setattr(weights_prompt, "download_all", download_all)
    monkeypatch.setattr(sys, "stdin", io.StringIO(typed))
    for stream in (sys.stdin, sys.stderr):
        monkeypatch.setattr(stream, "isatty", lambda: not flags, raising=False)
    status, _, errors = features("run", "vids", "--config-file", "chain-small", *flags)
    assert (status, len(asked), errors.count("[y/N]")) == (2, files, int(not flags))


def test_second_project_needs_no_weights_for_reused_artifacts(features: Run, shared: Path, monkeypatch) -> None:
    file = shared / "weights" / "onnx" / "rtmdet_nano.onnx"
    assert load_catalog()[file.name].sha256 == hashlib.sha256(file.read_bytes()).hexdigest()
    Path("boxes.yaml").write_text(f"features: {{boxes: {file.name}}}")
    assert features("run", "vids", "--config-file", "boxes.yaml", "--weights", file.parent)[0] == 0
    shutil.copytree("vids", "second/copies")
    monkeypatch.chdir("second")
    stores = ("--config", "store=[store, ../store]")
    status, output, errors = features("run", "copies", "--config-file", "../boxes.yaml", *stores)
    assert status == 0, errors
    assert "1 feature for 1 video: 0 computed, 1 reused" in output
    with package.open("store").read("copies", "a", "boxes") as boxes:
        assert "boxes" in boxes.names

    write_video(Path("copies/new.mp4"), seed=5)
    plan = make_plan(load_config(Path("work/copies-boxes/config.yaml")), cores=1)
    write_receipt(plan, do(plan, "index", plan.batches["index"][0].id))
    with pytest.raises(WeightsUnavailable, match=file.name):  # before any extraction job starts
        survey(Job(plan, "survey", plan.batches["survey"][0].id, 1))
    write_video(Path("copies/newer.mp4"), seed=6)
    Path("copies/new.mp4").unlink()
    status, _, errors = features("run", "copies", "--config-file", "../boxes.yaml", *stores)
    assert status == 2 and file.name in errors and "Or add --get-weights" in errors


def test_a_config_run_does_not_replace_the_model_that_scores_new_videos(features: Run) -> None:
    Path("other.yaml").write_text("{features: {motion: dis}, models: [{name: unusual, label: other}]}")
    assert features("run", "vids", "--cores", 1)[0] == features("run", "vids", "--config-file", "other.yaml")[0] == 0
    write_video(Path("new.mp4"), frames=30, seed=3)
    for model, label in (("vids", "unusual"), ("work/vids-other/config.yaml", "other")):
        status, _, errors = features("score", "new.mp4", "--model", model, "--name", label, "--cores", 1)
        assert status == 0, errors
        assert package.open("store").named_key(f"{label}/{label}", "scores")


def test_all_config_errors_are_reported_at_once(features: Run) -> None:
    wrong = {
        "stor": "x",
        "format": "h5",
        "features": {"flow": "rafft", "boxes": "yolo", "poses": "rtmpos", "tracks": {"foo": 1}, "cubes": "lbrspr"},
        "models": [{"name": "lbrspr", "epochs": -1, "batch": "x"}, "stgfn", "stgnf"],
        "protocols": ["raww"],
    }
    Path("wrong.yaml").write_text(yaml.safe_dump(wrong))
    status, _, errors = features("run", "vids", "--config-file", "wrong.yaml")
    first, *lines = errors.splitlines()
    assert (status, first) == (2, "features run: the config has 9 errors:")
    named = ("'stor'", "'h5'", "'rafft'", "'rtmpos'", "'foo'", ": epochs: ", ": batch: ", "'stgfn'", "'raww'")
    assert [sum(word in line for line in lines) for word in named] == [1] * 9


def test_a_second_run_reports_what_it_reused(features: Run) -> None:
    totals = []
    for work in (": 1 computed in ", ": 0 computed, 1 reused"):
        status, output, _ = features("run", "vids", "--cores", 1)
        totals += [
            line.split()[1:3]
            for line in Path("work/vids/summary.txt").read_text().splitlines()
            if line.startswith("total")
        ]
        assert status == 0 and "Nothing failed." in output and work in output
    assert totals == [["4", "0"], ["0", "4"]]


def test_a_project_keeps_its_model_when_the_defaults_change(features: Run, monkeypatch) -> None:
    def choices() -> tuple:
        config = yaml.safe_load(Path("work/vids/config.yaml").read_text())
        return config["features"], config["models"]

    with monkeypatch.context() as earlier:
        earlier.setattr(
            defaults, "default_features", lambda _: {"flow": "dis", "boxes": "motion", "objects": {"look": "off"}}
        )
        assert features("run", "vids", "--cores", 1)[0] == 0
    before = choices()
    status, output, _ = features("run", "vids", "--cores", 1)
    assert (status, choices(), before[1]) == (0, before, ["attributes"])
    assert "vids keeps its features (flow, boxes, objects) and its model (attributes)" in output
    assert features("run", "vids", "--cores", 1, "--new-defaults")[0] == 0
    assert choices()[1] == ["unusual"]


def test_newly_downloaded_networks_are_added_to_a_project() -> None:
    former = {"features": {"motion": "dis"}, "models": [{"name": "unusual", "normal": [1]}]}
    new = {"features": {"motion": "dis", "boxes": "yolo"}, "models": ["unusual"]}
    assert defaults.choices_to_keep(new, former, features_given=False) == {}


def test_a_users_features_py_does_not_hide_the_package_and_load_errors_are_shown(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("features.py").write_text("raise SystemExit('the wrong module')")
    Path("config.yaml").write_text("{}")
    shutil.copytree(launcher.SNAKEFILE.parent / "profiles", "flow/profiles")
    Path("flow/Snakefile").write_text("import features.errors\nraise ValueError(f'from {features.errors.__name__}')\n")
    monkeypatch.setattr(launcher, "SNAKEFILE", tmp_path / "flow" / "Snakefile")
    with pytest.raises(FeaturesError, match=r"ValueError in file .*Snakefile.* from features\.errors"):
        list(launcher.run_workflow(Path("config.yaml"), new_plan_folder(tmp_path / "work"), 1))
