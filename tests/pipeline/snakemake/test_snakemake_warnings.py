"""Plain Snakemake gives the warnings of `features plan`, each once, and a run without a table says why."""

import subprocess

import numpy as np
import pytest

from features.cli import main
from features.cluster.resources import Resources
from features.pipeline.state.report_outputs import read_screen
from features.pipeline.workflow import Workflow
from tests.support.lab import Lab, write_video
from tests.support.workflow import command_line

pytestmark = pytest.mark.integration

MODEL = """
class Rising:
    reads = ("boxes",)

    def score(self, state, video):
        return [float(frame) for frame in range(video.frames)]
"""
SETTINGS = {"features": {"boxes": "motion"}, "models": ["idea.py:Rising"]}


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A project with a skipped video, and with labels that are not read."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    lab = Lab(tmp_path)
    for seed, name in enumerate(["train/videos/1", "test/videos/1", "extra/lost"]):
        write_video(lab.videos / f"{name}.mp4", frames=6, seed=seed)
    (lab.videos / "test/mask").mkdir()
    np.save(lab.videos / "test/mask/1.npy", np.arange(6) > 2)
    (tmp_path / "idea.py").write_text(MODEL)
    return lab


def screen_of(lab, *words, **settings):
    command = command_line(lab, "--cores", "1", *words, asked=SETTINGS | settings)
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout


def test_a_dry_run_ends_with_the_warnings_of_plan(project, capsys):
    screen = screen_of(project, "-n", features={"boxes": "motion", "flow": "raft"}, weights=project.folder)
    assert main(["plan"]) == 0
    warnings = screen[screen.index("features: ") :].replace("features: ", "")
    assert capsys.readouterr().out.endswith(warnings)
    for text in ("no method fit", "extra", "test/mask/1.npy", "before a run"):
        assert text in warnings
    assert all(screen.count(line) == 1 for line in warnings.splitlines())


def test_a_real_run_starts_with_them_and_does_not_repeat_them(project, caplog):
    caplog.set_level("INFO", "features")
    project.run(**SETTINGS, report="table")
    screen = screen_of(project, "--forcerun", "report", report="table")
    for text in ("no method fit", "test/mask/1.npy"):
        assert screen.count(text) == 1 and screen.index(text) < screen.index("Job stats")
        assert text not in caplog.text, "a job repeats it"
    assert "There is no table, because no test video has labels" in screen


@pytest.mark.parametrize("report", ["page", "table"])
def test_the_reason_for_no_table_has_advice_that_gives_one(project, report):
    work = project.run(**SETTINGS, report=report).config.work
    for text in ((work / "summary.txt").read_text(), " ".join(read_screen(work).format([], ()).split())):
        assert "because no test video has labels" in text and "test/mask/1.npy" in text
        assert "such as test/videos/1.csv" in text
    (project.videos / "labels/test/videos").mkdir(parents=True)
    (project.videos / "labels/test/videos/1.csv").write_text("0\n0\n0\n1\n1\n1\n")
    project.run(**SETTINGS, report="table")
    summary = (work / "summary.txt").read_text()
    assert "100.0" in summary and "no table" not in summary


@pytest.mark.parametrize(
    ("target", "codec", "reason"),
    [("frames", "none", "set frames: lossless"), ("frames", "lossless", ""), ("train", "none", "no 'models'")],
)
def test_a_target_that_stores_nothing_says_so(project, capsys, target, codec, reason):
    plan = project.plan(features={"frames": {"codec": codec}, "boxes": "motion"}, models=[])
    inputs = Workflow(plan, Resources("cpu", 1, 1, 0)).all(target)(None)
    printed = capsys.readouterr().err
    assert reason in printed and bool(printed) == bool(reason) != bool(inputs)


def test_an_export_of_frames_says_how_to_store_them(project, capsys):
    project.run(features=SETTINGS["features"], models=[], report="table")
    for videos in ([], ["videos"]):
        assert main(["export", "frames", *videos, "--out", "out"]) != 0
        assert "set frames: lossless" in "".join(capsys.readouterr())
