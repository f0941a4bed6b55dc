"""A table of time ranges through a run, and in `features view`."""

import shutil
from contextlib import ExitStack

import cv2
import numpy as np
import pytest

import features
from features.datasets import timeline
from features.datasets.base import Video
from features.exchange.view.videos import open_video
from features.pipeline.state.dataset.videos import read_videos
from features.report.media.truth_band import ABNORMAL_COLOUR
from tests.support.commands import commands
from tests.support.lab import Lab, computed, do, do_all
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration
SETTINGS = {"features": {"flow": "dis", "boxes": "motion"}, "models": []}


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Videos with 2 frames in the first second, and 10 in each of the next."""
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    for name in ("train", "test", "labels"):
        (lab.videos / name).mkdir(parents=True)
    for first, name in enumerate(("train/a", "test/a", "test/b")):
        write_video(lab.videos / f"{name}.mp4", range(first, first + 12), stamps=[0, 500, *range(1000, 2000, 100)])
    write_table(lab, "0:01.5")
    return lab


def write_table(lab, end):
    (lab.videos / "labels/t.csv").write_text(f"Video,Start,End\ntrain/a,0:01,0:01.5\nb,0:01,{end}\n")


def abnormal_frames(video):
    return np.flatnonzero(features.open("store").dataset("videos")[video].labels).tolist()


@pytest.mark.parametrize("index", ["decode", "packets"])
def test_the_first_run_has_exact_labels_and_a_correction_recomputes_no_feature(project, monkeypatch, index):
    monkeypatch.delattr(timeline, "make_index")  # the run's own index must do
    plan = project.plan(**SETTINGS, index=index)
    assert plan.videos()[0].annotation.runs != ((2, 7),)  # estimated from the header
    do_all(plan)
    assert read_videos(plan)[0].annotation.runs == ((2, 7),)
    assert (abnormal_frames("test/a"), abnormal_frames("test/b")) == ([], [2, 3, 4, 5, 6])
    assert not project.plan(**SETTINGS, index=index).batches
    write_table(project, "0:01.2")
    assert computed(project.run(**SETTINGS, index=index)).keys() <= {"evaluate"}
    assert abnormal_frames("test/b") == [2, 3]


def test_view_after_any_stage_by_path_or_name(project, capsys, caplog):
    run, plan = commands(capsys), project.plan(**SETTINGS)
    (project.folder / "config.yaml").write_text("root: videos")
    shutil.copy("videos/test/b.mp4", "copy.mp4")
    for rules, missing in ((("index", "survey"), {"flow", "boxes"}), (("boxes",), {"flow"})):
        for rule, batch in ((name, each) for name in rules for each in plan.batches[name]):
            do(plan, rule, batch.id)
        for name in ("b", "b.mp4", "test/b", "videos/b", "videos/test/b.mp4", "copy.mp4"):
            status, _, _ = run("view", name, "--frames", "0:00-0:00.4", "--out", "b.png")
            assert status == 0 and set(caplog.messages[-1].rpartition("not drawn: ")[2].split(", ")) == missing
    band = (cv2.imread("b.png")[-1, :, ::-1] == ABNORMAL_COLOUR).all(axis=1)
    assert np.unique(np.flatnonzero(band) * 12 // len(band)).tolist() == [2, 3, 4, 5, 6]
    write_video(project.folder / "b.mp4", 3)
    for words, message in (
        (["a.mp4"], "matches videos/train/a, videos/test/a"),
        (["b.mp4"], "b.mp4 is not in"),
        (["b", "--kind", "flow"], "not been computed"),
        (["b", "--out", "b.pdf"], "runs --figures"),
    ):
        status, _, said = run("view", *words)
        assert status and message in said


def test_scores_are_not_drawn_on_the_frames_of_another_config(project):
    project.run(features={"motion": "dis"}, models=["unusual"], dataset={"name": "folder", "labels": "none"})
    project.run("other.yaml", features={"frames": {"every": 3}, "flow": "dis"}, models=[])
    video = Video("test/b", project.videos / "test/b.mp4", "test")
    with ExitStack() as stack:
        stored = open_video(features.open("store"), "videos", video.id, "videos/unusual", lambda: video, stack)
        assert stored.footage.count == 12 and [*stored.opened] == ["motion"]
