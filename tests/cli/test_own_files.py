"""Commands replace and delete only what they wrote, and a trial leaves the default detector alone."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import yaml
from PIL import Image

import features as package
from features.config.files.origin import generated_file
from features.config.files.writer import write_config
from tests.support.lab import write_video
from tests.support.one_folder import one_folder, read_folder  # noqa: F401
from tests.support.paths import PROJECT

OWN = "# my notes\nroot: videos\nwork: {work}\nreport: table\nfeatures: {{flow: dis}}\n"
REGION = "0%,0% 100%,0% 100%,20% 0%,20%"
integration = pytest.mark.integration


def test_a_generated_config_avoids_each_file_of_the_user(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    first, second = Path("my work"), Path("study")
    write_config(generated_file(first), {"root": "videos"})
    assert generated_file(first) == first / "config.yaml"

    shutil.copytree(first, second)  # as the header advises
    assert generated_file(second) == second / "config-generated.yaml"
    for name in ("config-limit.yaml", "config-limit-generated.yaml"):
        (second / name).write_text("")
    assert generated_file(second, ["limit"]) == second / "config-limit-generated-generated.yaml"

    write_config(generated_file(second), {})
    (second / "config.yaml").unlink()
    assert generated_file(second) == second / "config-generated.yaml"  # it has the marks
    assert generated_file(first.rename("moved")) == Path("moved/config.yaml")


@pytest.mark.parametrize("edit", ["# my notes\n{}", "{}# my notes\n", "{}work: study\n"])
def test_an_edited_copy_stays_the_users_without_its_original(tmp_path, monkeypatch, edit):
    monkeypatch.chdir(tmp_path)
    write_config(Path("work/config.yaml"), {"root": "videos"})
    copy = Path("work").rename("study") / "config.yaml"
    assert generated_file(copy.parent) == copy

    copy.write_text(edit.format(copy.read_text()))
    assert generated_file(copy.parent) == Path("study/config-generated.yaml")


@pytest.mark.parametrize("has_original", [False, True])
def test_a_copy_stays_the_users_when_marks_are_added_to_it(tmp_path, monkeypatch, has_original):
    monkeypatch.chdir(tmp_path)
    write_config(Path("work/config.yaml"), {"root": "videos"})
    copy = Path(shutil.copytree("work", "study"), "config.yaml")
    copy.write_text(copy.read_text().replace("{root", "# my notes\n{root"))
    if not has_original:
        shutil.rmtree("work")

    write_config(copy, {"root": "videos", "models": "unusual"})
    assert "# my notes" in copy.read_text() and yaml.safe_load(copy.read_text())["models"] == "unusual"
    assert generated_file(copy.parent) == Path("study/config-generated.yaml")


@integration
@pytest.mark.parametrize("command", ["normal test/b 0:01", "score videos/test --cores 1 --ignore '0,0 9,0 9,9'"])
def test_a_command_that_changes_a_copy_backs_up_its_comments(run, command, caplog):
    for video, frames, speed in (("train/a", 100, 1), ("train/c", 105, 1), ("test/b", 75, 4)):
        write_video(Path(f"videos/{video}.mp4"), frames=frames, speed=speed)
    run(f"run videos --ignore '{REGION}' --config report=table models.unusual.false_alarms=10")
    copy = Path("study.yaml")
    text = Path("work/videos/config.yaml").read_text()
    own = text.replace("report: table", "report: table  # für Tabelle 2").encode()
    copy.write_bytes(own)
    run("run --config-file study.yaml")

    run(command)
    assert yaml.safe_load(copy.read_text())["models"] != yaml.safe_load(own)["models"]
    (backup,) = Path().glob("study.yaml.*.bak")
    assert backup.read_bytes() == own and backup.name in caplog.text


def test_each_commented_version_of_a_copy_has_one_backup(tmp_path):
    write_config(tmp_path / "config.yaml", {"root": "videos"})
    copy = Path(shutil.copy(tmp_path / "config.yaml", tmp_path / "study.yaml"))
    commented = set()
    for comment in (b"# first\r\n", b"", b"# f\xfcr later\n"):
        copy.write_bytes(copy.read_bytes() + comment)
        if comment:
            commented.add(copy.read_bytes())
        write_config(copy, {"root": "videos", "limit": len(comment)})
    assert sorted(file.read_bytes() for file in tmp_path.glob("*.bak")) == sorted(commented)


@integration
def test_a_copy_in_its_own_work_folder_is_a_run_of_its_own(run):
    run("run videos --config flow=dis")
    run("export flow --config flow=dis --out before")
    text = Path("work/videos-flow/config.yaml").read_text()
    Path("study").mkdir()
    text = text.replace(str(Path("work/videos-flow").absolute()), "study")
    Path("study/config.yaml").write_text(text.replace("{flow: dis}", "{flow: {backend: dis, quality: fast}}"))
    run("run --config-file study/config.yaml")

    run("export flow --config flow=dis --out after")
    run("export flow --config-file study/config.yaml --out copy")
    assert read_folder("after") == read_folder("before") != read_folder("copy")
    run("gc videos --config flow=dis --delete")
    run("export flow --config-file study/config.yaml --out kept")
    assert read_folder("kept") == read_folder("copy")


@integration
@pytest.mark.parametrize("work", [".", "study"])
def test_a_trial_keeps_the_users_config_in_its_work_folder(run, work):
    file = Path(work, "config.yaml")
    file.parent.mkdir(exist_ok=True)
    file.write_text(OWN.format(work=work))
    run(f"run --config-file {file}")
    assert "is your own file" in run(f"run --config-file {file} --config flow.quality=fast")
    package.run(file, cores=1, features={"boxes": "motion"})
    assert file.read_text() == OWN.format(work=work)

    for overrides, quality in (("", "medium"), (" features.flow.quality=fast", "fast")):
        with package.open("store", config=f"{file}{overrides}").read("videos", "test/b", "flow") as flow:
            assert f'"quality": "{quality}"' in json.dumps(flow.meta["recipe"])


@integration
def test_the_detector_and_score_keep_the_users_configs(run):
    files = [Path("work", name, "config.yaml") for name in ("videos", "test")]
    for file in files:
        file.parent.mkdir(parents=True)
        file.write_text("[not even YAML")
    run(f"run videos --ignore '{REGION}' --config report=table")
    run("run videos --config report=table")
    run("score videos/test --model videos --cores 1")
    assert {file.read_text() for file in files} == {"[not even YAML"}
    assert REGION in Path("work/videos/config-generated.yaml").read_text()


@integration
def test_view_replaces_its_rendering_but_no_source(run):
    frames = [f"images/{name}{number:03}.png" for name in ("one/", "two/a_", "two/b_") for number in range(12)]
    for number, frame in enumerate(map(Path, frames)):
        frame.parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(np.full((48, 64, 3), number, np.uint8)).save(frame)
    run("run images --config boxes=motion")
    run("run videos --config flow=dis")

    for source in map(Path, ("videos/test/b.mp4", "videos/train/a.mp4", frames[1], frames[-1])):
        content = source.read_bytes()
        assert "is source footage" in run(f"view b.mp4 --out {source} --config flow=dis", status=2)
        assert source.read_bytes() == content
    for out in ("videos/b.mp4", "b.png") * 2:
        run(f"view videos/test/b --out {out}")


def models(run):
    return sorted(row["model"] for row in json.loads(run("runs --json")))


@integration
@pytest.mark.parametrize(
    "trial",
    [
        "videos --config models=idea.py:Late",
        "videos --config 'models=[unusual, idea.py:Late]'",
        "--config-file work/videos/config.yaml --config models=idea.py:Late",
    ],
)
def test_a_trial_of_another_model_leaves_the_detector(run, trial):
    for video, frames, speed in (("train/a", 100, 1), ("train/c", 105, 1), ("test/b", 75, 4)):
        write_video(Path(f"videos/{video}.mp4"), frames=frames, speed=speed)
    run(f"run videos --ignore '{REGION}' --config report=table models.unusual.false_alarms=10")
    run("normal test/b 0:01")
    run("run videos --config report=table")
    file = Path("work/videos/config.yaml")
    config = file.read_text()
    assert yaml.safe_load(config)["models"][0].keys() == {"name", "ignore", "normal", "false_alarms"}
    (row,) = json.loads(run("runs --json"))

    run(f"run {trial} report=table")
    assert file.read_text() == config and "test/b" in run("normal")
    assert row in json.loads(run("runs --json")) and "late" in models(run)
    run("gc --changed --days 0 --delete")
    assert "computing" not in run("run videos --config report=table")
    assert file.read_text() == config and models(run).count("unusual") == 1 + trial.count("unusual")

    run(f"run {trial} report=table")
    run("run videos --config boxes=motion")  # on other frames
    run("normal --undo")
    run("run videos --config report=table")
    run("normal test/b 0:01")
    assert len(yaml.safe_load(file.read_text())["models"][0]["normal"]) == 1
    run(f"gc videos {trial.removeprefix('videos')} --delete")
    assert "late" not in run("ls")


@integration
@pytest.mark.parametrize("has_detector", [False, True])
def test_an_option_of_the_tried_model_continues_its_trial(run, has_detector):
    if has_detector:
        run("run videos --config report=table")
    before = {file: file.read_text() for file in Path().glob("work/videos/config.yaml")}
    run("run videos --config models=idea.py:Late report=table")
    assert "no model 'early'" in run("run videos --config models.early.factor=2", status=2)

    planned = json.loads(run("plan videos --config models.late.factor=2 --json"))
    assert "late" in json.dumps(planned["reasons"])
    for factor in (2, 3):
        assert "models=idea.py:Late" in run(f"run videos --config models.late.factor={factor} report=table")
        run(f"export scores --out {factor} --config models=idea.py:Late models.late.factor={factor}")
        scores = np.genfromtxt(f"{factor}/b_scores.csv", delimiter=",", names=True)["late"]
        assert len(scores) > 2 and list(scores) == list(factor * np.arange(len(scores)))
    assert {file: file.read_text() for file in before} == before

    run("run videos --config report=table models.unusual.false_alarms=10")
    assert "idea.py" not in Path("work/videos/config.yaml").read_text()


@integration
def test_a_trial_before_the_first_plain_run_does_not_persist(run):
    run("run videos --config models=idea.py:Late report=table")
    run("run videos --config report=table")
    run("gc --changed --days 0 --delete")
    assert models(run) == ["late", "unusual"] and "idea.py" not in Path("work/videos/config.yaml").read_text()
    assert "late" in run("runs --config models=idea.py:Late")


@integration
def test_make_clean_frees_only_the_demo(run):
    def clean(programs=Path(sys.executable).parent):
        command = ["make", "-f", PROJECT / "Makefile", "clean", f"BIN={programs}"]
        environment = os.environ | {"MAKEFLAGS": ""}
        return subprocess.check_output(command, stderr=subprocess.STDOUT, text=True, env=environment)

    def files(pattern):
        return {path: path.read_bytes() for path in Path().glob(pattern) if path.is_file()}

    assert "no .venv" in clean("missing") and "store" in clean()
    demo = {"dataset": {"name": "plaza", "clips": 1, "frames": 20}, "features": {"poses": "import"}, "report": "table"}
    Path("config.yaml").write_text(json.dumps(demo))
    run("run videos --config flow=dis")
    run("run --config 'features={boxes: motion}'")
    own = files("store/objects/*/*")
    run("run")
    work = files("work/**/*")

    stored = files("store/objects/*/*")
    damaged = Path("store/roots/damaged.json")
    damaged.write_text("{")
    with pytest.raises(subprocess.CalledProcessError) as failure:
        clean()
    assert "nothing is deleted" in failure.value.output and files("store/objects/*/*") == stored
    damaged.unlink()

    assert "deleted from" in clean() and "nothing is deleted" in clean()
    assert files("store/objects/*/*") == own and files("work/**/*") == work
